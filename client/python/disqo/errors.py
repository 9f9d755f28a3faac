"""The errors of this package."""

from typing import Any, List, Optional


class DisqoError(Exception):
    """The base of all errors of this package."""


class Unreachable(DisqoError):
    """No node could take the command, so it was not executed."""


class Unanswered(DisqoError):
    """The command was sent, but no reply came. So it may have been executed."""


class WaitTimeout(DisqoError, TimeoutError):
    """The job has not ended in time. It goes on."""


class AddError(DisqoError):
    """The broker refused a job.

    ids has the ids of a batch, with None for each refused job.
    """

    ids: List[Optional[str]] = []


class QueuePaused(AddError):
    """The queue is paused."""


class QueueFull(AddError):
    """The queue has as many jobs as maxlen or its quota allows."""


class OutOfMemory(AddError):
    """The broker has no memory left."""


class NotEnoughCopies(AddError):
    """Not enough nodes have a copy of the job."""


_BY_CODE = {
    "PAUSED": QueuePaused, "MAXLEN": QueueFull, "OOM": OutOfMemory, "NOREPL": NotEnoughCopies,
}


# redis-py raises these errors as classes of their own, and removes the code from the text.
_CODES = {"OutOfMemoryError": "OOM", "TryAgainError": "TRYAGAIN", "NoPermissionError": "NOPERM"}

_TEMPORARY = {"OOM", "TRYAGAIN", "MISCONF", "LOADING", "LEAVING"}


def code(reply: Any) -> str:
    """Return the class of an error reply, for example NOJOB. It is "" for other replies."""
    if not isinstance(reply, Exception):
        return ""
    return _CODES.get(type(reply).__name__) or str(reply).split(" ", 1)[0]


def temporary(reply: Any) -> bool:
    """Whether a reply is an error that may not happen later, or at another node."""
    if not isinstance(reply, Exception):
        return False
    return isinstance(reply, DisqoError) or code(reply) in _TEMPORARY or "max number of clients" in str(reply)


def refusal(reply: Exception, ids: List[Optional[str]]) -> AddError:
    """Return the error for a refused ADDJOB."""
    error = _BY_CODE.get(code(reply), AddError)(str(reply))
    error.ids = ids
    return error
