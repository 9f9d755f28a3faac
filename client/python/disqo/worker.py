"""Gets jobs, and calls a function for each."""

import functools
import logging
import math
import os
import threading
import time
import traceback
from concurrent.futures import CancelledError
from dataclasses import dataclass, field
from typing import Any, Callable, Dict, List, Optional, Sequence, Union

from .acks import Acks
from .client import Client, Text, fields
from .durations import Duration, seconds_of
from .errors import NODE_FAILURES, InvalidType, InvalidValue, own_errors
from .failures import bury, fail, give_back, postpone, show
from .handlers import Cancellation, Runner
from .leases import Leases, repeats
from .pauses import pauses
from .process import stop_on_signals
from .progress import encode
from .reasons import describe, reason_of, shorten
from .results import result_option
from .threads import Threads

log = logging.getLogger("disqo")

_FETCH_TIME = 2.0  # seconds; the longest wait of a GETJOB, and so of a worker that stops
_PAUSE_STEP = 0.1
_LAST_TIME = 5.0  # for handlers to end after stop_time
_STEADY_TIME = 0.5  # a GETJOB that fails after this long does not make the next pause longer
_REPORT_TIME = 1.0  # a report that takes longer no longer occupies a handler
_ISOLATION_TIME = 600.0  # how long a suspect waits for the other jobs, and they for it. Some jobs never end.
_SLOW_REPORTS_MAX = 256  # each has a thread


@dataclass(eq=False)
class Job:
    """A job that a worker has got."""

    id: str
    queue: str
    body: bytes
    tries: int
    """Earlier deliveries that failed or ran out. The loss of a node is no such failure."""
    token: int
    """Grows with each delivery, so that a database can refuse what a late worker writes."""
    cancelled: threading.Event = field(default_factory=Cancellation)
    """Is set when the job was cancelled, another worker may have it, or its time_limit or the time to stop is over.

    A handler that has seen it set counts as interrupted, even if it returns: its job goes back to the queue.
    The worker's ack_on_return changes that.
    """
    kicks: int = 0
    """How often the job has come back from being dead. A broker of version 0.3 does not say."""
    _expired_leases: int = field(default=0, init=False, repr=False)
    _crashes: int = field(default=0, init=False, repr=False)
    _next_body: Optional[Text] = field(default=None, init=False, repr=False)
    _result: object = field(default=None, init=False, repr=False)
    _client: Optional[Client] = field(default=None, init=False, repr=False)
    _leases: Optional[Leases] = field(default=None, init=False, repr=False)

    def progress(self, text: Text) -> None:
        """Say how far the job is, for Client.progress and the dashboard, which shows "42%" as a bar.

        It does not wait for the broker, which gets the latest text within about a second. A text is cut to 512 bytes.
        """
        encoded = encode(text)
        if self._leases:
            self._leases.set_progress(self.delivery, encoded)

    def group(self) -> Optional[str]:
        """Return the key of the job's group, or None. It asks the broker, so call it while the handler runs."""
        shown = self._client._show_copy(self.id) if self._client else None
        return shown["group"].decode(errors="surrogateescape") if shown and "group" in shown else None

    def set_result(self, result: object) -> None:
        """Set what Client.wait returns if the handler raises no error. What the handler returns is not sent.

        bytes and str are sent as they are, None is no result, and other values are sent as JSON. The work is
        done even if the result cannot be encoded, has more than 1 MiB, or the broker refuses it. So the worker
        then logs an error, and acknowledges the job without a result.
        """
        self._result = result

    def set_body(self, body: Text) -> None:
        """Set the body with which the job comes again after an error or Postpone, for example to save its progress."""
        if not isinstance(body, (str, bytes)):
            raise InvalidType(f"a body is str or bytes, not {type(body).__name__}")
        self._next_body = body.encode() if isinstance(body, str) else body

    @property
    def delivery(self) -> str:
        """How commands name this delivery of the job: a late worker changes nothing."""
        return f"{self.id}:{self.token}"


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


def jobs_of(reply: Any) -> List[Job]:
    """Return the jobs in a reply of Client.getjob with tries."""
    jobs = []
    for queue, id, body, *rest in reply or []:
        counters = fields(rest)
        job = Job(id.decode(), queue.decode(errors="surrogateescape"), body, counters["tries"], counters["token"],
                  kicks=counters.get("kicks", 0))
        job._expired_leases = max(0, job.tries - counters["nacks"])
        job._crashes = counters.get("crashes", 0)
        jobs.append(job)
    return jobs


def is_suspect(client: Client, job: Job) -> bool:
    """Whether a job must run alone: it has lost its worker twice, or once and the next time may be its last."""
    losses = job._expired_leases + job._crashes
    if losses != 1 or job._crashes:
        return losses > 0
    shown = show(client, job.delivery)
    return shown is None or 0 < int(shown["max-tries"]) <= job.tries + 1


@dataclass
class _Progress:
    """How far a worker has got with a job."""

    cancellation: Cancellation
    handling: bool = True
    alone_until: float = 0.0  # time.monotonic() until which no other job starts beside it
    succeeded: bool = False
    busy_until: float = math.inf  # time.monotonic() when it stops occupying a handler
    overrun: Optional[TimeoutError] = None  # is set at the time limit, whose thread then reports the failure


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
        self._handlers = handlers
        self._stop_time = seconds_of(stop_time)
        self._done = done
        self._held = held
        self._round_robin = round_robin
        self._ack_on_return = ack_on_return
        self._reuse_threads = reuse_threads
        self._time_limit = time_limit
        self._stopping: Optional[float] = None  # since when
        self._pid = os.getpid()  # of the process that runs the worker
        self._runner = Runner()
        self._running: Dict[Job, _Progress] = {}
        self._changed = threading.Condition()  # guards _running
        self._leases = Leases(client)
        self._threads = Threads()
        self._acks = Acks(self._leases, self._threads)

    def stop(self) -> None:
        """Let run() return. Any thread and any signal handler can call it."""
        if self._stopping is None:  # no lock: a signal handler may interrupt its owner
            self._stopping = time.monotonic()

    def run(self) -> None:
        """Get and do jobs until stop() is called, or SIGTERM or SIGINT comes.

        Then running jobs have stop_time to finish. After that, their cancelled is set, and they
        have five more seconds to end. An error is raised only if the worker cannot work at all,
        for example because of a wrong password.
        """
        self._pid = os.getpid()
        with stop_on_signals(self.stop):
            try:
                self._fetch_all()
            finally:
                if self._pid == os.getpid():  # under gevent, a fork copies this thread
                    self._finish()

    def _fetch_all(self) -> None:
        waits = pauses()
        while self._wait_until(self._may_fetch):
            with self._changed:
                earlier = dict(self._running)
                free = max(1, self._free_handlers())
            start = time.monotonic()
            try:
                jobs = self._fetch(free)  # no more: a job that waits here would lose a try with the worker
            except NODE_FAILURES:  # the client has logged it
                if time.monotonic() - start > _STEADY_TIME:
                    waits = pauses()
                self._pause(next(waits))
                continue
            waits = pauses()
            # After an outage, a job can come again just before its ACKJOB gets through.
            finished = {job.id for job, progress in earlier.items() if progress.succeeded}
            for job in jobs:
                if job.id in finished:
                    self._client.release(job.delivery)
            self._start_all([job for job in jobs if job.id not in finished])

    def _free_handlers(self) -> int:
        """Return how many jobs can start now. The caller holds _changed."""
        now = time.monotonic()
        slow_reports = sum(progress.busy_until < now for progress in self._running.values())
        return self._handlers - len(self._running) + min(slow_reports, _SLOW_REPORTS_MAX)

    def _isolates(self) -> bool:
        """Whether suspects run alone now. They do not while a handler waits for a job, which may need this worker."""
        return self._handlers > 1 and not self._runner.awaited_jobs

    def _may_fetch(self) -> bool:
        now = time.monotonic()
        isolating = self._isolates() and any(now < min(p.alone_until, p.busy_until) for p in self._running.values())
        return not isolating and self._free_handlers() > 0

    def _may_start_suspect(self, deadline: float) -> bool:
        return not self._isolates() or self._free_handlers() == self._handlers or time.monotonic() > deadline

    def _wait_until(self, condition: Callable[[], bool]) -> bool:
        """Wait for a condition, which is checked under _changed. Return False if the worker stops."""
        with self._changed:
            while not self._stopping and self._pid == os.getpid():
                if condition():
                    return True
                self._changed.wait(_PAUSE_STEP)
        return False

    def _pause(self, seconds: float) -> None:
        """Wait, but not when the worker stops."""
        end = time.monotonic() + seconds
        while not self._stopping and time.monotonic() < end:
            time.sleep(min(_PAUSE_STEP, seconds))

    def _fetch(self, n: int) -> List[Job]:
        jobs = jobs_of(self._client.getjob(
            self._queues, n, _FETCH_TIME, self._held, tries=True, kicks=True, crashes=self._held))
        if jobs and self._round_robin:
            after = self._queues.index(jobs[-1].queue) + 1
            self._queues = self._queues[after:] + self._queues[:after]
        return jobs

    def _start_all(self, jobs: List[Job]) -> None:
        """Start jobs. If one of them may kill the worker, run it alone, and give the others back."""
        for job in jobs:
            self._leases.keep(job.delivery, job.cancelled.set)
        suspect = next((job for job in jobs if self._isolates() and is_suspect(self._client, job)), None)
        for job in jobs:
            if job is not suspect:
                self._start(job, wanted=suspect is None and not self._stopping)
        if suspect:
            deadline = time.monotonic() + _ISOLATION_TIME
            wanted = self._wait_until(lambda: self._may_start_suspect(deadline))
            self._start(suspect, wanted, alone_until=time.monotonic() + _ISOLATION_TIME)

    def _start(self, job: Job, wanted: bool, alone_until: float = 0.0) -> None:
        """Let a thread do a job, or give it back. An at-most-once job cannot go back."""
        assert isinstance(job.cancelled, Cancellation)
        wanted = wanted and not job.cancelled.is_set()
        progress = _Progress(job.cancelled, handling=wanted or not repeats(job.id), alone_until=alone_until)
        job._client = self._client
        job._leases = self._leases
        with self._changed:
            self._running[job] = progress
        if not progress.handling:
            self._threads.run(functools.partial(self._give_back, job, progress))
        elif self._reuse_threads:
            self._threads.run(functools.partial(self._do, job, progress))
        else:
            threading.Thread(target=self._do, args=(job, progress), name=f"disqo-{job.id}", daemon=True).start()

    def _give_back(self, job: Job, progress: _Progress) -> None:
        progress.busy_until = time.monotonic() + _REPORT_TIME
        try:
            give_back(self._leases, job.delivery)
        finally:
            self._forget(job)

    def _forget(self, job: Job) -> None:
        with self._changed:
            self._running.pop(job, None)
            self._changed.notify_all()

    def _do(self, job: Job, progress: _Progress) -> None:
        start = time.monotonic()
        timer = self._start_timer(job, progress)
        error = self._runner.call(self._handle, job)
        end = time.monotonic()
        if error is None:
            interrupted = progress.cancellation.seen
        else:
            interrupted = progress.cancellation.is_set() and not isinstance(error, Postpone)
        with self._changed:
            given_back = job not in self._running  # it took too long when the worker stopped
            progress.handling, progress.busy_until = False, end + _REPORT_TIME
            progress.succeeded = error is None and not interrupted
        if timer:
            timer.cancel()
        if timer and progress.overrun:
            timer.join()  # until it has reported the failure
            given_back = True
            error = None if progress.succeeded else progress.overrun
        if progress.succeeded and job._result is None and self._done is None:
            self._acks.send(job.delivery, functools.partial(self._forget, job))
            return
        try:
            if progress.succeeded or not given_back:
                self._report(job, error, interrupted)
            self._call_done(job, progress, end - start, error, interrupted)
        finally:
            self._forget(job)

    def _time_limit_of(self, job: Job) -> Optional[float]:
        """Return for how many seconds a job may run. It raises no error."""
        return self._time_limit

    def _start_timer(self, job: Job, progress: _Progress) -> Optional[threading.Timer]:
        limit = self._time_limit_of(job)
        if limit is None:
            return None
        timer = threading.Timer(limit, self._end_overrun, (job, progress, limit))
        timer.name = "disqo-time-limit"
        timer.daemon = True
        timer.start()
        return timer

    def _end_overrun(self, job: Job, progress: _Progress, limit: float) -> None:
        """Cancel a handler at its time limit, and report the failure without waiting for it."""
        if self._pid != os.getpid():  # under gevent, a fork copies this thread
            return
        reason = f"the handler exceeded its time limit of {limit:g} s"
        with self._changed:
            if not progress.handling or job not in self._running:
                return
            progress.overrun = TimeoutError(reason)
        was_cancelled = threading.Event.is_set(progress.cancellation)  # its own is_set would count as seen
        progress.cancellation.set()
        self._runner.cancel(job)
        fail(self._client, self._leases, job.delivery, job.tries, reason, job._next_body)
        if not was_cancelled:
            log.error("job %s of %s failed at try %d: %s", job.id, job.queue, job.tries + 1, reason,
                      exc_info=progress.overrun)

    def _call_done(self, job: Job, progress: _Progress, seconds: float, error: Optional[BaseException],
                   interrupted: bool) -> None:
        if self._done is None:
            return
        progress.busy_until = math.inf
        if interrupted and error is None and not self._ack_on_return:
            error = CancelledError("the handler has returned because its job was cancelled")
        failure = self._runner.call(self._done, job, seconds, error)
        if failure is not None:
            raise failure

    def _report(self, job: Job, error: Optional[BaseException], interrupted: bool) -> None:
        """Tell the broker how a job ended."""
        if interrupted and error is None and self._ack_on_return:
            self._leases.finish(job.delivery, "ACKJOB", *result_option(job.delivery, job._result), fenced=True)
        elif interrupted:
            give_back(self._leases, job.delivery, job._next_body)
        elif error is None and job._result is None:
            self._acks.send_and_wait(job.delivery)
        elif error is None:
            self._leases.finish(job.delivery, "ACKJOB", *result_option(job.delivery, job._result))
        elif isinstance(error, Postpone):
            seconds = max(0, math.ceil(error.seconds))
            postpone(self._client, self._leases, job.delivery, job.tries, seconds, error.group,
                     job._next_body, error.yield_place)
        else:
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
        end = (self._stopping or time.monotonic()) + self._stop_time
        with self._changed:
            self._changed.wait_for(lambda: not self._running, max(0, end - time.monotonic()))
            for job, progress in self._running.items():
                if progress.handling:
                    job.cancelled.set()
            self._runner.cancel()
            self._leases.stop_repeating()
            self._changed.wait_for(lambda: not self._running, _LAST_TIME)
            late = [job for job, progress in self._running.items() if progress.handling]
            unreported = [job.delivery for job in late if not self._running[job].overrun]
            for job in late:
                del self._running[job]
        self._leases.give_back(unreported)
        with self._changed:
            self._changed.wait_for(lambda: not self._running, _REPORT_TIME)
        self._leases.close()
        self._threads.close()
        self._runner.close()
