"""What a running task knows about itself."""

import threading
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Callable, Dict, List, Optional

from ._tasks.offload import in_thread
from .job import Job
from .task_format import Counts, FailedTask


@dataclass(frozen=True)
class RunningTask:
    """One delivery of a task."""

    job: Job
    headers: Dict[str, str]
    counts: Optional[Counts]
    """How the tasks of a batch have ended, if this is its final task."""
    _read_failed: Callable[[], List[FailedTask]] = field(default=list, repr=False, compare=False)

    @property
    def cancelled(self) -> threading.Event:
        """Is set when the task should stop. See Job.cancelled."""
        return self.job.cancelled

    def is_last_try(self) -> bool:
        """Return whether the task is dead if it fails now. See Job.is_last_try."""
        return self.job.is_last_try()

    def failed_tasks(self) -> List[FailedTask]:
        """Return the first 1,000 dead tasks of a batch, if this is its final task. It asks the broker for each one."""
        return self._read_failed()

    async def failed_tasks_async(self) -> List[FailedTask]:
        """Return the dead tasks without blocking the event loop."""
        return await in_thread(self._read_failed)

    def progress(self, text: str) -> None:
        """Say how far the task is, for Handle.progress and the dashboard. See Job.progress."""
        self.job.progress(text)


running: "ContextVar[Optional[RunningTask]]" = ContextVar("disqo_running_task", default=None)


def current_task() -> RunningTask:
    """Return the task that is running.

    If the function was called directly, it gets a stand-in that is never cancelled and drops its progress.
    """
    return running.get() or RunningTask(Job(id="", queue="", body=b"", tries=0, token=0), {}, None)
