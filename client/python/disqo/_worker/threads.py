"""Threads that are used again, because starting one costs more than a short job."""

import contextvars
import os
import threading
from collections.abc import Callable

_IDLE_TIME = 2.0  # seconds without work after which a thread ends, so that none outlives a dropped owner

Work = Callable[[], object]


class _Local(threading.local):
    at_end: set[Work] | None = None  # exists only in the threads of Threads


_local = _Local()


def at_end_of_thread(work: Work) -> bool:
    """If this thread is used again, let it call a function once before it ends. Return whether it is."""
    if _local.at_end is None:
        return False
    _local.at_end.add(work)
    return True


class _Idle:
    """A thread that waits for work."""

    def __init__(self) -> None:
        self.work: Work | None = None
        self.wake = threading.Lock()  # it is released once for each time that the thread is taken from the list
        self.wake.acquire()


class Threads:
    """Starts each function at once, in an idle thread or a new one. The caller limits how many run."""

    def __init__(self) -> None:
        self._idle: list[_Idle] = []  # pop and remove are atomic, so one of them decides who gets a thread
        self._pid = os.getpid()
        self._closed = False

    def run(self, work: Work) -> None:
        """Call a function in another thread, with context variables of its own. An error ends that thread."""
        if self._pid != os.getpid():
            self._idle = []
            self._pid = os.getpid()
        if not self._wake(work):
            threading.Thread(target=self._serve, args=([work],), name="disqo", daemon=True).start()

    def _wake(self, work: Work | None) -> bool:
        try:
            idle = self._idle.pop()
        except IndexError:
            return False
        idle.work = work
        idle.wake.release()
        return True

    def _serve(self, first: list[Work]) -> None:
        """Call functions until none comes. An idle thread has no reference to any, not even to the first."""
        idle, pid = _Idle(), os.getpid()
        idle.work = first.pop()
        _local.at_end = set()
        try:
            while idle.work is not None and pid == os.getpid():  # under gevent, a fork copies this thread
                contextvars.Context().run(idle.work)
                idle.work = None
                self._wait(idle)
        finally:
            if pid == os.getpid():
                for work in _local.at_end:
                    work()

    def _wait(self, idle: _Idle) -> None:
        self._idle.append(idle)
        if not idle.wake.acquire(timeout=0 if self._closed else _IDLE_TIME):
            try:
                self._idle.remove(idle)
            except ValueError:  # it has just been taken
                idle.wake.acquire()

    def close(self) -> None:
        """End the idle threads now, and the others after their work."""
        self._closed = True
        while self._wake(None):
            pass
