"""The steps of one delivery: which names it has used, what is not saved yet, and whether it has ended.

The task's own calls send each save, one at a time. The worker closes the journal before it reports the job, and that
waits for a save on its way. So no save can follow the report, or be newer than the body in it.
"""

import math
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from typing import NamedTuple, NoReturn

from ..errors import DisqoError
from ..verdicts import StepError, Suspended
from .link import Link, Saved
from .state import ENTRIES_MAX, Entry, State, check_name, kind_of

_KINDS = {"value": "a step", "until": "a sleep", "cursor": "a cursor", "batch": "a batch", None: "malformed"}


class Ending(NamedTuple):
    """Why a delivery ends before its task does, and when the job comes again."""

    reason: str
    seconds: int = 0
    yields: bool = False  # whether the job gives up its place meanwhile
    batch: str | None = None  # for which it waits
    is_interruption: bool = False


CANCELLED = Ending("the job is cancelled", is_interruption=True)
_STOPPING = Ending("the worker is stopping", is_interruption=True)
_LOST = Ending("the job was cancelled, or another worker has it", is_interruption=True)
_UNCONFIRMED = Ending("the broker has not confirmed a save")


class Change(NamedTuple):
    """An entry that was recorded, with its text before that."""

    name: str
    previous: bytes | None


class Journal:
    """Threads can share it. It reads the body at its first use, so a task without steps may have any "steps"."""

    def __init__(self, body: bytes, link: Link) -> None:
        self.link = link
        self.ending: Ending | None = None  # the first one stands
        self.saved_at = -math.inf  # time.monotonic() of the latest attempt
        self._body = body
        self._sending = threading.Lock()  # is held during a save, and is taken before _lock
        self._lock = threading.RLock()  # guards the rest. Nobody waits while holding it, so an event loop may take it.
        self._state: State | None = None
        self._names: list[str] = []  # that this delivery has used
        self._running: str | None = None
        self._changes = 0
        self._saved_changes = 0
        self._has_progress = False
        self._is_closed = False

    @property
    def is_used(self) -> bool:
        """Whether the task has begun a step, sleep, cursor or batch in this delivery."""
        return self._state is not None

    def end(self, ending: Ending) -> NoReturn:
        """End the delivery."""
        with self._lock:
            self.ending = self.ending or ending
        raise Suspended(self.ending.reason)

    def raise_if_ended(self) -> None:
        """Raise Suspended again, whatever the task has done with it."""
        if self.ending:
            self.end(self.ending)

    def end_if_cancelled(self) -> None:
        """End the delivery if its job is cancelled."""
        if self.link.is_cancelled():
            self.end(CANCELLED)

    def end_if_unwanted(self) -> None:
        """End the delivery if its job is cancelled, or if the worker is stopping and the task has got further."""
        self.end_if_cancelled()
        if self._has_progress and self.link.is_stopping():
            self.end(_STOPPING)

    def check_open(self, name: str) -> None:
        """Raise an error unless the delivery goes on."""
        self.raise_if_ended()
        if self._is_closed:
            self.end_if_cancelled()
            raise StepError(f"step {name!r} is used after its task has ended: call it in the task, and wait for it")

    def claim(self, name: str, *kinds: str) -> Entry | None:
        """Use a name, and return its entry if it has one. That must be of one of these kinds."""
        with self._lock:
            self.link.check_context()
            self.check_open(name)
            check_name(name)
            state = self._read(name)
            if name in self._names:
                raise StepError(f"the name {name!r} is used twice in this task: give each step, sleep and cursor its "
                                "own name, and in a loop add the item's ID to it")
            entry: Entry | None = None
            if name in state.texts:
                entry = state.get(name)
                if kind_of(entry) not in kinds:
                    raise DisqoError(f"{name!r} is {_KINDS[kinds[0]]} now, but its saved entry is "
                                     f"{_KINDS[kind_of(entry)]}: give it another name")
            elif len(state.texts.keys() | self._names) >= ENTRIES_MAX:
                raise StepError(f"{name!r} is one too many: a task can have {ENTRIES_MAX:,} steps, sleeps and cursors; "
                                "for a long loop, use a cursor or a batch")
            self._names.append(name)
            return entry

    def _read(self, name: str) -> State:
        if self._state is None:
            if not self.link.comes_again():
                raise StepError(f"step {name!r} needs a job that can be delivered again: do not give it RETRY 0")
            try:
                self._state = State(self._body)
            except DisqoError as e:
                raise DisqoError(f"cannot read step {name!r}: {e}") from None
        return self._state

    @contextmanager
    def running(self, name: str, *kinds: str) -> Iterator[Entry | None]:
        """Claim a name for a step, sleep or batch. After an error, it is free again, with those of its cursors."""
        with self._lock:
            self.raise_if_ended()
            if self._running is not None:
                raise StepError(f"{name!r} begins while {self._running!r} runs: steps, sleeps and batches must run "
                                "one after another, and not inside each other")
            earlier = len(self._names)
            entry = self.claim(name, *kinds)
            self._running = name
        try:
            yield entry
        except BaseException:
            with self._lock:
                del self._names[earlier:]
            raise
        finally:
            self._running = None

    def record(self, name: str, entry: Entry) -> Change:
        """Set the entry of a claimed name. The next save or NACK takes it along."""
        with self._lock:
            self.raise_if_ended()
            change = Change(name, self._read(name).put(name, entry))
            self._changes += 1
            self._has_progress |= "until" not in entry
            return change

    def save(self, change: Change) -> None:
        """Send the state, and wait for the reply. If the job has become too large, take the change back."""
        with self._sending:
            self.raise_if_ended()
            saved = Saved.YES if self._is_closed else self._send()
            if saved in (Saved.LOST, Saved.UNCONFIRMED):
                self.end(_LOST if saved is Saved.LOST else _UNCONFIRMED)
            if saved is Saved.TOO_LARGE:
                with self._lock:
                    self._read(change.name).restore(*change)
                raise StepError(f"with {change.name!r}, the job exceeds the broker's max-job-size: store large results "
                                "elsewhere and return their address, or raise that limit")

    def save_before_burial(self) -> None:
        """Try once to save what is left, because BURY takes no body. The journal is closed."""
        with self._sending:
            if self.ending is None:
                self._send()

    def _send(self) -> Saved:
        with self._lock:
            changes = self._changes
            body = self.unsaved_body(None)
        if body is None:
            return Saved.YES
        saved = self.link.save(body)
        self.saved_at = time.monotonic()
        if saved is Saved.YES:
            self._saved_changes = changes
        return saved

    def close(self) -> None:
        """Wait for a save on its way, and allow no more."""
        with self._sending:
            self._is_closed = True

    def unsaved_body(self, new: bytes | None) -> bytes | None:
        """Return the body for a NACK, or None if it needs none. new is the one that the task has set."""
        with self._lock:
            if self._state is None:
                return new
            if new is not None:
                return self._state.into(new)
            return self._state.body() if self.ending or self._changes != self._saved_changes else None
