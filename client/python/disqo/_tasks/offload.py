"""Blocking calls for coroutines. They have threads of their own, because the event loop's executor may be busy."""

import asyncio
import contextvars
import os
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import TypeVar

from ..errors import NODE_FAILURES, WaitTimeout

T = TypeVar("T")

_THREADS = 32  # of each pool
_ROUND_TIME = 1.0  # seconds in which each wait should get a turn
_TURN_TIME_MIN = 0.05  # seconds. A node without a copy of the job must ask the others.


class _Pool:
    """Threads that start when they are needed, also in a forked process."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._by_pid: dict[int, ThreadPoolExecutor] = {}

    async def run(self, work: Callable[[], T]) -> T:
        executor = self._by_pid.get(os.getpid())
        if executor is None:
            executor = self._by_pid.setdefault(os.getpid(), ThreadPoolExecutor(_THREADS, self._name))
        context = contextvars.copy_context()
        return await asyncio.get_running_loop().run_in_executor(executor, lambda: context.run(work))


_calls = _Pool("disqo-call")
_turns = _Pool("disqo-wait")
_waits: set[object] = set()


async def in_thread(work: Callable[[], T]) -> T:
    """Make a short call in another thread, with the caller's context variables."""
    return await _calls.run(work)


async def in_turns(wait: Callable[[float], T]) -> T:
    """Repeat a wait, which takes a timeout, until it ends in time. It outlasts outages.

    Any number of waits share a few threads and connections: the more there are, the shorter their turns.
    """
    def take_turn() -> T:
        return wait(max(_TURN_TIME_MIN, _ROUND_TIME * min(1, _THREADS / max(1, len(_waits)))))

    _waits.add(take_turn)
    try:
        while True:
            with suppress(WaitTimeout, *NODE_FAILURES):
                return await _turns.run(take_turn)
    finally:
        _waits.discard(take_turn)
