"""Limits the keys that a worker's finished batches leave behind: the broker cannot drop them when memory is short."""

import time

_KEY_TIME = 60  # seconds in which a repeated step adds no task twice
_LEFT_MAX = 2000


class KeyBudget:
    """Threads can share it: at worst, it overlooks a batch."""

    def __init__(self) -> None:
        self._left = 0
        self._until = 0.0  # the time.monotonic() when _left begins anew

    def reservation(self) -> int | None:
        """Return for how many seconds the key of a new task is reserved, if at all."""
        return None if self._left > _LEFT_MAX and time.monotonic() < self._until else _KEY_TIME

    def leave(self, tasks: int) -> None:
        """Note how many tasks a finished batch has not deleted."""
        now = time.monotonic()
        if now >= self._until:
            self._left = 0
            self._until = now + _KEY_TIME
        self._left += tasks
