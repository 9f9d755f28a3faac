"""The command python -m disqo. run.py runs one worker, and supervisor.py runs several processes."""
