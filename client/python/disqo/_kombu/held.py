"""The jobs that a channel of kombu has got and not finished."""

import functools
import logging
import os
import sys
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from .._celery import cancel
from .._worker.failures import bury, pause
from .._worker.leases import Fallback, Leases
from .._worker.reasons import describe, shorten, trace_of, with_trace
from ..client import Client
from ..errors import DisqoError, code
from .inbox import Inbox
from .reports import Reports

log = logging.getLogger("disqo")

_CONNECTIONS_MAX = 500  # jobs if there is no prefetch limit, but each may need its connection
_REPORTS_MAX = 100  # pending reports, at which the channel stops fetching
_REPORT_TIME = 10.0  # seconds to wait for a pending report; longer than its pauses
_SLOW_REPORT = 1.0  # seconds after which a pending report no longer keeps a worker from fetching
_SOON = 2.0  # seconds before its eta from which a task needs a place in the pool


@dataclass
class _Entry:
    delivery: str  # the latest id:token
    queue: str
    delay: int  # seconds that it waits if it is rejected
    due: float = 0  # the time.monotonic() of its eta
    lost: bool = False  # its lease has ended
    passed_on: bool = False  # a consumer has got it
    crashed: bool = False  # that consumer has raised an error
    add_again: Callable[[], object] | None = None  # the only way back for a job with RETRY 0, until it starts


class Held:
    """kombu's quality of service. A tag is the id:token with which the channel first got a job."""

    def __init__(self, channel: Any, prefetch_count: int = 0) -> None:
        self.prefetch_count = prefetch_count  # how many jobs the channel may hold; 0: no limit
        self.changed = threading.Event()  # set when a job has left the channel
        self._client: Client = channel.connection.disqo
        self._reports = Reports(self._client, channel.connection.leases, self._on_change)
        self._leases: Leases = channel.connection.leases
        self._inbox: Inbox = channel.connection.inbox
        self._jobs_max = _CONNECTIONS_MAX if channel.held else 0
        self._lock = threading.Lock()
        self._jobs: dict[str, _Entry] = {}
        self._tags: dict[str, str] = {}  # by the ids of the jobs
        self._exempt: set[str] = set()  # the jobs that do not count for the prefetch limit
        self._process = os.getpid()

    def can_consume(self) -> bool:
        """Whether the channel may get another job."""
        if len(self._reports) >= _REPORTS_MAX:
            return False
        if self.prefetch_count:
            return self._prefetched() < self.prefetch_count
        return not self._jobs_max or len(self._jobs) < self._jobs_max

    def can_consume_max_estimate(self) -> int | None:
        """Return how many more jobs the prefetch limit allows, or None if there is none."""
        return max(0, self.prefetch_count - self._prefetched()) if self.prefetch_count else None

    def _prefetched(self) -> int:
        return len(self._jobs) - len(self._exempt)

    def unfinished(self) -> set[str]:
        """Return the tags of the jobs that have not ended, except those that wait for a later eta."""
        soon = time.monotonic() + _SOON
        return {tag for tag, job in self._jobs.copy().items() if job.due < soon}

    def await_reports(self) -> None:
        """Wait a limited time until the broker has heard of all jobs that have ended."""
        self._reports.wait(_REPORT_TIME)

    def await_quick_reports(self) -> None:
        """Wait until the broker has heard of the jobs that have just ended, unless that takes long."""
        self._reports.wait_for_recent(_SLOW_REPORT)

    def set_due(self, tag: str, seconds: float) -> None:
        """Note that a job waits in the worker for so many seconds."""
        entry = self._jobs.get(tag)
        if entry:
            entry.due = time.monotonic() + seconds

    def set_progress(self, tag: str, text: bytes) -> None:
        """Send a text with the next renewals of a job."""
        entry = self._jobs.get(tag)
        if entry:
            self._leases.set_progress(entry.delivery, text)

    def exempt(self, tag: str) -> None:
        """Keep a job, but no longer count it for the prefetch limit."""
        with self._lock:
            if tag in self._jobs:
                self._exempt.add(tag)
        self._inbox.wake()

    def batch(self) -> int:
        """Return how many jobs to get at once."""
        if "can_consume" in vars(self):
            return 1  # Celery has replaced it for worker_disable_prefetch, and must be asked before each job
        return self.can_consume_max_estimate() or 1

    def hold(self, tag: str, queue: str, tries: int, add_again: Callable[[], object] | None = None) -> None:
        """Keep a job that was just delivered.

        If it is rejected, it comes again at once the first time, as with Redis, and then after pauses.
        """
        with self._lock:
            self._jobs[tag] = _Entry(tag, queue, pause(tries), add_again=add_again)
            self._tags[_id(tag)] = tag
        self._leases.keep(tag, lambda: self._on_lost(tag, tag))

    def adopt(self, delivery: str) -> bool:
        """Take a delivery of a job that the channel still has, as after an outage. If so, it must not run again."""
        with self._lock:
            tag = self._tags.get(_id(delivery), "")
            entry = self._jobs.get(tag)
            if entry:
                stale, entry.delivery, entry.lost = entry.delivery, delivery, False
                self._leases.keep(delivery, lambda: self._on_lost(tag, delivery))
        if entry and stale != delivery:
            self._leases.end(stale)
            self._client._release(stale)
        return entry is not None

    def _on_lost(self, tag: str, delivery: str) -> None:
        entry = self._jobs.get(tag)
        if entry and entry.delivery == delivery:
            entry.lost = True
            self._inbox.put(lambda: self._cancel(tag))

    def is_lost(self, tag: str) -> bool:
        """Whether another worker may have a job, which should then not start here."""
        entry = self._jobs.get(tag)
        return entry is None or entry.lost

    def has_ended(self, delivery: str) -> bool:
        """Whether a delivery has overtaken this channel's late report of the same job, which has now ended it."""
        if not self._reports.has(_id(delivery)):
            return False
        self._reports.wait(_REPORT_TIME, _id(delivery))
        reply = self._client._tell("WORKING", [delivery])[0]
        ended = reply == 0 or code(reply) == "NOJOB"
        if ended:
            self._client._release(delivery)
        return bool(ended)

    def _cancel(self, tag: str) -> None:
        if tag not in self._jobs or not self.is_lost(tag):
            return
        log.warning("the lease of job %s has ended, so another worker may have it, unless it was cancelled", tag)
        if cancel.cancel(tag):
            self.give_back(tag)

    def queue_of(self, tag: str) -> str | None:
        """Return the queue of a job, or None if it is not held."""
        entry = self._jobs.get(tag)
        return entry.queue if entry else None

    def pass_on(self, tag: str) -> bool:
        """Note that a consumer gets a job. Return False if it was given back meanwhile."""
        entry = self._jobs.get(tag)
        if entry:
            entry.passed_on = True
        return entry is not None

    def started(self, tag: str) -> None:
        """Note that the work of a job may have begun."""
        entry = self._jobs.get(tag)
        if entry:
            entry.add_again = None

    def crashed(self, tag: str) -> None:
        """Note that a consumer has raised an error. The job then counts as failed if the channel closes."""
        entry = self._jobs.get(tag)
        if entry:
            entry.crashed = True

    def append(self, message: Any, tag: str) -> None:
        """kombu calls this for a message that needs an acknowledgement. The job is held already."""

    def ack(self, tag: str) -> None:
        """The job is done."""
        self.finish(tag, "ACKJOB")

    def ack_late(self, tag: str) -> None:
        """The job is done, although the channel has given it back."""
        if os.getpid() == self._process:
            self._reports.acknowledge(tag, tag)

    def reject(self, tag: str, requeue: bool = False) -> None:
        """Queue the job again, or end it as failed."""
        entry = self._jobs.get(tag)
        if entry and requeue:
            delay = ["DELAY", str(entry.delay)] if entry.delay else []
            self.finish(tag, "NACK", *delay)
        elif entry:
            error = sys.exc_info()[1]  # Celery rejects an unknown or invalid task while it handles the error
            reason = with_trace(f"rejected: {describe(error)}", trace_of(error)) if error else "rejected"
            self.finish(tag, "ACKJOB", "FAILED", shorten(reason))

    def finish(self, tag: str, *command: str | bytes | int, otherwise: Fallback | None = None) -> None:
        """End a delivery as Leases.finish does, unless it has ended."""
        if command != ("ACKJOB",):
            self._report(tag, lambda delivery: self._leases.finish(delivery, *command, otherwise=otherwise))
            return
        delivery = self._forget(tag)
        if delivery:
            self._reports.acknowledge(tag, delivery)
            self._on_change()

    def bury(self, tag: str, reason: str, error: BaseException | None = None) -> None:
        """Make a job dead."""
        entry = self._jobs.get(tag)
        if entry:
            log.error("job %s of %s is dead: %s", tag, entry.queue, reason.partition("\n")[0], exc_info=error)
            self._report(tag, lambda delivery: bury(self._leases, delivery, reason))

    def _report(self, tag: str, send: Callable[[str], object]) -> None:
        delivery = self._forget(tag)
        if delivery:
            self._reports.send(tag, functools.partial(send, delivery))
            self._on_change()

    def _forget(self, tag: str) -> str | None:
        """Return the delivery to report, or None if it has ended or belongs to the parent of this process."""
        if os.getpid() != self._process:
            return None
        with self._lock:
            self._exempt.discard(tag)
            entry = self._jobs.pop(tag, None)
            if entry:
                self._tags.pop(_id(tag), None)
        return entry.delivery if entry else None

    def _on_change(self) -> None:
        self.changed.set()
        self._inbox.wake()

    def give_back(self, *tags: str) -> None:
        """Return jobs to their queues without a failure."""
        deliveries = []
        for tag in tags:
            entry = self._jobs.get(tag)
            delivery = self._forget(tag)
            if entry and delivery:
                deliveries.append(delivery)
                _add_again(entry)
        if deliveries:
            self._leases.give_back(deliveries)
            self._on_change()

    def give_back_waiting(self, queue: str) -> None:
        """Return the jobs of a queue that no consumer has got yet."""
        self.give_back(*[tag for tag, job in self._jobs.copy().items() if job.queue == queue and not job.passed_on])

    def restore_unacked(self) -> None:
        """Give all jobs back, unless they belong to the parent of this process."""
        if os.getpid() != self._process:
            return
        for tag, entry in self._jobs.copy().items():
            if entry.crashed:
                self.reject(tag, requeue=True)
        self.give_back(*self._jobs.copy())
        self.await_reports()

    restore_unacked_once = restore_unacked


def _add_again(entry: _Entry) -> None:
    try:
        if entry.add_again:
            entry.add_again()
    except DisqoError as e:
        log.error("job %s has RETRY 0, and is lost before it has started: %s", entry.delivery, e, exc_info=e)


def _id(delivery: str) -> str:
    return delivery.partition(":")[0]
