"""Tests tasks without a broker:

    with disqo.testing.capture(app) as tasks:
        checkout()
        assert tasks.enqueued(send_receipt) == [{"order": 7}]
        tasks.run()

Tasks go through the real encoding and middleware. Delays, keys, states, results, batches and steps are imitated.
Retries, time limits, priorities, groups, TTLs, queue settings, rights, size limits and the runs of schedules are not.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from ._connections.durations import Duration
from ._tasks.memory_store import MemoryStore
from ._tasks.options import check_duration
from .app import App
from .errors import InvalidType
from .task import Task
from .task_format import read_body
from .task_handles import Handle

__all__ = ["Capture", "CapturedJob", "capture"]


@dataclass(frozen=True)
class CapturedJob:
    """One job of a task. The options are as they were given, and the arguments as a worker reads them."""

    args: dict[str, Any]
    queue: str
    delay: int
    """In seconds, also if the task was given a time with at."""
    unique: str | None
    group: str | None
    priority: int | None
    headers: dict[str, str]


class Capture:
    """The tasks that an app has enqueued inside capture()."""

    def __init__(self, store: MemoryStore) -> None:
        self._store = store

    def enqueued(self, task: Task[Any, Any]) -> list[dict[str, Any]]:
        """Return the arguments of each job of a task, the oldest first, as a worker reads them.

        Jobs that have run are included, and so are those of enqueue_in. Those that were cancelled or replaced are not.
        """
        return [job.args for job in self.jobs(task)]

    def jobs(self, task: Task[Any, Any]) -> list[CapturedJob]:
        """Return the same jobs as enqueued, with their options."""
        if not isinstance(task, Task):
            raise InvalidType(f"capture lists only the tasks of app.task and app.declare, not {task!r}")
        self._store.drop_rolled_back()
        entries = list(self._store.entries.values())
        read = ((entry, read_body(entry.body)) for entry in entries if self._store.state(entry.id) != "gone")
        return [CapturedJob(task._function.read_args(body.args), entry.queue, entry.options["delay"],
                            entry.options.get("unique") or None, entry.options.get("group") or None,
                            entry.options.get("priority"), body.headers)
                for entry, body in read if body.task == task._function.name]

    def run(self, within: Duration | None = None) -> None:
        """Run all tasks in the order in which they are due, without waiting, and also the tasks that they enqueue.

        If a task raises an error, it is dead, and run raises that error. Call run again to go on.
        After 25,000 tasks, the error is a DisqoError, so that an endless chain fails the test.

        within: let only this much time pass. Tasks that are due later, or sleep longer, wait for another call.
        """
        if within is None:
            self._store.run()
        else:
            self._store.run_for(check_duration("within", within))

    def retry(self, task: Handle[Any] | str) -> bool:
        """Queue a dead task again by its handle or id, as the dashboard does, and return whether it was dead."""
        return self._store.retry(task if isinstance(task, str) else task.id)


@contextmanager
def capture(app: App) -> Iterator[Capture]:
    """Keep an app's tasks in memory instead of sending them. That applies to all threads."""
    registry = app._registry
    previous = registry.store
    store = registry.store = MemoryStore(registry)
    try:
        yield Capture(store)
    finally:
        registry.store = previous
