"""The parts of disqo.Worker. Read roster.py first, and then handlers.py and leases.py."""
