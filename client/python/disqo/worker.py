"""Gets jobs, and calls a function for each."""

import functools
import logging
import math
import os
import threading
import time
import traceback
from concurrent.futures import CancelledError
from typing import Any, Callable, List, Optional, Sequence, TypeVar, Union

from .acks import Acks, Refill, Success
from .client import Client
from .durations import Duration, seconds_of
from .errors import NODE_FAILURES, InvalidType, InvalidValue, own_errors
from .failures import bury, fail, give_back, postpone
from .fetching import Fetch
from .handlers import Cancellation, Runner
from .job import Job as Job, is_suspect as is_suspect, jobs_of as jobs_of
from .leases import Leases
from .pauses import pauses
from .process import stop_on_signals
from .reasons import describe, reason_of, shorten
from .results import result_option
from .roster import Entries, Entry, Roster
from .threads import Threads, Work

log = logging.getLogger("disqo")

_FETCH_TIME = 2.0  # seconds; the longest wait of a GETJOB, and so of a worker that stops
_PAUSE_STEP = 0.1
_LAST_TIME = 5.0  # for handlers to end after stop_time
_STEADY_TIME = 0.5  # a GETJOB that fails after this long does not make the next pause longer
_REPORT_TIME = 1.0  # a report that takes longer no longer occupies a handler
_QUICK_HOOK_TIME = 0.001  # a fetch goes with a report only if the latest call of done took no longer

T = TypeVar("T")


class Postpone(Exception):
    """Raise it in a handler to get the job again later. That is no failure.

    With group=True, no job of the same group is delivered meanwhile, as after HTTP 429. The queue must have FAIR,
    ORDERED or a limit for groups; otherwise only the job waits, and the worker logs an error.

    With yield_place=True, the job goes behind those that wait, and does not block its ORDERED group meanwhile.
    """

    @own_errors()
    def __init__(self, seconds: Duration, *, group: bool = False, yield_place: bool = False) -> None:
        seconds = seconds_of(seconds)
        super().__init__(f"postponed for {seconds} s")
        if not math.isfinite(seconds):
            raise InvalidValue(f"a job cannot be postponed for {seconds} s")
        self.seconds = seconds
        self.group = group
        self.yield_place = yield_place


class Bury(Exception):
    """Raise it in a handler to make the job dead: it is kept, but does not come again by itself."""


class Fail(Exception):
    """Raise it in a handler to end the job as failed. Unlike a dead job, it frees its quota and cannot be kicked."""


class _Shift:
    """Whether a worker takes jobs. It is apart from Worker, so that the roster keeps no dropped worker alive."""

    def __init__(self) -> None:
        self.stopping: Optional[float] = None  # since when
        self.pid = os.getpid()  # of the process that runs the worker
        self.fetching = False
        self.error: Optional[Exception] = None  # of a fetch that went with a report

    def is_open(self) -> bool:
        return self.fetching and not self.stopping and not self.error and self.pid == os.getpid()


def _isolates(handlers: int, runner: Runner) -> bool:
    """Whether suspects run alone now. They do not while a handler waits for a job, which may need this worker."""
    return handlers > 1 and not runner.awaited_jobs


def _place(error: BaseException) -> str:
    """Return where an error was raised."""
    frames = traceback.extract_tb(error.__traceback__)
    return f"{os.path.basename(frames[-1].filename)}:{frames[-1].lineno}" if frames else "?"


class Worker:
    """Gets jobs, and calls handle for each in a thread of its own.

    The job is done when handle returns. If it raises an error, the job comes again, as its
    backoff and maxtries say. Without a backoff, it waits 0, 1, 2, 4 ... up to 300 seconds.
    If handle returns a coroutine or a future, the job ends when that does.

    queues: their names, in order of preference. A backlog in the first one holds up the others.
    handlers: how many jobs run at once.
    stop_time: how many seconds running jobs may take when the worker stops.
    done: is called after each job with the job, its duration in seconds, and its error or None.
    held: whether a job returns to its queue as soon as this process is gone, and not only when its
        retry is over. It also returns if its connection breaks: then its cancelled is set, and
        another worker may have it.
    round_robin: whether the queues take turns instead.
    ack_on_return: whether a job is done even if handle returns after it has seen job.cancelled, as in
        version 0.4. That has no effect if another worker has got the job meanwhile.
    reuse_threads: whether a thread does one job after another. That is faster for short jobs, but a job
        finds what earlier ones have left in a threading.local, such as a session of a database.
    time_limit: after how many seconds a job fails, and its cancelled is set. A coroutine gets CancelledError. A
        handler that goes on still counts for handlers, and has succeeded if it returns without having seen that.
    """

    @own_errors()
    def __init__(
        self, client: Client, queues: Union[str, Sequence[str]], handle: Callable[[Job], object],
        *, handlers: int = 1, stop_time: Duration = 30,
        done: Optional[Callable[[Job, float, Optional[BaseException]], object]] = None,
        held: bool = False, round_robin: bool = False, ack_on_return: bool = False, reuse_threads: bool = False,
        time_limit: Optional[Duration] = None,
    ) -> None:
        time_limit = seconds_of(time_limit)
        if not callable(handle):
            raise InvalidType(f"handle must be a function that takes a job, not {handle!r}")
        if time_limit is not None and not 0 < time_limit <= threading.TIMEOUT_MAX:
            raise InvalidValue(f"time_limit is a number of seconds above 0, or None for no limit, not {time_limit!r}")
        self._client = client
        self._queues = [queues] if isinstance(queues, str) else list(queues)
        if not self._queues or not all(q and isinstance(q, str) for q in self._queues):
            raise InvalidValue(f"a worker needs the names of its queues, not {queues!r}")
        self._handle = handle
        self._stop_time = seconds_of(stop_time)
        self._done = done
        self._held = held
        self._round_robin = round_robin
        self._ack_on_return = ack_on_return
        self._reuse_threads = reuse_threads
        self._time_limit = time_limit
        self._hook_is_quick = done is None
        self._shift = _Shift()
        self._runner = Runner()
        self._isolates = functools.partial(_isolates, handlers, self._runner)
        self._roster = Roster(handlers, self._isolates, self._shift.is_open)
        self._leases = Leases(client)
        self._threads = Threads()
        self._acks = Acks(client, self._leases, self._threads)

    def stop(self) -> None:
        """Let run() return. Any thread and any signal handler can call it."""
        if self._shift.stopping is None:  # no lock: a signal handler may interrupt its owner
            self._shift.stopping = time.monotonic()

    def run(self) -> None:
        """Get and do jobs until stop() is called, or SIGTERM or SIGINT comes.

        Then running jobs have stop_time to finish. After that, their cancelled is set, and they
        have five more seconds to end. An error is raised only if the worker cannot work at all,
        for example because of a wrong password.
        """
        self._shift.pid = os.getpid()
        self._shift.fetching = True
        with stop_on_signals(self.stop):
            try:
                self._fetch_all()
                if self._shift.error:
                    raise self._shift.error
            finally:
                self._shift.fetching = False
                if self._shift.pid == os.getpid():  # under gevent, a fork copies this thread
                    self._finish()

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
        while not self._shift.stopping and time.monotonic() < end:
            time.sleep(min(_PAUSE_STEP, seconds))

    def _fetch(self, count: int) -> None:
        earlier = self._roster.entries.copy()
        rows = None
        try:
            rows = self._client.getjob(
                self._queues, count, _FETCH_TIME, self._held, tries=True, kicks=True, crashes=self._held)
        finally:
            entries = self._admit(rows, earlier, reserved=True)
        self._start_all(entries)

    def _plan_fetch(self, count: int) -> Optional[Fetch]:
        """Return the fetch that goes with the reports of so many handlers, or None."""
        if not self._roster.begin_fetch():
            return None
        earlier = self._roster.entries.copy()

        def receive(rows: List[Any]) -> Work:
            entries = self._or_fail(lambda: self._admit(rows, earlier, reserved=False))
            return lambda: self._or_fail(lambda: self._start_all(entries or {}))

        return Fetch(self._queues, count, self._round_robin, self._held, receive)

    def _or_fail(self, step: Callable[[], T]) -> Optional[T]:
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
            suspect = next((job for job in entries if self._isolates() and is_suspect(self._client, job)), None)
        except BaseException:
            self._roster.admit({}, None, reserved)
            raise
        self._roster.admit(entries, suspect, reserved)
        return entries

    def _new_jobs(self, rows: Any, earlier: Entries) -> List[Job]:
        jobs = jobs_of(rows)
        if jobs and self._round_robin:
            queues = self._queues
            after = queues.index(jobs[-1].queue) + 1
            self._queues = queues[after:] + queues[:after]
        # After an outage, a job can come again just before its ACKJOB gets through.
        finished = {job.id for job, entry in earlier.items() if entry.succeeded}
        for job in jobs:
            if job.id in finished:
                self._client.release(job.delivery)
        return [job for job in jobs if job.id not in finished]

    def _keep(self, job: Job) -> Entry:
        assert isinstance(job.cancelled, Cancellation)
        job._client = self._client
        job._leases = self._leases
        self._leases.keep(job.delivery, job.cancelled.set)
        return Entry(job.cancelled)

    def _start_all(self, entries: Entries) -> None:
        """Give each job a thread. If the process can have no more, give the rest back and raise RuntimeError."""
        jobs = list(entries)
        for i, job in enumerate(jobs):
            work = functools.partial(self._do, job, entries[job])
            try:
                if self._reuse_threads:
                    self._threads.run(work)
                else:
                    threading.Thread(target=work, name=f"disqo-{job.id}", daemon=True).start()
            except RuntimeError:
                self._leases.give_back([left.delivery for left in jobs[i:]])
                for left in jobs[i:]:
                    self._roster.remove(left)
                raise

    def _do(self, job: Job, entry: Entry) -> None:
        starts = self._roster.await_turn(job, entry)
        if self._shift.pid != os.getpid():  # under gevent, a fork copies this thread
            return
        if starts:
            self._run_handler(job, entry)
            return
        entry.busy_until = time.monotonic() + _REPORT_TIME
        try:
            give_back(self._leases, job.delivery)
        finally:
            self._roster.remove(job)

    def _run_handler(self, job: Job, entry: Entry) -> None:
        start = time.monotonic()
        timer = self._start_timer(job, entry)
        error = self._runner.call(self._handle, job)
        end = time.monotonic()
        if error is None:
            interrupted = entry.cancellation.seen
        else:
            interrupted = entry.cancellation.is_set() and not isinstance(error, Postpone)
        with self._roster.changed:
            given_back = job not in self._roster.entries  # it took too long when the worker stopped
            entry.handling = False
            entry.busy_until = end + _REPORT_TIME
            entry.succeeded = error is None and not interrupted
        if timer:
            timer.cancel()
        if timer and entry.overrun:
            timer.join()  # until it has reported the failure
            given_back = True
            error = None if entry.succeeded else entry.overrun
        if entry.succeeded and self._done is None:
            self._acknowledge(job, entry, functools.partial(self._roster.remove, job))
            return
        try:
            if entry.succeeded:
                reported = threading.Event()
                self._acknowledge(job, entry, reported.set)
                reported.wait()
            elif not given_back:
                self._report(job, error, interrupted)
            self._call_done(job, entry, end - start, error, interrupted)
        finally:
            self._roster.remove(job)

    def _acknowledge(self, job: Job, entry: Entry, then: Work) -> None:
        """Report a success in the background. Ask for the handler's next job too, unless it or done has been slow."""
        def on_refusal() -> None:
            entry.replaced = True

        refills = self._hook_is_quick and not entry.overrun
        refill = Refill(self._plan_fetch, entry.busy_until, on_refusal) if refills else None
        self._acks.send(Success(job.delivery, then, result_option(job.delivery, job._result), refill))

    def _time_limit_of(self, job: Job) -> Optional[float]:
        """Return for how many seconds a job may run. It raises no error."""
        return self._time_limit

    def _start_timer(self, job: Job, entry: Entry) -> Optional[threading.Timer]:
        limit = self._time_limit_of(job)
        if limit is None:
            return None
        timer = threading.Timer(limit, self._end_overrun, (job, entry, limit))
        timer.name = "disqo-time-limit"
        timer.daemon = True
        timer.start()
        return timer

    def _end_overrun(self, job: Job, entry: Entry, limit: float) -> None:
        """Cancel a handler at its time limit, and report the failure without waiting for it."""
        if self._shift.pid != os.getpid():  # under gevent, a fork copies this thread
            return
        reason = f"the handler exceeded its time limit of {limit:g} s"
        with self._roster.changed:
            if not entry.handling or job not in self._roster.entries:
                return
            entry.overrun = TimeoutError(reason)
        was_cancelled = entry.is_cancelled
        entry.cancellation.set()
        self._runner.cancel(job)
        fail(self._client, self._leases, job.delivery, job.tries, reason, job._next_body)
        if not was_cancelled:
            log.error("job %s of %s failed at try %d: %s", job.id, job.queue, job.tries + 1, reason,
                      exc_info=entry.overrun)

    def _call_done(self, job: Job, entry: Entry, seconds: float, error: Optional[BaseException],
                   interrupted: bool) -> None:
        if self._done is None:
            return
        entry.busy_until = math.inf
        entry.replaced = False
        if interrupted and error is None and not self._ack_on_return:
            error = CancelledError("the handler has returned because its job was cancelled")
        start = time.monotonic()
        failure = self._runner.call(self._done, job, seconds, error)
        self._hook_is_quick = time.monotonic() - start <= _QUICK_HOOK_TIME
        if failure is not None:
            raise failure

    def _report(self, job: Job, error: Optional[BaseException], interrupted: bool) -> None:
        """Tell the broker about a job that was interrupted or has raised an error."""
        if interrupted and error is None and self._ack_on_return:
            self._leases.finish(job.delivery, "ACKJOB", *result_option(job.delivery, job._result), fenced=True)
        elif interrupted:
            give_back(self._leases, job.delivery, job._next_body)
        elif isinstance(error, Postpone):
            seconds = max(0, math.ceil(error.seconds))
            postpone(self._client, self._leases, job.delivery, job.tries, seconds, error.group,
                     job._next_body, error.yield_place)
        elif error is not None:
            reason = reason_of(error)
            if isinstance(error, Bury):
                bury(self._leases, job.delivery, reason)
            elif isinstance(error, Fail):
                self._leases.finish(job.delivery, "ACKJOB", "FAILED", shorten(reason))
            else:
                fail(self._client, self._leases, job.delivery, job.tries, reason, job._next_body)
            log.error("job %s of %s failed at try %d: %s (%s)", job.id, job.queue, job.tries + 1, describe(error),
                      _place(error), exc_info=error)

    def _finish(self) -> None:
        """Wait for running jobs, and give back those that take too long."""
        end = (self._shift.stopping or time.monotonic()) + self._stop_time
        changed = self._roster.changed
        entries = self._roster.entries
        with changed:
            changed.wait_for(lambda: not entries, max(0, end - time.monotonic()))
            for job, entry in entries.items():
                if entry.handling:
                    job.cancelled.set()
            self._runner.cancel()
            self._leases.stop_repeating()
            changed.wait_for(lambda: not entries, _LAST_TIME)
            late = [job for job, entry in entries.items() if entry.handling]
            unreported = [job.delivery for job in late if not entries[job].overrun]
            for job in late:
                del entries[job]
        self._leases.give_back(unreported)
        with changed:
            changed.wait_for(lambda: not entries, _REPORT_TIME)
        self._leases.close()
        self._threads.close()
        self._runner.close()
