"""Helpers for the tests of tasks."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from broker import Broker

import disqo


def app_at(broker: Broker, **options: Any) -> disqo.App:
    return disqo.App(disqo.Client(broker.address, **options))


@contextmanager
def serving(app: disqo.App, queues: Any = None, **options: Any) -> Iterator[None]:
    """Run an app's worker in a thread."""
    worker = app.worker(queues, **{"handlers": 4, **options})
    thread = threading.Thread(target=worker.run, daemon=True)
    thread.start()
    try:
        yield
    finally:
        worker.stop()
        thread.join(60)
        assert not thread.is_alive()


def reason(broker: Broker, job: str) -> str:
    """Return the first line of a job's reason, or ""."""
    return (broker.show(job)[b"reason"] or b"").decode().partition("\n")[0]
