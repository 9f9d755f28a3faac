"""The errors of this package, and what to do about each error of the broker."""

from collections.abc import Iterator
from contextlib import contextmanager
from enum import Enum, auto
from typing import Any

import redis


class DisqoError(Exception):
    """The base of all errors of this package."""


class Unreachable(DisqoError):
    """No node could take the command, so it was not executed."""


class Unanswered(DisqoError):
    """The command was sent, but no reply came. So it may have been executed."""


NODE_FAILURES = (Unreachable, Unanswered)
"""The errors after which another node may do better."""


class InvalidValue(DisqoError, ValueError):
    """An argument has a value that cannot be used."""


class InvalidType(DisqoError, TypeError):
    """An argument has the wrong type."""


class WaitTimeout(DisqoError, TimeoutError):
    """The job has not ended in time. It goes on."""


class TaskDead(DisqoError):
    """The task has failed for good. The message has the reason."""


class TaskGone(DisqoError):
    """The task was cancelled or replaced, has expired, or is no longer kept. It may or may not have run."""


class UnreadableTask(DisqoError):
    """This process does not know the task, or cannot read its body. Another version of the program may."""


class AddError(DisqoError):
    """The broker refused a job.

    ids has the ids of a batch, with None for each refused job.
    """

    ids: list[str | None] = []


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


class _Foreign(DisqoError):
    """The base of the classes that own() makes."""

    def __reduce__(self) -> tuple[Any, ...]:
        """pickle cannot find such a class by its name, and Celery pickles the error of a task."""
        return own, (type(self).__bases__[1](*self.args),)


_own_classes: dict[type, type[DisqoError]] = {}


def own(error: Exception) -> DisqoError:
    """Return an equal error that is a DisqoError too. Programs catch the classes of redis-py, so it keeps its own."""
    if isinstance(error, DisqoError):
        return error
    foreign = type(error)
    if foreign not in _own_classes:
        _own_classes[foreign] = type(foreign.__name__, (_Foreign, foreign), {"__module__": __name__})
    copy = _own_classes[foreign](*error.args)
    vars(copy).update(vars(error))
    return copy


@contextmanager
def own_errors() -> Iterator[None]:
    """Let the errors of redis-py, and those of Python for wrong arguments, be DisqoError too."""
    try:
        yield
    except DisqoError:
        raise
    except (redis.RedisError, TypeError, ValueError, OverflowError) as e:
        if not isinstance(e, redis.RedisError) and type(e).__module__ != "builtins":
            raise  # the program's own, for example from an iterator
        raise own(e) from e


class Action(Enum):
    """What to do about an error, as in the table of the client contract."""

    GIVE_UP = auto()
    REPEAT_HERE = auto()
    REPEAT_WITH_KEY = auto()
    OTHER_NODE = auto()
    PASS_FULL_NODE = auto()  # try another node, but do not avoid this one: workers must drain it


_BY_CODE = {
    "PAUSED": QueuePaused, "MAXLEN": QueueFull, "OOM": OutOfMemory, "NOREPL": NotEnoughCopies,
}


# redis-py raises these errors as classes of their own, and removes the code from the text.
_CODES = {"OutOfMemoryError": "OOM", "TryAgainError": "TRYAGAIN", "NoPermissionError": "NOPERM"}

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
    "OOM": Action.PASS_FULL_NODE,
    "MISCONF": Action.PASS_FULL_NODE,
}


def code(reply: Any) -> str:
    """Return the class of an error reply, for example NOJOB. It is "" for other replies."""
    if not isinstance(reply, Exception):
        return ""
    return _CODES.get(type(reply).__name__) or str(reply).split(" ", 1)[0]


def action(reply: Any) -> Action | None:
    """Return what to do about a reply, or None if it is no error."""
    if not isinstance(reply, Exception):
        return None
    if isinstance(reply, NODE_FAILURES):
        return Action.REPEAT_WITH_KEY if isinstance(reply, Unanswered) else Action.OTHER_NODE
    if code(reply) == "NOREPL" and "out of memory" in str(reply):
        return Action.PASS_FULL_NODE
    by_text = (what for start, what in _ACTIONS.items() if str(reply).startswith(start))
    return _ACTIONS.get(code(reply)) or next(by_text, Action.GIVE_UP)


def temporary(reply: Any) -> bool:
    """Whether a reply is an error that may not happen later, or at another node."""
    return action(reply) not in (None, Action.GIVE_UP)


def announces_stop(reply: Any) -> bool:
    """Whether a node closes the connection after this reply. After any other LEAVING, it keeps it."""
    return code(reply) == "LEAVING" and "This node is stopping" in str(reply)


def broke(error: DisqoError) -> bool:
    """Whether a connection has ended, as opposed to a node that is silent or turns its clients away."""
    cause = error.__cause__
    failed = isinstance(cause, (redis.ConnectionError, ConnectionError)) and not temporary(cause)
    return failed or announces_stop(cause)


def refusal(reply: Exception, ids: list[str | None]) -> AddError:
    """Return the error for a refused ADDJOB."""
    if action(reply) is Action.REPEAT_WITH_KEY:
        error: AddError = (UnconfirmedCopies if code(reply) == "NOREPL" else UnconfirmedAdd)(str(reply))
    else:
        error = _BY_CODE.get(code(reply), AddError)(str(reply))
    error.ids = ids
    return error
