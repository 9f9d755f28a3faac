"""What a program can do with a task or a batch that it has enqueued."""

from collections.abc import Generator
from typing import Any, Generic, TypeVar

from ._connections.durations import Duration, seconds_of
from ._connections.node import ANSWER_TIME
from ._tasks.codec import Mismatch
from ._tasks.function import Function
from ._tasks.offload import in_thread
from ._tasks.store import Store, TaskState, repaired_id
from ._worker.handlers import Receipt
from .errors import DisqoError, InvalidValue, TaskDead, TaskGone
from .results import Outcome
from .task_format import COUNTS, Counts, from_json

R = TypeVar("R", covariant=True)


def _result_in(outcome: Outcome, job: str, name: str) -> bytes | None:
    """Return the result of a job that is done."""
    if outcome.status == "dead":
        raise TaskDead(f"{name} ({job}) is dead: {outcome.reason}")
    if outcome.status != "done":
        raise TaskGone(f"{name} ({job}) is gone: it was cancelled or replaced, has expired, or is no longer kept")
    return outcome.result


class Handle(Generic[R], Receipt):
    """An enqueued task. Store its id, and Task.handle returns it in any process. Awaiting it gives its result."""

    def __init__(self, store: Store, function: Function, id: str, unkept_in: str | None = None) -> None:
        self.id = repaired_id(id)
        self._store = store
        self._function = function
        self._unkept_in = unkept_in  # the queue, if the job is known to have no KEEP of its own

    def __repr__(self) -> str:
        return f"<disqo.Handle {self._function.name} {self.id}>"

    def result(self, timeout: Duration | None = None) -> R:
        """Wait until the task has ended, and return what it has returned.

        The error is TaskDead or TaskGone if it has not succeeded, and WaitTimeout after the timeout.
        """
        self._check_kept()
        return self._read(self._store.wait(self.id, seconds_of(timeout)))

    def __await__(self) -> Generator[Any, None, R]:
        """Wait as result does. asyncio.wait_for gives it a timeout, which does not cancel the task."""
        return self._result_async().__await__()

    async def _result_async(self) -> R:
        if self._unkept_in is not None:
            await in_thread(self._check_kept)
        return self._read(await self._store.wait_async(self.id))

    def _check_kept(self) -> None:
        if self._unkept_in is not None and not self._store.keep_of(self._unkept_in):
            raise InvalidValue(f"cannot wait for {self._function.name}, because the broker forgets it when it ends: "
                               "add keep=3600 to @app.task or to using()")

    def _read(self, outcome: Outcome) -> R:
        value: R = self._function.read_result(_result_in(outcome, self.id, self._function.name))
        return value

    def state(self) -> TaskState:
        """Return the task's state without waiting for its end. Unless it is kept, a task that has ended is "gone"."""
        return self._store.state(self.id)

    async def state_async(self) -> TaskState:
        """Return the state without blocking the event loop."""
        return await in_thread(self.state)

    def progress(self) -> str | None:
        """Return what the running task has last reported, or None."""
        return self._store.progress(self.id)

    def cancel(self) -> bool:
        """Delete the task unless it has finished, and return whether it was deleted. See Client.cancel."""
        return self._store.cancel(self.id)


class BatchHandle(Receipt):
    """An enqueued batch. Store its id, and App.batch_handle returns it in any process. Awaiting it gives its counts."""

    def __init__(self, store: Store, id: str) -> None:
        self.id = repaired_id(id)
        self._store = store

    def __repr__(self) -> str:
        return f"<disqo.BatchHandle {self.id}>"

    def result(self, timeout: Duration | None = None) -> Counts:
        """Wait until all tasks have ended and the final task is enqueued. The errors are those of Handle.result."""
        return self._read(self._store.wait(self.id, seconds_of(timeout)))

    def __await__(self) -> Generator[Any, None, Counts]:
        """Wait as result does. See Handle."""
        outcome = yield from self._store.wait_async(self.id).__await__()
        return self._read(outcome)

    def _read(self, outcome: Outcome) -> Counts:
        result = _result_in(outcome, self.id, "the batch")
        try:
            counts: Counts = COUNTS.decode(from_json(result or b""))
        except (Mismatch, ValueError):
            raise DisqoError(f"job {self.id} is done, but its result is not the counts of a batch") from None
        return counts

    def state(self) -> TaskState:
        """Return the state as Handle.state does. A batch is "running" from its first delivery to its end."""
        return self._store.state(self.id)

    async def state_async(self) -> TaskState:
        """Return the state without blocking the event loop."""
        return await in_thread(self.state)

    def progress(self) -> Counts:
        """Return the counts so far. The error is TaskGone if the batch was cancelled or is no longer kept."""
        return self._store.batch_counts(self.id) or self.result(ANSWER_TIME)

    def cancel(self) -> bool:
        """Cancel the batch and its unfinished tasks, and return whether it was unfinished. No final task runs."""
        return self._store.cancel_batch(self.id)
