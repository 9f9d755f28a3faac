"""A step that adds a batch, and looks at it at each delivery until it has ended."""

import math
from collections.abc import Iterable
from dataclasses import dataclass
from functools import partial
from typing import Any

from .._tasks.calls import Call, checked_calls
from .._tasks.codec import Mismatch
from .._tasks.offload import in_thread
from .._worker.handlers import is_unfinished
from ..errors import DisqoError, OutOfMemory, QueueFull, QueuePaused, TaskDead, temporary
from ..results import Outcome
from ..task_format import COUNTS, Counts, from_json
from .journal import Ending, Journal
from .link import BatchOrder
from .sleep import in_milliseconds
from .state import Entry, idempotency_key
from .step import refuse_awaitable, refuse_event_loop
from .values import Values

_KEY_TIME = 3600  # seconds in which a delivery that was not saved finds the same batch
_REFUSED_PAUSE = 5  # seconds
_PAUSE_MAX = 30
_PAUSE_PART = 4  # of the time that the task has waited


@dataclass(frozen=True)
class BatchStep:
    """One call of RunningTask.batch. Its calls are an iterable, or a function that returns one."""

    journal: Journal
    name: str
    queue: str | None
    priority: int | None
    clean_up: bool

    def run(self, calls: Any) -> Counts:
        """Return the counts of the batch, or end the delivery."""
        refuse_event_loop(self.journal, "batch")
        with self.journal.running(self.name, "batch", "value") as entry:
            if entry:
                return self._saved(entry) if "value" in entry else self._look(entry)
            given = self._given(calls)
            refuse_awaitable(given, self.name, "batch")
            return self._add(given)

    async def run_async(self, calls: Any) -> Counts:
        """Run the step as run does. Another thread iterates over the calls."""
        with self.journal.running(self.name, "batch", "value") as entry:
            if entry:
                return self._saved(entry) if "value" in entry else await in_thread(partial(self._look, entry))
            given = self._given(calls)
            if is_unfinished(given):
                given = await given
            return await in_thread(partial(self._add, given))

    def _saved(self, entry: Entry) -> Counts:
        counts: Counts = Values(self.name, COUNTS).decode(entry["value"])
        return counts

    def _given(self, calls: Any) -> Any:
        self.journal.end_if_unwanted()
        return calls() if callable(calls) else calls

    def _add(self, calls: Iterable[Call]) -> Counts:
        link = self.journal.link
        tasks = checked_calls(calls)
        self.journal.check_open(self.name)
        self.journal.end_if_cancelled()  # the function may have returned only some of the calls
        if not tasks:
            return self._finish({}, Counts(0, 0, 0, 0))
        options = {"unique": idempotency_key(link.job, self.name), "unique_for": _KEY_TIME, "followup": True}
        try:
            batch, yields = link.add_batch(BatchOrder(tasks, self.queue, options, self.priority, self.clean_up))
        except DisqoError as e:
            if not isinstance(e, (QueuePaused, QueueFull, OutOfMemory)) and not temporary(e):
                raise
            self.journal.end(Ending(f"the batch of step {self.name!r} cannot be added now: {e}", _REFUSED_PAUSE))
        entry = {"batch": batch, "total": len(tasks), "since": in_milliseconds(link.now()), "yield": yields}
        self.journal.record(self.name, entry)
        self.journal.end(self._waiting(entry))

    def _look(self, entry: Entry) -> Counts:
        self.journal.end_if_cancelled()
        outcome = self.journal.link.batch_outcome(entry["batch"])
        if outcome is None:
            self.journal.end(self._waiting(entry))
        if outcome.status == "dead":
            raise TaskDead(f"the batch of step {self.name!r} ({entry['batch']}) is dead: "
                           f"{outcome.reason or 'no reason was given'}; "
                           "retry the batch first, and then this task")
        return self._finish(entry, _counts_in(outcome, entry["total"]))

    def _waiting(self, entry: Entry) -> Ending:
        waited = self.journal.link.now() - entry["since"]
        seconds = math.ceil(min(max(1, waited / _PAUSE_PART), _PAUSE_MAX))
        return Ending(f"the task waits for the batch of step {self.name!r}", seconds, entry.get("yield") is True,
                      entry["batch"])

    def _finish(self, entry: Entry, counts: Counts) -> Counts:
        self.journal.save(self.journal.record(self.name, {**entry, "value": COUNTS.encode(counts)}))
        return counts


def _counts_in(outcome: Outcome, total: int) -> Counts:
    """A batch has no counts if it is gone, or if somebody else than its worker has acknowledged it."""
    try:
        counts: Counts = COUNTS.decode(from_json(outcome.result or b""))
    except (Mismatch, ValueError):
        return Counts(total, 0, 0, total)
    return counts
