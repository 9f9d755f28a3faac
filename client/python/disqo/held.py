"""The jobs that a channel of kombu has got and not finished."""

import logging
import os
import sys
import threading
from dataclasses import dataclass
from typing import Any, Dict, Optional, Set, Union

from . import celery_worker
from .failures import bury, pause
from .inbox import Inbox
from .leases import Fallback, Leases
from .reasons import describe, shorten, trace_of, with_trace

log = logging.getLogger("disqo")

_CONNECTIONS_MAX = 500  # jobs if there is no prefetch limit, but each may need its connection


@dataclass
class _Entry:
    queue: str
    delay: int  # seconds that it waits if it is rejected
    passed_on: bool = False  # a consumer has got it
    crashed: bool = False  # that consumer has raised an error


class Held:
    """kombu's quality of service. A tag is the id:token of a delivery."""

    def __init__(self, channel: Any, prefetch_count: int = 0) -> None:
        self.prefetch_count = prefetch_count  # how many jobs the channel may hold; 0: no limit
        self._leases: Leases = channel.connection.leases
        self._inbox: Inbox = channel.connection.inbox
        self._jobs_max = _CONNECTIONS_MAX if channel.held else 0
        self._lock = threading.Lock()
        self._jobs: Dict[str, _Entry] = {}
        self._exempt: Set[str] = set()  # the jobs that do not count for the prefetch limit
        self._process = os.getpid()

    def can_consume(self) -> bool:
        """Whether the channel may get another job."""
        if self.prefetch_count:
            return self._prefetched() < self.prefetch_count
        return not self._jobs_max or len(self._jobs) < self._jobs_max

    def can_consume_max_estimate(self) -> Optional[int]:
        """Return how many more jobs the prefetch limit allows, or None if there is none."""
        return max(0, self.prefetch_count - self._prefetched()) if self.prefetch_count else None

    def _prefetched(self) -> int:
        return len(self._jobs) - len(self._exempt)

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

    def hold(self, tag: str, queue: str, tries: int) -> None:
        """Keep a job that was just delivered.

        If it is rejected, it comes again at once the first time, as with Redis, and then after pauses.
        """
        with self._lock:
            self._jobs[tag] = _Entry(queue, pause(tries))
        self._leases.keep(tag, lambda: self._inbox.put(lambda: self._lost(tag)))

    def _lost(self, tag: str) -> None:
        if tag not in self._jobs:
            return
        log.warning("the lease of job %s has ended, so another worker may have it", tag)
        if celery_worker.cancel(tag):
            self.give_back(tag)

    def queue_of(self, tag: str) -> Optional[str]:
        """Return the queue of a job, or None if it is not held."""
        entry = self._jobs.get(tag)
        return entry.queue if entry else None

    def pass_on(self, tag: str) -> bool:
        """Note that a consumer gets a job. Return False if it was given back meanwhile."""
        entry = self._jobs.get(tag)
        if entry:
            entry.passed_on = True
        return entry is not None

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

    def reject(self, tag: str, requeue: bool = False) -> None:
        """Queue the job again, or end it as failed."""
        entry = self._forget(tag)
        if entry and requeue:
            delay = ["DELAY", str(entry.delay)] if entry.delay else []
            self._leases.finish(tag, "NACK", *delay)
        elif entry:
            error = sys.exc_info()[1]  # Celery rejects an unknown or invalid task while it handles the error
            reason = with_trace(f"rejected: {describe(error)}", trace_of(error)) if error else "rejected"
            self._leases.finish(tag, "ACKJOB", "FAILED", shorten(reason))

    def finish(self, tag: str, *command: Union[str, bytes, int], otherwise: Optional[Fallback] = None) -> None:
        """End a delivery as Leases.finish does, unless it has ended."""
        if self._forget(tag):
            self._leases.finish(tag, *command, otherwise=otherwise)

    def bury(self, tag: str, reason: str) -> None:
        """Make a job dead."""
        entry = self._forget(tag)
        if entry:
            log.error("job %s of %s is dead: %s", tag, entry.queue, reason.partition("\n")[0])
            bury(self._leases, tag, reason)

    def _forget(self, tag: str) -> Optional[_Entry]:
        with self._lock:
            full = not Held.can_consume(self)
            self._exempt.discard(tag)
            entry = self._jobs.pop(tag, None)
        if full:
            self._inbox.wake()
        return entry

    def give_back(self, *tags: str) -> None:
        """Return jobs to their queues without a failure."""
        self._leases.give_back([tag for tag in tags if self._forget(tag)])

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

    restore_unacked_once = restore_unacked
