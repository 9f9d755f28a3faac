"""The parts of the transport in disqo.celery that kombu needs. Read message.py first, and then held.py."""
