"""Sends the outcomes of a channel's jobs, so that one that the broker cannot take does not stop kombu's thread."""

import functools
import threading
import time
from collections.abc import Callable

from .._celery import process
from .._worker.acks import Acks, Success
from .._worker.leases import Leases
from .._worker.threads import Threads
from ..client import Client

_WORKER_WAIT = 0.5  # seconds for which Celery's event loop waits for a report
_PROGRAM_WAIT = 60.0  # the same for other programs, which may exit as soon as ack() returns


class _Sent(threading.Event):
    """Is set when a report is over."""

    def __init__(self) -> None:
        super().__init__()
        self.since = time.monotonic()


class Reports:
    """Sends reports from other threads. The channel stops fetching while too many are pending."""

    def __init__(self, client: Client, leases: Leases, on_sent: Callable[[], None]) -> None:
        self._threads = Threads()
        # A worker's main process is short of CPU time, and prefetched tasks do not wait for acknowledgements.
        self._acks = Acks(client, leases, self._threads, senders_max=1)
        self._on_sent = on_sent
        self._pending: dict[str, _Sent] = {}  # by the id:token of the delivery

    def __len__(self) -> int:
        return len(self._pending)

    def has(self, job: str) -> bool:
        """Whether a report of the job with this id is pending."""
        return any(tag.startswith(job) for tag in self._pending.copy())

    def acknowledge(self, tag: str, delivery: str) -> None:
        """Report a success together with others. A worker goes on at once if its tasks run in other processes."""
        seconds = 0 if process.has_process_pool() else self._patience()
        sent = self._pending[tag] = _Sent()
        self._acks.send(Success(delivery, functools.partial(self._end, tag, sent)))
        if seconds:
            sent.wait(seconds)

    def send(self, tag: str, report: Callable[[], object]) -> None:
        """Run a report, and wait a limited time for it."""
        seconds = self._patience()
        sent = self._pending[tag] = _Sent()

        def run() -> None:
            try:
                report()
            finally:
                self._end(tag, sent)

        try:
            self._threads.run(run)
        except RuntimeError:  # the interpreter is exiting, or has too many threads
            run()
        sent.wait(seconds)

    def _patience(self) -> float:
        """Return how long to wait for a report. A worker does not wait while an earlier one is pending."""
        if not process.consumer():
            return _PROGRAM_WAIT
        return 0 if self._pending else _WORKER_WAIT

    def _end(self, tag: str, sent: _Sent) -> None:
        self._pending.pop(tag, None)
        sent.set()
        self._on_sent()

    def wait_for_recent(self, age: float) -> None:
        """Wait until no pending report is younger than so many seconds."""
        for sent in self._pending.copy().values():
            sent.wait(max(0, sent.since + age - time.monotonic()))

    def wait(self, seconds: float, job: str = "") -> None:
        """Wait for the pending reports, or for those of the job with this id."""
        end = time.monotonic() + seconds
        for delivery, sent in self._pending.copy().items():
            if delivery.startswith(job):
                sent.wait(max(0, end - time.monotonic()))
