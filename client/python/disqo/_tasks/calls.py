"""The tasks of a batch, before they are encoded."""

import itertools
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from ..errors import InvalidType, InvalidValue
from .batch_state import TASKS_MAX
from .options import KEY_OPTIONS, Options, check_together


@dataclass(frozen=True, repr=False)
class Call:
    """A task with its arguments and options, for App.batch and RunningTask.batch. Task.call makes it."""

    _name: str
    _queue: str
    _options: Options
    _has_result: bool
    _values: dict[str, Any]
    _args: dict[str, Any]

    def __repr__(self) -> str:
        return f"<disqo.Call {self._name}>"


def checked_calls(calls: Iterable[Call]) -> list[Call]:
    """Return the tasks of a batch, or raise an error if a batch cannot have them."""
    tasks = list(itertools.islice(calls, TASKS_MAX + 1))
    if len(tasks) > TASKS_MAX:
        raise InvalidValue(f"a batch has at most {TASKS_MAX:,} tasks: let each task handle several items")
    for call in tasks:
        check_call(call)
    return tasks


def check_call(call: object) -> None:
    """Raise an error unless a batch can have this task."""
    if not isinstance(call, Call):
        raise InvalidType(f"a batch takes what task.call(...) returns, not {type(call).__name__}")
    if any(call._options.get(name) for name in KEY_OPTIONS):
        raise InvalidValue(f"{call._name} cannot have a key in a batch: give unique to the batch itself")
    check_together(call._name, call._options)
