"""Follows a worker's batches in the background, so that they need no handler and no further delivery."""

import heapq
import itertools
import os
import threading
import time
from collections.abc import Callable

from .._connections.node import ANSWER_TIME
from ..client import Client
from .batch_keys import KeyBudget
from .batch_rounds import PARK_TIME, Batch

_BATCHES_MAX = 5000
_WEIGHT_MAX = 128 << 20
_RUNNERS_MAX = 4
_PARK_EVERY = PARK_TIME / 3
_PIPELINE = 500  # NACKs
_ROUND_TIME = 2.0  # seconds for which a stop waits for the rounds that run


class Follower:
    """One thread keeps all batches parked, and a few others run their rounds. They start with the first batch."""

    def __init__(self, client: Client) -> None:
        self.keys = KeyBudget()
        self._client = client
        self._pid = os.getpid()
        self._changed = threading.Condition()
        self._batches: dict[str, Batch] = {}
        self._weight = 0
        self._due: list[tuple[float, int, Batch]] = []  # a heap, without the batches whose round runs
        self._order = itertools.count()
        self._keeper: threading.Thread | None = None
        self._runners: list[threading.Thread] = []
        self._stopping = threading.Event()
        self._has_stopped = False  # then rounds are cut short

    def follow(self, batch: Batch) -> int:
        """Take a batch if there is room, and return for how many seconds its handler should postpone it."""
        with self._changed:
            if self._stopping.is_set():
                return 1
            if earlier := self._batches.get(batch.id):
                self._forget(earlier)
            if self._fullness() < 2:
                self._keeper = self._keeper or self._start(self._keep)
                if len(self._runners) < min(len(self._batches) + 1, _RUNNERS_MAX):
                    self._runners.append(self._start(self._run))
                self._batches[batch.id] = batch
                self._weight += batch.weight
                self._plan(batch, 0)
        return PARK_TIME

    def stop(self) -> None:
        """Begin to return the batches to their queues, so that other workers go on at once."""
        with self._changed:
            self._stopping.set()
            self._changed.notify_all()

    def wait(self, seconds: float) -> None:
        """Wait for the end of a stop. A batch that was not returned comes again by itself."""
        if self._keeper:
            self._keeper.join(seconds)
        self._has_stopped = True

    def _start(self, work: Callable[[], None]) -> threading.Thread:
        thread = threading.Thread(target=work, name="disqo-batches", daemon=True)
        thread.start()
        return thread

    def _is_wanted(self) -> bool:
        return not self._has_stopped and self._pid == os.getpid()  # under gevent, a fork copies the threads

    def _fullness(self) -> float:
        return max(len(self._batches) / _BATCHES_MAX, self._weight / _WEIGHT_MAX)

    def _plan(self, batch: Batch, seconds: float) -> None:
        heapq.heappush(self._due, (time.monotonic() + seconds, next(self._order), batch))
        self._changed.notify()

    def _forget(self, batch: Batch) -> None:
        batch.is_over = True
        if self._batches.get(batch.id) is batch:
            del self._batches[batch.id]
            self._weight -= batch.weight

    def _run(self) -> None:
        while batch := self._next():
            pause = 0 if batch.is_over else batch.run_round(max(1, len(self._batches)), self._is_wanted)
            with self._changed:
                if batch.is_over or (pause and batch.is_idle and self._fullness() > 1):
                    self._forget(batch)
                else:
                    self._plan(batch, pause)
            del batch  # an idle thread must not keep it

    def _next(self) -> Batch | None:
        """Wait until a batch is due, and return it; None after a stop."""
        with self._changed:
            while not self._stopping.is_set() and self._is_wanted():
                left = self._due[0][0] - time.monotonic() if self._due else _PARK_EVERY
                if left <= 0:
                    self._changed.notify()  # the next batch may be due before the other runners wake
                    return heapq.heappop(self._due)[2]
                self._changed.wait(left)
        return None

    def _keep(self) -> None:
        while not self._stopping.wait(_PARK_EVERY) and self._is_wanted():
            self._park_all(PARK_TIME)
        end = time.monotonic() + _ROUND_TIME
        for runner in self._runners:
            runner.join(max(0, end - time.monotonic()))
        self._park_all(0)
        with self._changed:
            self._has_stopped = True
            self._batches.clear()
            self._due.clear()

    def _park_all(self, seconds: int) -> None:
        with self._changed:
            batches = list(self._batches.values())
        for start in range(0, len(batches), _PIPELINE):
            some = [batch for batch in batches[start:start + _PIPELINE] if not batch.is_over]
            if some and self._is_wanted():
                replies = self._client._tell_each([batch.park_command(seconds) for batch in some], ANSWER_TIME)
                for batch, reply in zip(some, replies):
                    batch.note_parked(reply)
