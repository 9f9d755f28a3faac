"""The commands that run a worker. Read start.py first: run.py runs one worker, and supervisor.py several."""
