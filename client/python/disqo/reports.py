"""Sends the outcomes of a channel's jobs, so that one that the broker cannot take does not stop kombu's thread."""

import threading
import time
from typing import Callable, Dict, Set

from . import celery_process

_WORKER_WAIT = 0.5  # seconds for which Celery's event loop waits for a report
_PROGRAM_WAIT = 60.0  # the same for other programs, which may exit as soon as ack() returns


class Reports:
    """Gives each report a thread. The channel stops fetching while too many are pending."""

    def __init__(self, on_sent: Callable[[], None]) -> None:
        self._on_sent = on_sent
        self._pending: Dict[str, threading.Event] = {}  # by the id:token of the delivery

    def __len__(self) -> int:
        return len(self._pending)

    def deliveries(self) -> Set[str]:
        """Return the deliveries whose reports are pending."""
        return set(self._pending)

    def send(self, delivery: str, report: Callable[[], None]) -> None:
        """Run a report, and wait a limited time for it. A worker does not wait while an earlier one is pending."""
        seconds = _PROGRAM_WAIT
        if celery_process.consumer():
            seconds = 0 if self._pending else _WORKER_WAIT
        sent = self._pending[delivery] = threading.Event()

        def run() -> None:
            try:
                report()
            finally:
                self._pending.pop(delivery, None)
                sent.set()
                self._on_sent()

        try:
            threading.Thread(target=run, name="disqo-report", daemon=True).start()
        except RuntimeError:  # the interpreter is exiting, or has too many threads
            run()
        sent.wait(seconds)

    def wait(self, seconds: float, job: str = "") -> None:
        """Wait for the pending reports, or for those of the job with this id."""
        end = time.monotonic() + seconds
        for delivery, sent in self._pending.copy().items():
            if delivery.startswith(job):
                sent.wait(max(0, end - time.monotonic()))
