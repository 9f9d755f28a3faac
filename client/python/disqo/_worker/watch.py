"""Says what a worker's handlers are doing: in the log if they are stuck or hold up a stop, and to probes."""

import math
import os
import threading
import time
from collections.abc import Callable
from typing import NamedTuple

from ..job import Job
from .handlers import Runner
from .job_log import keep_enabled, listing, log
from .roster import Entry, Roster
from .shift import Shift

_TICK_TIME = 0.1  # seconds. A signal handler can neither log nor take a lock, so nothing announces a stop.
_REPEAT_TIME = 60.0  # seconds between two lines about the same stuck handlers
_BLOCKED_TIME = 5.0  # seconds without a turn of the event loop, after which a stuck handler is taken to block it


class Status(NamedTuple):
    """A worker's handlers at one moment. A job is named by its task, or else by its queue."""

    handlers: int
    busy: list[str]
    stuck: list[str]
    """They are among the busy ones."""
    longest_run: float
    """In seconds."""
    error: str
    """Why the worker cannot work, or ""."""


class Watch:
    """Looks at the roster from a thread of its own, between start() and close()."""

    def __init__(self, handlers: int, roster: Roster, shift: Shift, runner: Runner) -> None:
        self._handlers = handlers
        self._roster = roster
        self._shift = shift
        self._runner = runner
        self._closed = threading.Event()
        self._stuck: set[str] = set()  # the deliveries that the log has named
        self._repeat_at = math.inf
        self._stop_logged = False

    def start(self, release: Callable[[Job, Entry], None]) -> None:
        """Start the thread. release gets each job that is held up by a stuck coroutine. It must not wait."""
        self._closed.clear()
        threading.Thread(target=self._run, args=[release], name="disqo-watch", daemon=True).start()

    def close(self) -> None:
        """End the thread."""
        self._closed.set()

    def status(self) -> Status:
        """Return what the handlers are doing now."""
        running = self._roster.running()
        stuck = [job._name for job, entry in running if entry.is_stuck]
        longest = max((time.monotonic() - entry.started for _, entry in running), default=0.0)
        return Status(self._handlers, [job._name for job, _ in running], stuck, longest, self._error(len(stuck)))

    def first_deadline(self) -> float:
        """Return the earliest time.monotonic() at which a running handler reaches its time limit, or infinity."""
        return min((entry.deadline for _, entry in self._roster.running()), default=math.inf)

    def _error(self, stuck: int) -> str:
        if not self._shift.running:
            return "the worker is not running"
        if stuck >= self._handlers:
            return "all handlers are stuck"
        if stuck and self._runner.blocked_time() > _BLOCKED_TIME:
            return "a stuck task blocks the event loop"
        return ""

    def _run(self, release: Callable[[Job, Entry], None]) -> None:
        while not self._closed.wait(_TICK_TIME) and self._shift.pid == os.getpid():  # gevent's fork copies this thread
            keep_enabled()
            running = self._roster.running()
            stuck = [job for job, entry in running if entry.is_stuck]
            self._log_stuck(stuck)
            if self._runner.blocked_time() > _BLOCKED_TIME and stuck:
                for job, entry in running:
                    if not entry.overrun and self._runner.is_held_up(entry.cancellation):
                        release(job, entry)
            if self._shift.stopping and not self._stop_logged:
                self._stop_logged = True
                self._log_stop()

    def _log_stuck(self, jobs: list[Job]) -> None:
        error = self._error(len(jobs)) if jobs else ""
        stuck = {job.delivery for job in jobs} | {error}
        if jobs and (not stuck <= self._stuck or time.monotonic() > self._repeat_at):
            self._repeat_at = time.monotonic() + _REPEAT_TIME
            log.error("%d of %d handlers are stuck past their time limit: %s%s", len(jobs), self._handlers,
                      listing(f"{job._name} (job {job.id})" for job in jobs),
                      f"; the worker cannot work any more, because {error}" if error else "")
        self._stuck = stuck

    def _log_stop(self) -> None:
        names = [job._name for job, entry in self._roster.running() if not entry.is_stuck]
        left = self._shift.cut() - time.monotonic()
        hint = self._shift.hint()
        if not self._shift.running and not self._shift.ended:
            log.warning("worker stops, and waits for on_start%s", hint)
        elif names and left > 0:
            log.warning("worker stops, and waits up to %.0f s for its running jobs: %s%s", left, listing(names), hint)
