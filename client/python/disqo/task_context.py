"""What a running task knows about itself."""

import threading
from contextvars import ContextVar
from dataclasses import dataclass
from typing import Dict, Optional

from .job import Job
from .task_format import Counts


@dataclass(frozen=True)
class RunningTask:
    """One delivery of a task."""

    job: Job
    headers: Dict[str, str]
    counts: Optional[Counts]
    """How the tasks of a batch have ended, if this is its final task."""

    @property
    def cancelled(self) -> threading.Event:
        """Is set when the task should stop. See Job.cancelled."""
        return self.job.cancelled

    def is_last_try(self) -> bool:
        """Return whether the task is dead if it fails now. See Job.is_last_try."""
        return self.job.is_last_try()

    def progress(self, text: str) -> None:
        """Say how far the task is, for Handle.progress and the dashboard. See Job.progress."""
        self.job.progress(text)


running: "ContextVar[Optional[RunningTask]]" = ContextVar("disqo_running_task", default=None)


def current_task() -> RunningTask:
    """Return the task that is running.

    If the function was called directly, it gets a stand-in that is never cancelled and drops its progress.
    """
    return running.get() or RunningTask(Job(id="", queue="", body=b"", tries=0, token=0), {}, None)
