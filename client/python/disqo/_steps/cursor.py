"""A position in a long loop."""

import time
from typing import Generic, TypeVar

from .._tasks.offload import in_thread
from .journal import Change, Journal
from .step import refuse_event_loop
from .values import of_cursor

T = TypeVar("T")

_SAVE_PAUSE = 1.0  # seconds


class Cursor(Generic[T]):
    """Remembers how far a loop has got. RunningTask.cursor makes it."""

    def __init__(self, journal: Journal, name: str, start: T, returns: object) -> None:
        entry = journal.claim(name, "cursor")
        self._journal = journal
        self._name = name
        self._values = of_cursor(name, start, returns)
        self._value: T = self._values.decode(entry["cursor"]) if entry else self._values.convert(start)[1]
        self._opened_at = time.monotonic()

    def __repr__(self) -> str:
        return f"<disqo.Cursor {self._name}>"

    @property
    def value(self) -> T:
        """The value that was last set, also by an earlier delivery, or else the start."""
        return self._value

    def set(self, value: T) -> None:
        """Note that the loop has got this far. It is saved at most once a second, and when the delivery ends.

        It raises Suspended if the job is cancelled or the worker is stopping.
        """
        refuse_event_loop(self._journal, "set")
        change, decoded = self._record(value)
        if self._is_due():
            self._journal.save(change)
        self._value = decoded

    async def set_async(self, value: T) -> None:
        """Set the value without blocking the event loop."""
        change, decoded = self._record(value)
        if self._is_due():
            await in_thread(lambda: self._journal.save(change))
        self._value = decoded

    def _record(self, value: T) -> tuple[Change, T]:
        self._journal.check_open(self._name)
        encoded, decoded = self._values.convert(value)
        change = self._journal.record(self._name, {"cursor": encoded})
        self._journal.end_if_unwanted()
        return change, decoded

    def _is_due(self) -> bool:
        return time.monotonic() >= max(self._opened_at, self._journal.saved_at) + _SAVE_PAUSE
