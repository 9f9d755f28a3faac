"""What Celery needs beyond a transport for kombu. Read worker.py first, and then outcomes.py."""
