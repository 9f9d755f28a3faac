"""The parts of disqo.App. Read registry.py first, and then store.py and worker.py."""
