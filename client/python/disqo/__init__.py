"""Adds jobs to the broker Disqo, and runs workers that do them.

An App makes tasks of functions: a program enqueues them with typed arguments, and a worker calls them.

One level below, a program adds jobs with Client.add. A Worker gets them, calls a function for each,
and tells the broker how it ended. Both change to another node of the cluster when one is gone.

disqo.celery makes Disqo the broker of a Celery application.

The subpackages whose names begin with an underscore are private, and change without notice.
"""

import disqo.testing as testing

from ._steps.cursor import Cursor
from ._tasks.calls import Call
from .app import App
from .client import Client
from .errors import (AddError, DisqoError, NotEnoughCopies, OutOfMemory, QueueFull, QueuePaused, TaskDead, TaskGone,
                     Unanswered, Unreachable, WaitTimeout)
from .job import Job
from .results import Outcome
from .task import Task
from .task_context import RunningTask, current_task
from .task_format import Counts, FailedTask, Message
from .task_handles import BatchHandle, Handle
from .verdicts import Bury, Fail, Postpone, Retry, StepError, Suspended
from .worker import Worker

__all__ = [
    "AddError", "App", "BatchHandle", "Bury", "Call", "Client", "Counts", "Cursor", "DisqoError", "Fail", "FailedTask",
    "Handle", "Job", "Message", "NotEnoughCopies", "OutOfMemory", "Outcome", "Postpone", "QueueFull", "QueuePaused",
    "Retry", "RunningTask", "StepError", "Suspended", "Task", "TaskDead", "TaskGone", "Unanswered", "Unreachable",
    "WaitTimeout", "Worker", "current_task", "testing",
]
