"""What a program can do with a task or a batch that it has enqueued."""

from typing import Generic, Optional, TypeVar

from ._connections.durations import Duration, seconds_of
from ._connections.node import ANSWER_TIME
from ._tasks.function import Function
from ._tasks.store import Store
from ._tasks.values import Mismatch
from .errors import DisqoError, InvalidValue, TaskDead, TaskGone
from .task_format import COUNTS, Counts, from_json

R = TypeVar("R", covariant=True)


def _wait(store: Store, job: str, name: str, timeout: Optional[Duration]) -> Optional[bytes]:
    """Return the result of a job that is done."""
    outcome = store.wait(job, seconds_of(timeout))
    if outcome.status == "dead":
        raise TaskDead(f"{name} ({job}) is dead: {outcome.reason}")
    if outcome.status != "done":
        raise TaskGone(f"{name} ({job}) is gone: it was cancelled or replaced, has expired, or is no longer kept")
    return outcome.result


class Handle(Generic[R]):
    """An enqueued task. Store its id, and Task.handle returns it in any process."""

    def __init__(self, store: Store, function: Function, id: str, unkept_in: Optional[str] = None) -> None:
        self.id = id
        self._store = store
        self._function = function
        self._unkept_in = unkept_in  # the queue, if the job is known to have no KEEP of its own

    def __repr__(self) -> str:
        return f"<disqo.Handle {self._function.name} {self.id}>"

    def result(self, timeout: Optional[Duration] = None) -> R:
        """Wait until the task has ended, and return what it has returned.

        The error is TaskDead or TaskGone if it has not succeeded, and WaitTimeout after the timeout.
        """
        name = self._function.name
        if self._unkept_in is not None and not self._store.keeps(self._unkept_in):
            raise InvalidValue(f"cannot wait for {name}, because the broker forgets it when it ends: "
                               "add keep=3600 to @app.task or to using()")
        value: R = self._function.read_result(_wait(self._store, self.id, name, timeout))
        return value

    def progress(self) -> Optional[str]:
        """Return what the running task has last reported, or None."""
        return self._store.progress(self.id)

    def cancel(self) -> bool:
        """Delete the task unless it has finished, and return whether it was deleted. See Client.cancel."""
        return self._store.cancel(self.id)


class BatchHandle:
    """An enqueued batch. Store its id, and App.batch_handle returns it in any process."""

    def __init__(self, store: Store, id: str) -> None:
        self.id = id
        self._store = store

    def __repr__(self) -> str:
        return f"<disqo.BatchHandle {self.id}>"

    def result(self, timeout: Optional[Duration] = None) -> Counts:
        """Wait until all tasks have ended and the final task is enqueued. The errors are those of Handle.result."""
        result = _wait(self._store, self.id, "the batch", timeout)
        try:
            counts: Counts = COUNTS.decode(from_json(result or b""))
        except (Mismatch, ValueError):
            raise DisqoError(f"job {self.id} is done, but its result is not the counts of a batch") from None
        return counts

    def progress(self) -> Counts:
        """Return the counts so far. The error is TaskGone if the batch was cancelled or is no longer kept."""
        return self._store.batch_counts(self.id) or self.result(ANSWER_TIME)

    def cancel(self) -> bool:
        """Cancel the batch and its unfinished tasks, and return whether it was unfinished. No final task runs."""
        return self._store.cancel_batch(self.id)
