"""Gets jobs, and calls a function for each."""

import functools
import math
import os
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import CancelledError
from typing import Any, TypeVar

from ._connections.durations import Duration, seconds_of
from ._connections.pauses import pauses
from ._steps.journal import CANCELLED, Ending
from ._worker.acks import Acks, Refill, Success
from ._worker.endings import DONE, INTERRUPTED, Endings
from ._worker.fetching import Fetch
from ._worker.handlers import Cancellation, Runner, clear_frames
from ._worker.job_log import keep_enabled, log
from ._worker.leases import Leases
from ._worker.process import stop_on_signals
from ._worker.reasons import describe
from ._worker.roster import Entries, Entry, Roster
from ._worker.shift import Shift
from ._worker.threads import Threads, Work
from ._worker.watch import Watch
from .client import Client
from .errors import NODE_FAILURES, InvalidType, InvalidValue, own_errors
from .job import Job, is_suspect, jobs_of
from .results import result_option
from .verdicts import Postpone, Suspended

_FETCH_TIME = 2.0  # seconds; the longest wait of a GETJOB, and so of a worker that stops
_PAUSE_STEP = 0.1
_LAST_TIME = 5.0  # for handlers to end after stop_time
_HURRIED_TIME = 1.0  # the same after a second Ctrl-C
_GIVE_BACK_TIME = 6.0  # for the NACK after that, which may have to pass over a silent node
_STEADY_TIME = 0.5  # a GETJOB that fails after this long does not make the next pause longer
_REPORT_TIME = 1.0  # a report that takes longer no longer occupies a handler
_QUICK_HOOK_TIME = 0.001  # a fetch goes with a report only if the latest call of done took no longer

T = TypeVar("T")


def _isolates(handlers: int, runner: Runner) -> bool:
    """Whether suspects run alone now. They do not while a handler waits for a job, which may need this worker."""
    return handlers > 1 and not runner.awaited_jobs


def _ending_of(job: Job) -> Ending | None:
    """Let a task save no more steps, and return how they have ended its delivery, if they have."""
    if job._journal is None:
        return None
    job._journal.close()
    return job._journal.ending


class Worker:
    """Gets jobs, and calls handle for each in another thread.

    The job is done when handle returns. If it raises an error, the job comes again, as its
    backoff and maxtries say. Without a backoff, it waits 0, 1, 2, 4 ... up to 300 seconds.
    If handle returns a coroutine or a future, the job ends when that does.

    A thread does one job after another. Each job starts with empty context variables, but finds
    what earlier ones have left in a threading.local.

    queues: their names, in order of preference. A backlog in the first one holds up the others.
    handlers: how many jobs run at once.
    stop_time: how many seconds running jobs may take when the worker stops.
    done: is called after each job with the job, its duration in seconds, and its error or None.
    held: whether a job returns to its queue as soon as this process is gone, and not only when its
        retry is over. It also returns if its connection breaks: then its cancelled is set, and
        another worker may have it.
    round_robin: whether the queues take turns instead.
    time_limit: after how many seconds a job fails, and its cancelled is set. A coroutine gets CancelledError. A
        handler that goes on still counts for handlers, and has succeeded if it returns without having seen that.
    log_outcomes: whether each run is logged at the level INFO, with its outcome and its duration.
    on_dead: is called with a job and its error after the job has failed for good in this worker. It does not see jobs
        that expire, that others bury, or whose last try ends with a crash or an expired lease.
    """

    _runner_class = Runner

    @own_errors()
    def __init__(
        self, client: Client, queues: str | Sequence[str], handle: Callable[[Job], object],
        *, handlers: int = 1, stop_time: Duration = 30,
        done: Callable[[Job, float, BaseException | None], object] | None = None,
        held: bool = False, round_robin: bool = False,
        time_limit: Duration | None = None, log_outcomes: bool = False,
        on_dead: Callable[[Job, BaseException], object] | None = None,
    ) -> None:
        time_limit = seconds_of(time_limit)
        if not callable(handle):
            raise InvalidType(f"handle must be a function that takes a job, not {handle!r}")
        if on_dead is not None and not callable(on_dead):
            raise InvalidType(f"on_dead must be a function that takes a job and an error, not {on_dead!r}")
        if time_limit is not None and not 0 < time_limit <= threading.TIMEOUT_MAX:
            raise InvalidValue(f"time_limit is a number of seconds above 0, or None for no limit, not {time_limit!r}")
        self._client = client
        self._queues = [queues] if isinstance(queues, str) else list(queues)
        if not self._queues or not all(q and isinstance(q, str) for q in self._queues):
            raise InvalidValue(f"a worker needs the names of its queues, not {queues!r}")
        self._handle = handle
        self._done = done
        self._on_dead = on_dead
        self._held = held
        self._round_robin = round_robin
        self._time_limit = time_limit
        self._hook_is_quick = done is None
        self._on_start: Callable[[Entry], None] | None = None  # is called just before each handler
        self._on_end: Work | None = None  # is called after it, before the next job is fetched
        self._shift = Shift(seconds_of(stop_time))
        self._runner = self._runner_class(handlers)
        self._isolates = functools.partial(_isolates, handlers, self._runner)
        self._roster = Roster(handlers, self._isolates, self._shift)
        self._watch = Watch(handlers, self._roster, self._shift, self._runner)
        self._leases = Leases(client)
        self._handler_threads = Threads()  # apart from the others, because each may keep a connection to a database
        self._report_threads = Threads()
        self._acks = Acks(client, self._leases, self._report_threads)
        self._endings = Endings(client, self._leases, log_outcomes)
        self._endings.finds_deaths = on_dead is not None

    def stop(self) -> None:
        """Let run() return. Any thread and any signal handler can call it."""
        self._shift.stop()

    def run(self) -> None:
        """Get and do jobs until stop() is called, or SIGTERM or SIGINT comes.

        Then running jobs have stop_time to finish, or until a further SIGINT. After that, their cancelled is set, and
        they have five more seconds to end, or one after the SIGINT. An error is raised only if the worker cannot work
        at all, for example because of a wrong password.
        """
        self._shift.begin()
        keep_enabled()
        with stop_on_signals(self._shift.on_signal):
            try:
                self._watch.start(self._release)
                self._serve()
            finally:
                if self._shift.pid == os.getpid():  # under gevent, a fork copies this thread
                    self._close()

    def _serve(self) -> None:
        """Take jobs, and return when the last one has ended or gone back."""
        self._shift.running = True
        try:
            self._fetch_all()
            if self._shift.error:
                raise self._shift.error
        except BaseException:
            self._shift.failed = time.monotonic()
            raise
        finally:
            if self._shift.pid == os.getpid():
                self._finish()

    def _close(self) -> None:
        self._shift.closed = time.monotonic()
        self._watch.close()
        self._leases.close()
        self._handler_threads.close()
        self._report_threads.close()
        self._runner.close()

    def _fetch_all(self) -> None:
        """Wait for jobs for the handlers that have got none with their last report."""
        waits = pauses()
        while True:
            free = self._roster.reserve()  # no more: a job that waits here would lose a try with the worker
            if not free:
                return
            start = time.monotonic()
            try:
                self._fetch(free)
                waits = pauses()
            except NODE_FAILURES:  # the client has logged it
                if time.monotonic() - start > _STEADY_TIME:
                    waits = pauses()
                self._pause(next(waits))

    def _pause(self, seconds: float) -> None:
        """Wait, but not when the worker stops."""
        end = time.monotonic() + seconds
        while self._shift.is_open() and time.monotonic() < end:
            time.sleep(min(_PAUSE_STEP, seconds))

    def _fetch(self, count: int) -> None:
        earlier = self._roster.entries.copy()
        rows = None
        try:
            rows = self._client._getjob(self._queues, count, _FETCH_TIME, self._held)
        finally:
            entries = self._admit(rows, earlier, reserved=True)
        self._start_all(entries)

    def _plan_fetch(self, count: int) -> Fetch | None:
        """Return the fetch that goes with the reports of so many handlers, or None."""
        if not self._roster.begin_fetch():
            return None
        earlier = self._roster.entries.copy()

        def receive(rows: list[Any]) -> Work:
            entries = self._or_fail(lambda: self._admit(rows, earlier, reserved=False))
            return lambda: self._or_fail(lambda: self._start_all(entries or {}))

        return Fetch(self._queues, count, self._round_robin, self._held, receive)

    def _or_fail(self, step: Callable[[], T]) -> T | None:
        """Run a step of a fetch in a thread that sends reports. An error ends run(), as it does in that of run()."""
        try:
            return step()
        except Exception as e:
            self._shift.error = e
            return None

    def _admit(self, rows: Any, earlier: Entries, reserved: bool) -> Entries:
        """End a fetch, and keep its jobs. earlier has the jobs that the worker had when the fetch began."""
        try:
            entries = {job: self._keep(job) for job in self._new_jobs(rows, earlier)}
            suspect = next(filter(self._runs_alone, entries), None)
        except BaseException:
            self._roster.admit({}, None, reserved)
            raise
        self._roster.admit(entries, suspect, reserved)
        return entries

    def _runs_alone(self, job: Job) -> bool:
        return self._isolates() and not self._roster.is_running(job) and is_suspect(self._client, job)

    def _new_jobs(self, rows: Any, earlier: Entries) -> list[Job]:
        jobs = jobs_of(rows)
        if jobs and self._round_robin:
            queues = self._queues
            after = queues.index(jobs[-1].queue) + 1
            self._queues = queues[after:] + queues[:after]
        # After an outage, a job can come again just before its ACKJOB gets through.
        finished = {job.id for job, entry in earlier.items() if entry.succeeded}
        for job in jobs:
            if job.id in finished:
                self._client._release(job.delivery)
        return [job for job in jobs if job.id not in finished]

    def _keep(self, job: Job) -> Entry:
        assert isinstance(job.cancelled, Cancellation)
        job._client = self._client
        job._leases = self._leases
        self._leases.keep(job.delivery, functools.partial(self._runner.interrupt, job.cancelled))
        return Entry(job.cancelled)

    def _start_all(self, entries: Entries) -> None:
        """Give each job a thread. If the process can have no more, give the rest back and raise RuntimeError."""
        jobs = list(entries)
        for i, job in enumerate(jobs):
            try:
                self._handler_threads.run(functools.partial(self._do, job, entries[job]))
            except RuntimeError:
                self._leases.give_back([left.delivery for left in jobs[i:]])
                for left in jobs[i:]:
                    self._roster.remove(left)
                raise

    def _identify(self, job: Job) -> None:
        """Find out which task a job is. It raises no error."""

    def _do(self, job: Job, entry: Entry) -> None:
        self._identify(job)
        starts = self._roster.await_turn(job, entry)
        if self._shift.pid != os.getpid():  # under gevent, a fork copies this thread
            return
        if starts:
            self._run_handler(job, entry)
            return
        entry.busy_until = time.monotonic() + _REPORT_TIME
        try:
            self._endings.refuse(job, entry.earlier)
        finally:
            self._roster.remove(job)

    def _run_handler(self, job: Job, entry: Entry) -> None:
        timer = self._start_timer(job, entry)
        if self._on_start:
            self._on_start(entry)
        error = self._runner.call(functools.partial(self._handle, job), entry.cancellation)
        try:
            self._end(job, entry, timer, error)
        finally:
            if error is not None:
                clear_frames(error)
                del error  # its traceback leads back to this frame

    def _end(self, job: Job, entry: Entry, timer: threading.Timer | None, error: BaseException | None) -> None:
        """Report a job whose handler has ended, and call the hooks."""
        end = time.monotonic()
        seconds = end - entry.started
        if error is None:
            interrupted = entry.cancellation.seen
        else:
            interrupted = entry.is_cancelled and not isinstance(error, (Postpone, Suspended))
        with self._roster.changed:
            is_reported = job not in self._roster.entries  # it took too long when the worker stopped
            was_stuck = entry.is_stuck
            self._roster.end_handler(job, entry)
            entry.busy_until = end + _REPORT_TIME
            entry.succeeded = error is None and not interrupted
        if timer:
            timer.cancel()
        if self._on_end:
            self._on_end()
        if entry.overrun_reported:
            entry.overrun_reported.wait()
            is_reported = True
            error = None if entry.succeeded else entry.overrun
        if was_stuck or (is_reported and entry.succeeded):
            log.warning("%s has %s after all, after %.1f s", job._subject,
                        "succeeded" if entry.succeeded else "ended", seconds)
        elif entry.succeeded:
            self._endings.note(job, DONE, seconds)
        if entry.succeeded and self._done is None:
            self._acknowledge(job, entry, functools.partial(self._roster.remove, job))
            return
        try:
            if entry.succeeded or not is_reported:
                self._report(job, entry, error, seconds, interrupted)
            self._call_done(job, entry, seconds, error, interrupted)
        finally:
            self._roster.remove(job)

    def _report(self, job: Job, entry: Entry, error: BaseException | None, seconds: float, interrupted: bool) -> None:
        """Tell the broker how a job has ended, and wait until it has heard that."""
        ending = _ending_of(job) if isinstance(error, Suspended) else None
        if ending:
            self._suspend(job, entry, ending, seconds)
        elif entry.succeeded:
            reported = threading.Event()
            self._acknowledge(job, entry, reported.set)
            reported.wait()
        elif interrupted or error is None:
            self._endings.interruption(job, seconds)
        elif self._endings.error(job, error, seconds):
            entry.busy_until = math.inf
            self._call_on_dead(job, error)

    def _suspend(self, job: Job, entry: Entry, ending: Ending, seconds: float) -> None:
        refusal = self._endings.suspension(job, ending, seconds)
        if refusal:
            self._report(job, entry, refusal, seconds, interrupted=False)

    def _acknowledge(self, job: Job, entry: Entry, then: Work) -> None:
        """Report a success in the background. Ask for the handler's next job too, unless it or done has been slow."""
        def on_refusal() -> None:
            entry.replaced = True

        refills = self._hook_is_quick and not entry.overrun
        refill = Refill(self._plan_fetch, entry.busy_until, on_refusal) if refills else None
        self._acks.send(Success(job.delivery, then, result_option(job.delivery, job._result), refill))

    def _time_limit_of(self, job: Job) -> float | None:
        """Return for how many seconds a job may run. It raises no error."""
        return self._time_limit

    def _start_timer(self, job: Job, entry: Entry) -> threading.Timer | None:
        limit = self._time_limit_of(job)
        if limit is None:
            return None
        entry.deadline = entry.started + limit
        reason = f"the handler exceeded its time limit of {limit:g} s"
        timer = threading.Timer(limit, self._end_overrun, (job, entry, reason))
        timer.name = "disqo-time-limit"
        timer.daemon = True
        timer.start()
        return timer

    def _release(self, job: Job, entry: Entry) -> None:
        """Let the time limit of a job be now."""
        entry.deadline = time.monotonic()
        reason = "a stuck job blocks the event loop"
        self._report_threads.run(functools.partial(self._end_overrun, job, entry, reason))

    def _end_overrun(self, job: Job, entry: Entry, reason: str) -> None:
        """Cancel a handler at its time limit, and report its job without waiting for it."""
        if self._shift.pid != os.getpid():  # under gevent, a fork copies this thread
            return
        with self._roster.changed:
            if not entry.handling or entry.overrun or job not in self._roster.entries:
                return
            error = entry.overrun = TimeoutError(reason)
            reported = entry.overrun_reported = threading.Event()
        was_cancelled = entry.is_cancelled
        is_held_up = self._runner.is_held_up(entry.cancellation)
        self._runner.interrupt(entry.cancellation)
        try:
            ending = _ending_of(job)
            if ending and ending is not CANCELLED:  # the handler has caught Suspended, and has gone on
                self._suspend(job, entry, ending, time.monotonic() - entry.started)
            elif is_held_up:
                self._endings.held_up(job, entry)
            elif self._endings.overrun(job, entry, was_cancelled):
                self._call_on_dead(job, error)
        finally:
            reported.set()

    def _call_on_dead(self, job: Job, error: BaseException) -> None:
        if self._on_dead:
            self._call_hook(f"{job._subject}: on_dead", functools.partial(self._on_dead, job, error))

    def _call_hook(self, name: str, hook: Work) -> None:
        """Call a function of the application, and log its error."""
        failure = self._runner.call(hook)
        if failure is not None:
            log.error("%s has raised %s", name, describe(failure), exc_info=failure)

    def _call_done(self, job: Job, entry: Entry, seconds: float, error: BaseException | None,
                   interrupted: bool) -> None:
        if self._done is None:
            return
        entry.busy_until = math.inf
        entry.replaced = False
        if interrupted and error is None:
            error = CancelledError("the handler has returned because its job was cancelled")
        start = time.monotonic()
        failure = self._runner.call(functools.partial(self._done, job, seconds, error))
        self._hook_is_quick = time.monotonic() - start <= _QUICK_HOOK_TIME
        if failure is not None:
            raise failure

    def _finish(self) -> None:
        """Wait for running jobs, and give back those that take too long."""
        shift = self._shift
        entries = self._roster.entries
        with self._roster.changed:
            self._await_jobs(shift.cut)
            for entry in entries.values():
                if entry.handling:
                    self._runner.interrupt(entry.cancellation)
            self._runner.interrupt_hooks()
            self._leases.stop_repeating()
            cut = time.monotonic()
            self._await_jobs(lambda: cut + (_HURRIED_TIME if shift.hurried else _LAST_TIME))
            late = {job: entries.pop(job) for job, entry in entries.copy().items() if entry.handling}
        self._abandon({job: entry for job, entry in late.items() if not entry.overrun})
        with self._roster.changed:
            self._roster.changed.wait_for(lambda: not entries, _REPORT_TIME)
        shift.running = False
        shift.ended = time.monotonic()

    def _abandon(self, entries: Entries) -> None:
        """Give back jobs whose handlers go on. A silent broker must leave time for the rest of the stop."""
        for job, entry in entries.items():
            log.warning("%s has not ended in time, so it goes back to its queue", job._subject)
            if not entry.waiting:
                self._endings.note(job, INTERRUPTED, time.monotonic() - entry.started)
        if entries:
            thread = threading.Thread(target=self._endings.abandon, args=[list(entries)])
            thread.daemon = True
            thread.start()
            thread.join(_HURRIED_TIME if self._shift.hurried else _GIVE_BACK_TIME)

    def _await_jobs(self, deadline: Callable[[], float]) -> None:
        """Wait until only stuck handlers are left, or until a deadline that a signal may move. It needs the lock."""
        entries = self._roster.entries.values()
        while not all(entry.is_given_up for entry in entries):
            left = deadline() - time.monotonic()
            if left <= 0:
                return
            self._roster.changed.wait(min(left, _PAUSE_STEP))
