"""The options of a task's job. They are a dict with the names of Client.add, and "at" in Unix seconds."""

import math
import time
from datetime import datetime
from typing import Any

from .._connections.durations import seconds_of
from ..client import SECONDS_MAX
from ..errors import InvalidType, InvalidValue

Options = dict[str, Any]

_GROUP_MAX = 512  # bytes
KEY_OPTIONS = ("unique", "unique_for", "replace", "max_delay")


def changed(options: Options, **changes: Any) -> Options:
    """Return options with checked changes. None changes nothing. delay and at replace each other."""
    given = {name: _CHECKS[name](name, value) for name, value in changes.items() if value is not None}
    if "delay" in given and "at" in given:
        raise InvalidValue("delay and at both say when the task runs: choose one of them")
    replaced = ("delay", "at") if "delay" in given or "at" in given else ()
    return {**{name: value for name, value in options.items() if name not in replaced}, **given}


def for_now(options: Options) -> Options:
    """Return the options for Client.add, in which a delay takes the place of "at"."""
    if "at" not in options:
        return options
    others = {name: value for name, value in options.items() if name != "at"}
    return {**others, "delay": max(0, options["at"] - time.time())}


def check_together(task: str, options: Options) -> None:
    """Refuse the options that the broker would refuse only later, in a batch or an outbox."""
    if "ttl" in options and for_now(options).get("delay", 0) >= options["ttl"]:
        raise InvalidValue(f"the ttl of {task} must be longer than its delay")
    if "backoff" in options and not 0 < options["backoff"][0] <= options["backoff"][1]:
        raise InvalidValue(f"the first pause in the backoff of {task} must be above 0, and at most the longest one")
    if len(options.get("group", "").encode(errors="replace")) > _GROUP_MAX:
        raise InvalidValue(f"the group of {task} has more than {_GROUP_MAX} bytes")


def check_duration(name: str, value: Any) -> float:
    """Return a duration in seconds."""
    seconds = seconds_of(value)
    if isinstance(seconds, bool) or not isinstance(seconds, (int, float)):
        raise InvalidType(f"{name} is a number of seconds or a timedelta, not {value!r}")
    if not 0 <= seconds <= SECONDS_MAX:
        raise InvalidValue(f"{name} is from 0 to {SECONDS_MAX} seconds, not {value!r}")
    return seconds


def check_name(name: str, value: Any) -> str:
    """Return the name of a task, queue or schedule."""
    if not _text(name, value):
        raise InvalidValue(f"{name} must not be empty")
    return _text(name, value)


def check_flag(name: str, value: Any, advice: str = "") -> bool:
    """Return a value that is True or False."""
    if not isinstance(value, bool):
        raise InvalidType(f"{name} is True or False, not {value!r}{advice}")
    return value


def _whole_seconds(name: str, value: Any) -> int:
    return math.ceil(check_duration(name, value))


def _retry(name: str, value: Any) -> int:
    seconds = _whole_seconds(name, value)
    if not seconds:
        raise InvalidValue("a task cannot have retry=0, because a worker that does not know it yet would lose it")
    return seconds


def _backoff(name: str, value: Any) -> Any:
    if not isinstance(value, (tuple, list)) or len(value) != 2:
        raise InvalidValue(f"backoff is the first and the longest pause, not {value!r}")
    return [_whole_seconds(name, pause) for pause in value]


def _time(name: str, value: Any) -> float:
    if not isinstance(value, datetime):
        raise InvalidType(f"at is a datetime, not {value!r}; for a length of time, use delay")
    if value.utcoffset() is None:
        raise InvalidValue("at is a naive datetime: give it a time zone, as in datetime.now(timezone.utc)")
    return value.timestamp()


def _text(name: str, value: Any) -> str:
    if not isinstance(value, str):
        raise InvalidType(f"{name} is a str, not {value!r}")
    return value


def _number(name: str, value: Any) -> int:
    least, most = (1, 65535) if name == "maxtries" else (0, 4294967295)
    if isinstance(value, bool) or not isinstance(value, int):
        raise InvalidType(f"{name} is an int, not {value!r}")
    if not least <= value <= most:
        raise InvalidValue(f"{name} is from {least} to {most}, not {value}")
    return int(value)


def _replace(name: str, value: Any) -> bool:
    return check_flag(name, value, ": give the key as unique")


_CHECKS = {
    "delay": _whole_seconds, "at": _time, "retry": _retry, "ttl": _whole_seconds, "keep": _whole_seconds,
    "priority": _number, "maxtries": _number, "backoff": _backoff, "group": _text,
    "unique": _text, "unique_for": _whole_seconds, "replace": _replace, "max_delay": _whole_seconds,
}
