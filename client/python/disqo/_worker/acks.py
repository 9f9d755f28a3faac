"""Acknowledges jobs together, and fetches the next jobs of their handlers in the same write."""

import functools
import threading
import time
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from .._connections.node import Command
from ..client import Client
from .fetching import Fetch, run_and_fetch
from .leases import Leases
from .threads import Threads, Work

_JOBS_MAX = 500  # in one write
_SENDERS_MAX = 16  # each has a thread and a connection


class Refill(NamedTuple):
    """How the handler of a finished job gets its next one."""

    plan: Callable[[int], Fetch | None]
    """Returns the fetch for so many handlers, or None if the worker may not fetch now."""
    until: float
    """The time.monotonic() after which the handler no longer waits for the report."""
    on_refusal: Work
    """Is called if the report must be repeated, although jobs have come with it."""


class Success(NamedTuple):
    """A job to acknowledge."""

    delivery: str
    then: Work
    """Is called when the report is over. It must not wait."""
    result: Command = ()
    """The option of ACKJOB."""
    refill: Refill | None = None


class Acks:
    """Sends the successes of one worker or channel, which limits how many are pending.

    A sender takes all successes that are ready. A new one starts if all others are waiting for the broker. So a success
    does not wait for another's round trip until senders_max are under way, but those of one moment share a write.
    """

    def __init__(self, client: Client, leases: Leases, threads: Threads, senders_max: int = _SENDERS_MAX) -> None:
        self._client = client
        self._leases = leases
        self._threads = threads
        self._senders_max = senders_max
        self._lock = threading.Lock()
        self._waiting: list[Success] = []
        self._senders = 0
        self._collectors = 0  # the senders that will look at _waiting before they wait for the broker

    def send(self, success: Success) -> None:
        """Acknowledge a job in the background as Leases.finish does."""
        with self._lock:
            self._waiting.append(success)
            if self._collectors or self._senders == self._senders_max:
                return
            self._senders += 1
            self._collectors += 1
        self._start(self._send_all)

    def _start(self, work: Work) -> None:
        try:
            self._threads.run(work)
        except RuntimeError:  # the interpreter is exiting, or has too many threads
            work()

    def _send_all(self) -> None:
        while True:
            with self._lock:
                batch = self._waiting[:_JOBS_MAX]
                del self._waiting[:_JOBS_MAX]
                self._collectors -= 1
                if not batch:
                    self._senders -= 1
                    return
            accepted, start_jobs = self._exchange(batch)
            with self._lock:
                self._collectors += 1
            self._settle(batch, accepted, start_jobs)

    def _settle(self, batch: list[Success], accepted: list[bool], start_jobs: Work | None) -> None:
        for success, is_accepted in zip(batch, accepted):
            if is_accepted:
                self._client._release(success.delivery)
                success.then()
            else:  # the job that was refused must not hold up the others
                self._start(functools.partial(self._send_alone, success))
        if start_jobs:
            start_jobs()

    def _exchange(self, batch: list[Success]) -> tuple[list[bool], Work | None]:
        """Try once to report jobs. Return which were accepted, and a function that starts the fetched ones."""
        if not all([self._leases.end_own(success.delivery) for success in batch]):
            return [False] * len(batch), None  # after a fork
        now = time.monotonic()
        refills = [success.refill for success in batch if success.refill and now < success.refill.until]
        commands = _commands(batch)
        fetch = None
        try:
            if refills:
                fetch = refills[0].plan(len(refills))
            replies, rows = run_and_fetch(self._client, commands, fetch)
        except Exception as e:  # also that of a credential provider. The next attempt raises it in its own thread.
            replies = [e] * len(commands)
            rows = []
        accepted = _accepted(batch, replies)
        for success, is_accepted in zip(batch, accepted):
            if rows and success.refill and not is_accepted:
                success.refill.on_refusal()
        return accepted, fetch.receive(rows) if fetch else None

    def _send_alone(self, success: Success) -> None:
        try:
            self._leases.finish(success.delivery, "ACKJOB", *success.result)
        finally:
            success.then()


def _commands(batch: Sequence[Success]) -> list[Command]:
    """Return an ACKJOB for each job with a result, and then one for all others."""
    commands: list[Command] = [("ACKJOB", _id(success), *success.result) for success in batch if success.result]
    plain = [_id(success) for success in batch if not success.result]
    return [*commands, ("ACKJOB", *plain)] if plain else commands


def _accepted(batch: Sequence[Success], replies: list[Any]) -> list[bool]:
    """Return for each job whether its command of _commands has succeeded."""
    of_results = iter(replies)
    return [not isinstance(next(of_results) if success.result else replies[-1], Exception) for success in batch]


def _id(success: Success) -> str:
    return success.delivery.partition(":")[0]
