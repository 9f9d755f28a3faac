"""How the log speaks of jobs and tasks."""

import collections
import logging
import re
from collections.abc import Iterable

log = logging.getLogger("disqo")

_NAMES_MAX = 20  # in one line
# Besides the controls: separators of lines, overrides of the direction, and surrogates, which have no UTF-8.
_CONTROLS = re.compile(r"[\x00-\x1f\x7f-\x9f\u2028-\u202e\u2066-\u2069\ud800-\udfff]")


class TaskDelivery(str):
    """The id:token of a task's job. It carries the task's name to all places that log something about the job."""

    task: str


def printable(name: object) -> str:
    """Return a name with its control characters escaped, so that it cannot forge a line or command a terminal."""
    return _CONTROLS.sub(lambda match: match[0].encode("unicode_escape").decode(), str(name))


def task_prefix(delivery: str) -> str:
    """Return how a line about a job begins: with its task, if it has one."""
    return f"task {printable(delivery.task)}: " if isinstance(delivery, TaskDelivery) else ""


def with_task(delivery: str, task: str | None) -> str:
    """Return an id:token for which task_prefix knows the task."""
    if task is None:
        return delivery
    named = TaskDelivery(delivery)
    named.task = task
    return named


def listing(names: Iterable[str]) -> str:
    """Return names for one line, such as "mail (3), fetch"."""
    counts = collections.Counter(names)
    parts = [printable(name) + (f" ({n})" if n > 1 else "") for name, n in counts.most_common(_NAMES_MAX)]
    return ", ".join(parts) + (", ..." if len(counts) > _NAMES_MAX else "")


def keep_enabled() -> None:
    """Undo what dictConfig and fileConfig do by default to all loggers that exist. Levels and handlers still apply."""
    log.disabled = False
