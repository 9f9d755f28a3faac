"""What a running task knows about itself."""

import threading
from collections.abc import Awaitable, Callable, Iterable
from contextvars import ContextVar
from dataclasses import dataclass, field
from datetime import datetime
from typing import Any, TypeVar, overload

from ._connections.durations import Duration
from ._steps.batch import BatchStep
from ._steps.cursor import Cursor
from ._steps.journal import Journal
from ._steps.link import Link
from ._steps.sleep import sleep_for, sleep_until
from ._steps.state import idempotency_key
from ._steps.step import refuse_event_loop, run_step, run_step_async
from ._tasks.calls import Call
from ._tasks.offload import in_thread
from .job import Job
from .task_format import Counts, FailedTask

T = TypeVar("T")
Calls = Iterable[Call]


@dataclass(frozen=True)
class RunningTask:
    """One delivery of a task.

    Its steps, sleeps, cursors and batches each need a name of their own. They raise StepError for a mistake, and
    Suspended to end the delivery. In a coroutine, use their _async forms.
    """

    job: Job
    headers: dict[str, str]
    counts: Counts | None
    """How the tasks of a batch have ended, if this is its final task."""
    _read_failed: Callable[[], list[FailedTask]] = field(default=list, repr=False, compare=False)
    _journal: Journal = field(default_factory=lambda: Journal(b"{}", Link()), repr=False, compare=False)

    @property
    def cancelled(self) -> threading.Event:
        """Is set when the task should stop. See Job.cancelled."""
        return self.job.cancelled

    def is_last_try(self) -> bool:
        """Return whether the task is dead if it fails now. See Job.is_last_try."""
        return self.job.is_last_try()

    def failed_tasks(self) -> list[FailedTask]:
        """Return the first 1,000 dead tasks of a batch, if this is its final task. It asks the broker for each one."""
        return self._read_failed()

    async def failed_tasks_async(self) -> list[FailedTask]:
        """Return the dead tasks without blocking the event loop."""
        return await in_thread(self._read_failed)

    def progress(self, text: str) -> None:
        """Say how far the task is, for Handle.progress and the dashboard. See Job.progress."""
        self.job.progress(text)

    def step(self, name: str, fn: Callable[[], T], returns: object = None) -> T:
        """Call a function and save its result. Later deliveries only return that. After an error, it runs again.

        returns: the type of the result. The default is the function's return annotation, also through
            functools.partial. Without either, the result may only have JSON's types.
        """
        result: T = run_step(self._journal, name, fn, returns)
        return result

    @overload
    async def step_async(self, name: str, fn: Callable[[], Awaitable[T]], returns: object = None) -> T:
        ...

    @overload
    async def step_async(self, name: str, fn: Callable[[], T], returns: object = None) -> T:
        ...

    async def step_async(self, name: str, fn: Callable[[], Any], returns: object = None) -> Any:
        """Run a step in a coroutine. The function is called on the event loop, and may return an awaitable."""
        return await run_step_async(self._journal, name, fn, returns)

    def idempotency_key(self, name: str) -> str:
        """Return a UUID for a step, which is the same in each delivery of this job."""
        self._journal.link.check_context()
        return idempotency_key(self._journal.link.job, name)

    def sleep(self, name: str, duration: Duration) -> None:
        """End the delivery, and go on after so many seconds. That uses no try, and occupies no handler."""
        refuse_event_loop(self._journal, "sleep")
        sleep_for(self._journal, name, duration)

    async def sleep_async(self, name: str, duration: Duration) -> None:
        """Sleep in a coroutine."""
        sleep_for(self._journal, name, duration)

    def sleep_until(self, name: str, time: datetime) -> None:
        """Sleep until a time, which needs a time zone."""
        refuse_event_loop(self._journal, "sleep_until")
        sleep_until(self._journal, name, time)

    async def sleep_until_async(self, name: str, time: datetime) -> None:
        """Sleep until a time in a coroutine."""
        sleep_until(self._journal, name, time)

    def cursor(self, name: str, start: T, returns: object = None) -> Cursor[T]:
        """Return a cursor that has its saved value, or else start. It does not block.

        returns: the type of its values. The default is the class of start, or JSON's types for None, a list or a dict.
        """
        return Cursor(self._journal, name, start, returns)

    def batch(self, name: str, calls: Calls | Callable[[], Calls], *, queue: str | None = None,
              priority: int | None = None, clean_up: bool = False) -> Counts:
        """Run tasks as a batch, sleep until all of them have ended, and return their counts.

        If calls is a function, it runs only when the batch is added. The options are those of App.batch, and the
        default queue is that of this task.
        """
        return BatchStep(self._journal, name, queue, priority, clean_up).run(calls)

    async def batch_async(self, name: str, calls: Calls | Callable[[], Calls | Awaitable[Calls]], *,
                          queue: str | None = None, priority: int | None = None,
                          clean_up: bool = False) -> Counts:
        """Run a batch in a coroutine. A function is called on the event loop, and may return an awaitable."""
        return await BatchStep(self._journal, name, queue, priority, clean_up).run_async(calls)


running: ContextVar[RunningTask | None] = ContextVar("disqo_running_task", default=None)


def current_task() -> RunningTask:
    """Return the task that is running.

    If the function was called directly, it gets a stand-in that is never cancelled and drops its progress.
    Its steps just run, and its sleeps return at once, unless a task is running in this process.
    """
    return running.get() or RunningTask(Job(id="", queue="", body=b"", tries=0, token=0), {}, None)
