"""Adds jobs to the broker Disqo, and runs workers that do them.

A program adds jobs with Client.add. A Worker gets them, calls a function for each, and tells the
broker how it ended. Both change to another node of the cluster when one is gone.

disqo.celery makes Disqo the broker of a Celery application.
"""

from .client import Client
from .errors import (AddError, DisqoError, NotEnoughCopies, OutOfMemory, QueueFull, QueuePaused,
                     Unanswered, Unreachable, WaitTimeout)
from .results import Outcome
from .worker import Bury, Fail, Job, Postpone, Worker

__all__ = [
    "AddError", "Bury", "Client", "DisqoError", "Fail", "Job", "NotEnoughCopies", "OutOfMemory", "Outcome",
    "Postpone", "QueueFull", "QueuePaused", "Unanswered", "Unreachable", "WaitTimeout", "Worker",
]
