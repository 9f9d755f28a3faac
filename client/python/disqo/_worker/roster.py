"""The jobs that a worker has, and the rules for when it may fetch or start another."""

import math
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass

from ..job import Job
from .handlers import Cancellation
from .leases import repeats
from .shift import Shift

_POLL_TIME = 0.1  # seconds. Nothing signals a stop, or that a report has become slow.
_TURN_TIME = 0.1  # seconds for which a fetched job waits for a handler, before it goes back
_ISOLATION_TIME = 600.0  # how long a suspect waits for the other jobs, and they for it. Some jobs never end.
_OFFER_TIME = 1.0  # seconds for which a suspect waits at least, before other workers get a chance to take it
_OFFERED_MAX = 256  # suspects that are remembered
_STUCK_TIME = 5.0  # seconds after its time limit, from which a handler counts as stuck
_SLOW_REPORTS_MAX = 256  # each has a thread


@dataclass(eq=False)
class Entry:
    """How far a worker has got with a job."""

    cancellation: Cancellation
    waiting: bool = True  # for its turn
    handling: bool = True  # its handler has not ended
    succeeded: bool = False
    busy_until: float = math.inf  # time.monotonic() when it stops occupying a handler
    replaced: bool = False  # its report is being repeated, and the job that came with the refusal has its handler
    started: float = math.inf  # time.monotonic() when its handler was called
    deadline: float = math.inf  # time.monotonic() of its time limit
    overrun: TimeoutError | None = None  # is set at the time limit, whose thread then reports the failure
    overrun_reported: threading.Event | None = None  # exists from then on
    earlier: "Entry | None" = None  # a run of the same job, because of which this delivery goes back
    has_come_again: bool = False  # while its handler ran

    @property
    def is_cancelled(self) -> bool:
        """Whether the job is cancelled. Unlike the handler's own check, this does not count as having seen it."""
        return self.cancellation.since is not None

    @property
    def is_given_up(self) -> bool:
        """Whether its handler is stuck, and the broker has been told."""
        return self.is_stuck and self.overrun_reported is not None and self.overrun_reported.is_set()

    @property
    def is_stuck(self) -> bool:
        """Whether its handler goes on long after its time limit."""
        return self.handling and self.overrun is not None and time.monotonic() > self.deadline + _STUCK_TIME


Entries = dict[Job, Entry]


class Roster:
    """Shares out the handlers of a worker.

    A handler is free, or belongs to a job, or to the one GETJOB that may block. A finished job keeps its handler while
    its report is on its way, so the fetch that goes with the report needs no other.

    isolates says whether suspects run alone now. That ignores handlers past their time limit: they may never end.
    """

    def __init__(self, handlers: int, isolates: Callable[[], bool], shift: Shift) -> None:
        self.changed = threading.Condition()  # guards all fields. The private methods need it held.
        self.entries: Entries = {}
        self.offers_suspects = False  # whether one that has to wait goes back now and then, for an idle worker to take
        self._offered: dict[str, float] = {}  # the time.monotonic() when such jobs first arrived, by their ids
        self._handlers = handlers
        self._isolates = isolates
        self._shift = shift
        self._running: dict[str, Entry] = {}  # by the ids of the jobs whose handlers run
        self._reserved = 0  # handlers for the GETJOB that may block
        self._fetches = 0  # that are under way with reports
        self._waiters = 0  # threads of jobs that wait for their turn
        self._suspect: Entry | None = None
        self._alone_until = 0.0  # time.monotonic() until which no other job starts beside the suspect

    def reserve(self) -> int:
        """Wait for free handlers, and keep them for a GETJOB until admit(). Return their number, or 0 at a stop."""
        with self.changed:
            while self._shift.is_open():
                free = self._free()
                if free > 0 and not self._is_isolating():
                    self._reserved = free
                    return free
                self.changed.wait(_POLL_TIME)
        return 0

    def begin_fetch(self) -> bool:
        """Return whether a fetch may go with a report now. If so, it is under way until admit()."""
        with self.changed:
            has_too_many = len(self.entries) >= self._handlers + _SLOW_REPORTS_MAX
            if has_too_many or not self._shift.is_open() or self._is_isolating():
                return False
            self._fetches += 1
            return True

    def admit(self, entries: Entries, suspect: Job | None, reserved: bool) -> None:
        """End a fetch, and note its jobs. reserved says that it began with reserve()."""
        with self.changed:
            if reserved:
                self._reserved = 0
            else:
                self._fetches -= 1
            self.entries.update(entries)
            if suspect and not self._is_isolating():
                self._suspect = entries[suspect]
                self._alone_until = math.inf
            if self._waiters:
                self.changed.notify_all()

    def await_turn(self, job: Job, entry: Entry) -> bool:
        """Wait until a job may start, which is nearly always at once. Return False if it must go back instead."""
        with self.changed:
            if entry is self._suspect:
                starts = self._await_suspect(job, entry)
            else:
                starts = bool(self._await(job, entry, time.monotonic() + _TURN_TIME))
            entry.waiting = False
            entry.handling = starts
            if starts:
                entry.started = time.monotonic()
                self._running[job.id] = entry
                if not job._is_batch:  # the next process gets it again, so it would never come to the tasks
                    self._shift.count_start()
            if entry is self._suspect:
                self._alone_until = time.monotonic() + _ISOLATION_TIME
            return starts

    def _await_suspect(self, job: Job, entry: Entry) -> bool:
        """A suspect waits longer each time that it comes, so it starts in the end even if all workers are busy."""
        now = time.monotonic()
        arrived = self._offered.pop(job.id, now)
        offer_at = now + max(_OFFER_TIME, (now - arrived) / 4) if self.offers_suspects else math.inf
        starts = self._await(job, entry, arrived + _ISOLATION_TIME, offer_at)
        if starts is None:
            self._offered[job.id] = arrived
            if len(self._offered) > _OFFERED_MAX:
                del self._offered[next(iter(self._offered))]
        return bool(starts)

    def _await(self, job: Job, entry: Entry, deadline: float, offer_at: float = math.inf) -> bool | None:
        """Return what _turn decides, or None if other handlers still run at offer_at."""
        while True:
            starts = self._turn(job, entry, time.monotonic() > deadline)
            if starts is not None:
                return starts
            if time.monotonic() > offer_at and any(not other.overrun for other in self._running.values()):
                return None
            self._waiters += 1
            self.changed.wait(_POLL_TIME)
            self._waiters -= 1

    def _turn(self, job: Job, entry: Entry, is_overdue: bool) -> bool | None:
        """Return whether a job starts or goes back, or None if it waits. An at-most-once job cannot go back."""
        is_suspect = entry is self._suspect
        if job.id in self._running and repeats(job.id):
            entry.earlier = self._running[job.id]
            return False
        is_wanted = self._shift.is_open() and not entry.is_cancelled and (is_suspect or not self._is_isolating())
        if not is_wanted and repeats(job.id):
            return False
        if is_wanted and is_suspect and not is_overdue and self._isolates() and not self._is_alone(entry):
            return None
        if entry.is_cancelled or self._has_room():
            return True
        return False if is_overdue and repeats(job.id) else None

    def is_running(self, job: Job) -> bool:
        """Return whether a handler runs this delivery of a job, or an earlier one."""
        return job.id in self._running

    def running(self) -> list[tuple[Job, Entry]]:
        """Return the jobs whose handlers run."""
        with self.changed:
            return [(job, entry) for job, entry in self.entries.items() if entry.handling and not entry.waiting]

    def end_handler(self, job: Job, entry: Entry) -> None:
        """Note that a handler has returned. The caller holds changed."""
        entry.handling = False
        self._running.pop(job.id, None)

    def remove(self, job: Job) -> None:
        """Forget a job that has been reported."""
        with self.changed:
            if self.entries.pop(job, None) is self._suspect:
                self._suspect = None
            if self._waiters or not self.entries or self._free() > 0:
                self.changed.notify_all()

    def _free(self) -> int:
        """Return how many handlers have neither a job nor a GETJOB."""
        now = time.monotonic()
        slow_reports = sum(entry.replaced or entry.busy_until < now for entry in self.entries.values())
        return self._handlers - self._reserved - len(self.entries) + min(slow_reports, _SLOW_REPORTS_MAX)

    def _has_room(self) -> bool:
        """Whether one of the waiting jobs can have a handler."""
        if len(self.entries) + self._reserved <= self._handlers:
            return True
        return self._free() + sum(entry.waiting for entry in self.entries.values()) > 0

    def _is_isolating(self) -> bool:
        suspect = self._suspect
        if suspect is None or suspect.overrun:
            return False
        return time.monotonic() < min(self._alone_until, suspect.busy_until) and self._isolates()

    def _is_alone(self, suspect: Entry) -> bool:
        now = time.monotonic()
        others = (entry for entry in self.entries.values() if entry is not suspect and not entry.overrun)
        return not self._reserved and not self._fetches and all(entry.busy_until < now for entry in others)
