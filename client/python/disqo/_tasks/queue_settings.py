"""The keyword arguments of App.queue as the words of QSET. The broker checks their ranges and combinations."""

from collections.abc import Callable
from typing import Any

from ..errors import InvalidType, InvalidValue
from .declarations import Words
from .options import check_duration, check_flag


def words_of(**settings: Any) -> Words:
    """Return the words for the settings that are not None or False."""
    words: Words = []
    for name, value in settings.items():
        if value is not None and not (value is False and _VALUES[name] is _flag):
            words += [name.upper(), *_VALUES[name](name, value)]
    return words


def _count(name: str, value: Any) -> Words:
    if isinstance(value, bool) or not isinstance(value, int):
        raise InvalidType(f"{name} needs an int, not {value!r}")
    return [int(value)]


def _seconds(name: str, value: Any) -> Words:
    seconds = check_duration(name, value)
    if seconds != int(seconds):  # rounding would change a rate
        raise InvalidValue(f"{name} needs whole seconds, not {value!r}")
    return [int(seconds)]


def _pair(first: Callable[[str, Any], Words], meaning: str) -> Callable[[str, Any], Words]:
    def read(name: str, value: Any) -> Words:
        if not isinstance(value, (tuple, list)) or len(value) != 2:
            raise InvalidValue(f"{name} is {meaning}, not {value!r}")
        return first(name, value[0]) + _seconds(name, value[1])

    return read


def _size(name: str, value: Any) -> Words:
    return [value] if isinstance(value, str) else _count(name, value)


def _flag(name: str, value: Any) -> Words:
    check_flag(name, value)
    return []


def _onexpire(name: str, value: Any) -> Words:
    if value not in ("dead", "drop"):
        raise InvalidValue(f'{name} is "dead" or "drop", not {value!r}')
    return [value]


_per_time = _pair(_count, "a number and a time, such as (50, 1)")
_VALUES: dict[str, Callable[[str, Any], Words]] = {
    "ttl": _seconds, "retry": _seconds, "maxtries": _count, "keep": _seconds,
    "backoff": _pair(_seconds, "the first and the longest pause"),
    "maxcrashes": _count, "onexpire": _onexpire,
    "maxjobs": _count, "maxbytes": _size, "groupmaxjobs": _count,
    "rate": _per_time, "burst": _count, "active": _count, "breaker": _per_time,
    "fair": _flag, "ordered": _flag, "grouprate": _per_time, "groupactive": _count,
}
