"""What the steps of a delivery need from their surroundings: a worker, disqo.testing, or a direct call."""

import time
import uuid
from collections.abc import Sequence
from enum import Enum, auto
from typing import NamedTuple

from .._tasks.calls import Call
from .._tasks.options import Options
from ..results import Outcome
from ..verdicts import StepError


class Saved(Enum):
    """What has become of a save."""

    YES = auto()
    NO_MEMORY = auto()
    TOO_LARGE = auto()
    LOST = auto()  # the job was cancelled, or another worker has it
    UNCONFIRMED = auto()


class BatchOrder(NamedTuple):
    """The batch of a step."""

    calls: Sequence[Call]
    queue: str | None  # None for that of the task, which takes the place of a final task
    options: Options  # of its job
    priority: int | None
    clean_up: bool


under_way: set["Link"] = set()
"""The links of the tasks that are running in this process."""


class Link:
    """The surroundings of a function that is called directly. Subclasses have a job."""

    can_sleep = False
    tolerated_loop: object = None
    """An event loop that the blocking calls may block, because the test that it runs has called them."""

    def __init__(self, job: str | None = None) -> None:
        self.job = job or str(uuid.uuid4())

    def check_context(self) -> None:
        """Raise StepError if the caller may be a thread of a task. Its steps would silently not be saved."""
        if under_way:
            raise StepError("steps belong to a task, and this thread runs none: call current_task() in the task's own "
                            "thread, and pass the result on")

    def comes_again(self) -> bool:
        """Return whether the job can be delivered once more."""
        return True

    def now(self) -> float:
        """Return the Unix time by which sleeps end."""
        return time.time()

    def is_cancelled(self) -> bool:
        """Return whether the job is cancelled. That does not count as having seen it."""
        return False

    def is_interrupted(self, awaited: bool) -> bool:
        """Return whether a handler that returns now, or a coroutine if awaited, counts as interrupted."""
        return False

    def is_stopping(self) -> bool:
        """Return whether the worker has been told to stop."""
        return False

    def save(self, body: bytes) -> Saved:
        """Replace the job's body."""
        return Saved.YES

    def add_batch(self, order: BatchOrder) -> tuple[str, bool]:
        """Add a batch. Return its id, and whether the task yields its place while it waits."""
        raise StepError("a batch step needs a worker: in a test, enqueue the task inside disqo.testing.capture(app)")

    def batch_outcome(self, batch: str) -> Outcome | None:
        """Return how a batch has ended, or None if it goes on or nobody can tell now."""
        return None
