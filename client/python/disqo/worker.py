"""Gets jobs, and calls a function for each."""

import logging
import math
import os
import signal
import threading
import time
import traceback
from dataclasses import dataclass, field
from typing import Any, Callable, Dict, List, Optional, Sequence, Set, Union

from .client import Client, Text, fields
from .errors import DisqoError
from .failures import bury, fail, postpone
from .leases import Leases
from .pauses import pauses
from .reasons import describe, reason_of, shorten
from .results import result_option

log = logging.getLogger("disqo")

_FETCH_TIME = 2.0  # seconds; the longest wait of a GETJOB, and so of a worker that stops
_PAUSE_STEP = 0.1
_LAST_TIME = 5.0  # for handlers to end after stop_time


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
    cancelled: threading.Event = field(default_factory=threading.Event)
    """Is set when another worker may have the job, or the time to stop is over."""
    kicks: int = 0
    """How often the job has come back from being dead. A broker of version 0.3 does not say."""
    _next_body: Optional[Text] = field(default=None, init=False, repr=False)
    _result: object = field(default=None, init=False, repr=False)
    _client: Optional[Client] = field(default=None, init=False, repr=False)

    def group(self) -> Optional[str]:
        """Return the key of the job's group, or None. It asks the broker, so call it while the handler runs."""
        shown = self._client.show(self.id) if self._client else None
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
            raise TypeError(f"a body is str or bytes, not {type(body).__name__}")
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

    def __init__(self, seconds: float, *, group: bool = False, yield_place: bool = False) -> None:
        super().__init__(f"postponed for {seconds} s")
        if not math.isfinite(seconds):
            raise ValueError(f"a job cannot be postponed for {seconds} s")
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
        jobs.append(Job(id.decode(), queue.decode(errors="surrogateescape"), body, counters["tries"], counters["token"],
                        kicks=counters.get("kicks", 0)))
    return jobs


def _place(error: BaseException) -> str:
    """Return where an error was raised."""
    frames = traceback.extract_tb(error.__traceback__)
    return f"{os.path.basename(frames[-1].filename)}:{frames[-1].lineno}" if frames else "?"


class Worker:
    """Gets jobs, and calls handle for each in a thread of its own.

    The job is done when handle returns. If it raises an error, the job comes again, as its
    backoff and maxtries say. Without a backoff, it waits 0, 1, 2, 4 ... up to 300 seconds.

    queues: their names, in order of preference. A backlog in the first one holds up the others.
    handlers: how many jobs run at once.
    stop_time: how many seconds running jobs may take when the worker stops.
    done: is called after each job with the job, its duration in seconds, and its error or None.
    held: whether a job returns to its queue as soon as this process is gone, and not only when its
        retry is over. It also returns if its connection breaks: then its cancelled is set, and
        another worker may have it.
    round_robin: whether the queues take turns instead.
    """

    def __init__(
        self, client: Client, queues: Union[str, Sequence[str]], handle: Callable[[Job], object],
        *, handlers: int = 1, stop_time: float = 30,
        done: Optional[Callable[[Job, float, Optional[BaseException]], object]] = None,
        held: bool = False, round_robin: bool = False,
    ) -> None:
        if not callable(handle):
            raise TypeError(f"handle must be a function that takes a job, not {handle!r}")
        self._client = client
        self._queues = [queues] if isinstance(queues, str) else list(queues)
        if not self._queues or not all(q and isinstance(q, str) for q in self._queues):
            raise ValueError(f"a worker needs the names of its queues, not {queues!r}")
        self._handle = handle
        self._handlers = handlers
        self._stop_time = stop_time
        self._done = done
        self._held = held
        self._round_robin = round_robin
        self._stopping: Optional[float] = None  # since when
        self._free = threading.Semaphore(handlers)
        self._running: Set[Job] = set()
        self._late: Set[Job] = set()  # jobs that did not end in time when the worker stopped
        self._changed = threading.Condition()  # guards _running
        self._leases = Leases(client)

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
        old: Dict[signal.Signals, Any] = {}
        if threading.current_thread() is threading.main_thread():
            for number in (signal.SIGTERM, signal.SIGINT):
                old[number] = signal.signal(number, lambda *_: self.stop())
        try:
            self._fetch_all()
        finally:
            self._finish()
            for number, handler in old.items():
                signal.signal(number, handler)

    def _fetch_all(self) -> None:
        waits = pauses()
        while not self._stopping:
            if not self._free.acquire(timeout=_FETCH_TIME) or self._stopping:
                continue
            n = 1  # never more than there are free handlers: the leases of waiting jobs run
            while n < self._handlers and self._free.acquire(blocking=False):
                n += 1
            jobs: List[Job] = []
            try:
                jobs = self._fetch(n)
                waits = pauses()
            except DisqoError:
                self._pause(next(waits))  # the client has logged it
            finally:
                for _ in range(n - len(jobs)):
                    self._free.release()
            for job in jobs:
                self._start(job)

    def _pause(self, seconds: float) -> None:
        """Wait, but not when the worker stops."""
        end = time.monotonic() + seconds
        while not self._stopping and time.monotonic() < end:
            time.sleep(min(_PAUSE_STEP, seconds))

    def _fetch(self, n: int) -> List[Job]:
        jobs = jobs_of(self._client.getjob(self._queues, n, _FETCH_TIME, self._held, tries=True, kicks=True))
        if jobs and self._round_robin:
            after = self._queues.index(jobs[-1].queue) + 1
            self._queues = self._queues[after:] + self._queues[:after]
        return jobs

    def _start(self, job: Job) -> None:
        if self._stopping:  # it came when the worker was about to stop
            self._leases.give_back([job.delivery])
            return
        job._client = self._client
        with self._changed:
            self._running.add(job)
        self._leases.keep(job.delivery, job.cancelled.set)
        threading.Thread(target=self._do, args=(job,), name=f"disqo-{job.id}", daemon=True).start()

    def _do(self, job: Job) -> None:
        """Call the handler, and tell the broker how it ended."""
        start = time.monotonic()
        error: Optional[BaseException] = None
        try:
            self._handle(job)
        except BaseException as e:  # SystemExit, too, must not end the thread without a NACK
            error = e
        took = time.monotonic() - start
        with self._changed:
            given_back = job not in self._running  # it took too long when the worker stopped
        if not given_back:
            self._tell(job, error)
        try:
            if self._done is not None:
                self._done(job, took, error)
        finally:
            self._free.release()
            with self._changed:
                self._running.discard(job)
                self._changed.notify_all()

    def _tell(self, job: Job, error: Optional[BaseException]) -> None:
        """Tell the broker how a job ended."""
        if error is None:
            self._leases.finish(job.delivery, "ACKJOB", *result_option(job.delivery, job._result))
        elif job in self._late:
            self._leases.give_back([job.delivery])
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
                      _place(error))

    def _finish(self) -> None:
        """Wait for running jobs, and give back those that take too long."""
        end = (self._stopping or time.monotonic()) + self._stop_time
        with self._changed:
            self._changed.wait_for(lambda: not self._running, max(0, end - time.monotonic()))
            self._late = set(self._running)
        for job in self._late:
            job.cancelled.set()
        with self._changed:
            self._changed.wait_for(lambda: not self._running, _LAST_TIME)
            late = list(self._running)
            self._running.clear()
        self._leases.give_back([job.delivery for job in late])
        self._leases.close()
