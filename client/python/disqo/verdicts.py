"""The exceptions with which a handler decides what becomes of its job."""

import math

from ._connections.durations import Duration, seconds_of
from .errors import DisqoError, InvalidValue, own_errors


class Postpone(Exception):
    """Raise it in a handler to get the job again later. That is no failure.

    With group=True, no job of the same group is delivered meanwhile, as after HTTP 429. The queue must have FAIR,
    ORDERED or a limit for groups; otherwise only the job waits, and the worker logs an error.

    With yield_place=True, the job goes behind those that wait, and does not block its ORDERED group meanwhile.
    """

    @own_errors()
    def __init__(self, seconds: Duration, *, group: bool = False, yield_place: bool = False) -> None:
        seconds = seconds_of(seconds)
        super().__init__(f"postponed for {seconds} s")
        if not math.isfinite(seconds):
            raise InvalidValue(f"a job cannot be postponed for {seconds} s")
        self.seconds = seconds
        self.group = group
        self.yield_place = yield_place


class Retry(Exception):
    """Raise it in a handler to fail, and get the job again after this delay instead of its backoff. That uses up a try.

    With "raise Retry(60) from error", the error is the job's reason.
    """

    @own_errors()
    def __init__(self, seconds: Duration) -> None:
        seconds = seconds_of(seconds)
        super().__init__(f"retry after {seconds} s")
        if not math.isfinite(seconds):
            raise InvalidValue(f"a job cannot be retried after {seconds} s")
        self.seconds = seconds


class Bury(Exception):
    """Raise it in a handler to make the job dead: it is kept, but does not come again by itself."""


class Fail(Exception):
    """Raise it in a handler to end the job as failed. Unlike a dead job, it frees its quota and cannot be kicked."""


class StepError(Bury, DisqoError):
    """A task has used its steps in a way that no retry can mend. Unless it catches this, it is dead at once."""


class Suspended(BaseException):
    """Ends the delivery of a task that goes on later, for example after a sleep. That is no failure.

    Let it pass. If the task catches it, no further step runs, and the delivery still ends.
    """
