"""The errors of this package, and what to do about each error of the broker."""

from enum import Enum, auto
from typing import Any, List, Optional

import redis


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


class UnconfirmedAdd(AddError, Unanswered):
    """The broker cannot say whether it has added the job, for example because the leader has failed."""


class UnconfirmedCopies(NotEnoughCopies, Unanswered):
    """Not enough nodes have confirmed their copy. The job may have been added."""


class Action(Enum):
    """What to do about an error, as in the table of the client contract."""

    GIVE_UP = auto()
    REPEAT_HERE = auto()
    REPEAT_WITH_KEY = auto()
    OTHER_NODE = auto()
    OTHER_NODE_IF_ACCEPTED = auto()  # the node is full: a producer of new work gives up


_BY_CODE = {
    "PAUSED": QueuePaused, "MAXLEN": QueueFull, "OOM": OutOfMemory, "NOREPL": UnconfirmedCopies,
}


# redis-py raises these errors as classes of their own, and removes the code from the text.
_CODES = {
    "OutOfMemoryError": "OOM", "TryAgainError": "TRYAGAIN", "NoPermissionError": "NOPERM",
    "BusyLoadingError": "LOADING",
}

# By code, or by the start of the text after ERR, which redis-py removes.
_ACTIONS = {
    "max number of clients": Action.OTHER_NODE,
    "LOADING": Action.OTHER_NODE,
    "LEAVING": Action.OTHER_NODE,
    "the leader has failed": Action.REPEAT_WITH_KEY,
    "NOREPL": Action.REPEAT_WITH_KEY,
    "INCOMPLETE": Action.REPEAT_WITH_KEY,
    "TRYAGAIN": Action.REPEAT_HERE,
    "UNBLOCKED": Action.REPEAT_HERE,
    "OOM": Action.OTHER_NODE_IF_ACCEPTED,
    "MISCONF": Action.OTHER_NODE_IF_ACCEPTED,
}


def code(reply: Any) -> str:
    """Return the class of an error reply, for example NOJOB. It is "" for other replies."""
    if not isinstance(reply, Exception):
        return ""
    return _CODES.get(type(reply).__name__) or str(reply).split(" ", 1)[0]


def action(reply: Any) -> Optional[Action]:
    """Return what to do about a reply, or None if it is no error."""
    if not isinstance(reply, Exception):
        return None
    if isinstance(reply, DisqoError):
        return Action.REPEAT_WITH_KEY if isinstance(reply, Unanswered) else Action.OTHER_NODE
    by_text = (what for start, what in _ACTIONS.items() if str(reply).startswith(start))
    return _ACTIONS.get(code(reply)) or next(by_text, Action.GIVE_UP)


def temporary(reply: Any) -> bool:
    """Whether a reply is an error that may not happen later, or at another node."""
    return action(reply) not in (None, Action.GIVE_UP)


def broke(error: DisqoError) -> bool:
    """Whether a connection has failed, as opposed to a node that is silent or turns its clients away."""
    cause = error.__cause__
    return isinstance(cause, (redis.ConnectionError, ConnectionError)) and not temporary(cause)


def refusal(reply: Exception, ids: List[Optional[str]]) -> AddError:
    """Return the error for a refused ADDJOB."""
    other = UnconfirmedAdd if action(reply) is Action.REPEAT_WITH_KEY else AddError
    error = _BY_CODE.get(code(reply), other)(str(reply))
    error.ids = ids
    return error
