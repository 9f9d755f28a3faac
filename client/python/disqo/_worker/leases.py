"""Keeps jobs from other workers while they run."""

import math
import os
import threading
import time
from collections.abc import Callable, Sequence

from .._connections.node import ANSWER_TIME, KEEPALIVE_TIME, Command
from .._connections.pauses import pauses
from ..client import Client
from ..errors import Action, action, code, temporary
from ..results import drop_result
from .job_log import log, task_prefix
from .progress import Progress

_FIRST_BEAT = 0.3  # seconds; RETRY is at least one
_SHORTEST = 1.0
_USUAL = 300.0  # what the broker gives if the producer says nothing
_BEAT_PARTS = 3
_AGAIN = 0.2  # after an error
_BEAT_TIME_MIN = 0.5  # the shortest wait for a reply to WORKING
_BEAT_PAUSE_MAX = min(5.0, KEEPALIVE_TIME)  # so long it may take a handler to learn that its job is cancelled
_IDLE_TIME = 2.0  # seconds without a job after which the thread ends, so that it keeps no dropped client alive
_REPORT_PAUSE_MAX = 1.0  # after an outage, a report should arrive before the job is delivered again

Fallback = Callable[[Exception], Command]
"""Gets the broker's refusal, and returns another command that ends the delivery, without the job's id."""


def repeats(job: str) -> bool:
    """Whether a job comes again if nobody acknowledges it: its id ends in an odd digit."""
    return job.partition(":")[0][-1] in "13579bdf"


class Lease:
    """The time during which no other worker gets a job."""

    def __init__(self, job: str, lost: Callable[[], None]) -> None:
        now = time.monotonic()
        self.job = job
        self.lost = lost
        self.until = now + _USUAL  # RETRY is not known until WORKING has answered
        self.sure_until = now + _SHORTEST
        self.next = now + _FIRST_BEAT
        self.told = False  # lost was called
        self.progress = Progress()

    def due(self) -> float:
        """Return the time.monotonic() of the next WORKING."""
        return min(self.next, self.progress.due())

    def update(self, asked: float, reply: object) -> bool:
        """Note the reply to WORKING, which may be an error. Return False if the job cannot be kept.

        If the lease runs out while no node answers, WORKING is still repeated: the job may not have
        gone to another worker when a node is back.
        """
        now = time.monotonic()
        if isinstance(reply, int) and reply > 0:
            self.until = self.sure_until = asked + reply
            self.next = asked + min(reply / _BEAT_PARTS, _BEAT_PAUSE_MAX)
        elif reply == 0 or code(reply) == "NOJOB":
            return False
        else:
            self.next = now + _AGAIN
        return True


class Leases:
    """Sends WORKING for all jobs of a worker, from one thread.

    WORKING answers how long the lease is. So the first one comes soon, and the next ones after a
    third of that time, but within five seconds, and sooner if a handler has new progress.
    """

    def __init__(self, client: Client) -> None:
        self._client = client
        self._inherited: set[str] = set()  # the jobs of the parent process
        self._reset()

    def _reset(self) -> None:
        self._pid = os.getpid()
        self._last_attempt = threading.Event()
        self._changed = threading.Condition()
        self._leases: dict[str, Lease] = {}
        self._beating: set[str] = set()
        self._wakes = math.inf  # when the thread looks at the leases again
        self._closed = False
        self._thread: threading.Thread | None = None

    def _notice_fork(self) -> None:
        """In a child process, leave the jobs, the lock and the thread to the parent."""
        if self._pid != os.getpid():
            self._inherited.update(self._leases)
            self._reset()

    def keep(self, job: str, lost: Callable[[], None]) -> None:
        """Keep a job that was just delivered. lost is called if another worker may get it."""
        self._notice_fork()
        with self._changed:
            lease = self._leases[job] = Lease(job, lost)
            if self._thread is None:
                self._thread = threading.Thread(target=self._run, name="disqo-leases", daemon=True)
                self._thread.start()
            if lease.next < self._wakes:
                self._changed.notify_all()

    def set_progress(self, job: str, text: bytes) -> None:
        """Send a text with the next renewals of a job, if it is still kept. This never waits for a node."""
        self._notice_fork()
        with self._changed:
            lease = self._leases.get(job)
            if lease:
                lease.progress.latest = text
                if lease.due() < self._wakes:
                    self._changed.notify_all()

    def end(self, job: str) -> float:
        """Stop keeping a job, and return the time.monotonic() when its lease is over.

        It waits for a WORKING that is on its way: after a NACK it would hold the job back.
        """
        self._notice_fork()
        with self._changed:
            lease = self._leases.pop(job, None)
            while job in self._beating:
                self._changed.wait()
            return lease.until if lease else time.monotonic()

    def end_own(self, job: str) -> bool:
        """Stop keeping a job as end() does. Return False if the parent of this process must report it."""
        self.end(job)
        return job not in self._inherited

    def finish(self, job: str, *command: str | bytes | int, otherwise: Fallback | None = None) -> bool:
        """Send how a job ended to one node after another until one answers. Return whether that changed the job.

        A success goes without the token, so that it counts even if it is late. It is repeated until stop_repeating(),
        and so is a retry with a new body. Other reports are repeated until the lease ends.

        A result that no node takes is left out, so that the job does not run again because of it.
        otherwise is called if the broker refuses the command, or has no memory for it.
        """
        until = self.end(job)
        if job in self._inherited:
            return False
        success = command[0] == "ACKJOB" and command[1:2] != ("FAILED",)
        if success or "BODY" in command:
            until = math.inf
        try:
            return self._tell(job, job.partition(":")[0] if success else job, until, command, otherwise)
        finally:
            self._client._release(job)

    def _tell(self, job: str, target: str, until: float, command: Command, otherwise: Fallback | None) -> bool:
        waits = pauses(_REPORT_PAUSE_MAX)
        while True:
            wait = next(waits)
            name, *words = command
            reply = self._client._tell(str(name), [target], *words)[0]
            if not isinstance(reply, Exception):
                return bool(reply)
            refused = action(reply) in (Action.GIVE_UP, Action.PASS_FULL_NODE)
            final = not temporary(reply) or time.monotonic() + wait > until or self._last_attempt.is_set()
            if words[:1] == ["RESULT"] and refused:
                drop_result(job, reply)
                command = [name]
            elif words[:1] == ["GROUP"] and not temporary(reply):
                log.error("%sjob %s is postponed without its group: %s", task_prefix(job), job, reply, exc_info=reply)
                command = [name, *words[1:]]
            elif otherwise and refused:
                command, otherwise = otherwise(reply), None
            elif final:
                log.error("%sthe broker did not hear %s for job %s, so it comes again: %s", task_prefix(job), name, job,
                          reply, exc_info=reply)
                return False
            else:
                self._last_attempt.wait(wait)

    def give_back(self, jobs: Sequence[str]) -> None:
        """Return jobs that were not done to their queues. That uses up no try."""
        self._notice_fork()
        jobs = [job for job in jobs if job not in self._inherited]
        if not jobs:
            return
        for job in jobs:
            self.end(job)
        try:
            replies = self._client._tell("NACK", jobs, "FREE")
        finally:
            for job in jobs:
                self._client._release(job)
        errors = [reply for reply in replies if isinstance(reply, Exception)]
        if errors:
            log.warning("%d jobs could not be given back; they come again when their RETRY is "
                        "over: %s", len(errors), errors[0], exc_info=errors[0])

    def stop_repeating(self) -> None:
        """From now on, give up on a report after its next attempt."""
        self._notice_fork()
        self._last_attempt.set()

    def close(self) -> None:
        """Stop keeping jobs, and repeating reports."""
        self.stop_repeating()
        with self._changed:
            self._closed = True
            self._changed.notify_all()

    def _run(self) -> None:
        pid = os.getpid()
        while True:
            due = self._wait()
            if not due or pid != os.getpid():  # under gevent, a fork copies this thread
                return
            self._client._keep_alive(lease.job for lease in due)
            asked = time.monotonic()
            # Leave time to ask another node before the first lease ends, unless that is too late.
            left = min((lease.sure_until - asked for lease in due if lease.sure_until > asked), default=ANSWER_TIME)
            self._note(due, asked, self._renew(due, max(_BEAT_TIME_MIN, min(left / 2, ANSWER_TIME))))

    def _renew(self, leases: list[Lease], limit: float) -> list[object]:
        """Send WORKING, and return the replies."""
        now = time.monotonic()
        with self._changed:
            commands = [("WORKING", lease.job, *lease.progress.option(now)) for lease in leases]
        return self._client._tell_each(commands, limit)

    def _wait(self) -> list[Lease]:
        """Wait until leases are due, and return them; none if the thread should end."""
        with self._changed:
            while not self._closed:
                now = time.monotonic()
                due = [lease for lease in self._leases.values() if lease.due() <= now]
                if due:
                    self._beating = {lease.job for lease in due}
                    return due
                self._wakes = min((lease.due() for lease in self._leases.values()), default=now + _IDLE_TIME)
                idle = not self._leases
                if not self._changed.wait(self._wakes - now) and idle and not self._leases:
                    break
            self._thread = None
            return []

    def _note(self, due: list[Lease], asked: float, replies: list[object]) -> None:
        lost = []
        with self._changed:
            self._beating = set()
            for lease, reply in zip(due, replies):
                if lease.job not in self._leases:
                    continue
                if not lease.update(asked, reply):
                    del self._leases[lease.job]
                elif time.monotonic() < lease.until:
                    continue
                if repeats(lease.job) and not lease.told:  # nobody else gets an at-most-once job
                    lease.told = True
                    lost.append(lease)
            self._changed.notify_all()
        for lease in lost:
            lease.lost()
