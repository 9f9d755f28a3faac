"""Converts the arguments and results of tasks to JSON's types and back, as their annotations say."""

import dataclasses
import functools
import math
import re
import types
from collections import abc
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from enum import Enum
from typing import (Any, Callable, Collection, Dict, Literal, Mapping, NamedTuple, NoReturn, Optional, Union,
                    get_args, get_origin, get_type_hints)
from uuid import UUID

Convert = Callable[[Any], Any]

_SUPPORTED = "use JSON's types, or annotate it as a dataclass, datetime, date, UUID, Decimal or Enum"
_NONE: type = type(None)
_UNIONS = (Union, getattr(types, "UnionType", Union))  # X | Y is new in Python 3.10
_RFC_3339 = re.compile(r"(\d{4}-\d\d-\d\d)[Tt ](\d\d:\d\d:\d\d)(?:\.(\d+))?(?:[Zz]|([+-]\d\d:\d\d))")


class Mismatch(Exception):
    """A value does not fit its annotation. The message never has the value, because it goes into logs."""

    def __init__(self, problem: str) -> None:
        super().__init__(problem)
        self.path = ""  # from the outermost value, for example .order.items[2]

    def __str__(self) -> str:
        return f"{self.path.lstrip('.') or 'the value'} {self.args[0]}"


class Codec(NamedTuple):
    """The conversions for one annotation. Both return new lists and dicts, and raise Mismatch."""

    encode: Convert
    decode: Convert


def codec_for(annotation: Any) -> Codec:
    """Return the codec for an evaluated annotation. If it is not supported, the codec refuses every value."""
    origin = get_origin(annotation) or annotation
    members = get_args(annotation)
    if hasattr(annotation, "__supertype__"):  # a NewType
        return codec_for(annotation.__supertype__)
    if origin in _UNIONS:
        return _union(annotation)
    if origin is Literal:
        return _literal(members)
    if origin in (list, abc.Sequence):
        return _each(_list, codec_for(members[0]) if members else JSON)
    if origin in (dict, abc.Mapping):
        return _each(_dict, codec_for(members[1]) if members else JSON)
    if annotation is Any or isinstance(annotation, type):
        return _SIMPLE.get(annotation) or _class(annotation)
    return _unsupported(annotation)


def deferred(make: Callable[[], Codec]) -> Codec:
    """Return a codec that is made at its first use, when the names in forward references exist."""
    @functools.lru_cache(maxsize=None)
    def made() -> Codec:
        try:
            return make()
        except Exception as e:  # an annotation is any expression
            raise Mismatch(f"has an annotation that cannot be evaluated ({e})") from e

    return Codec(lambda value: made().encode(value), lambda value: made().decode(value))


def record(fields: Mapping[str, Codec], required: Collection[str]) -> Codec:
    """Return the codec for a dict whose keys each have their own type. It leaves out other keys."""
    def convert(converters: Dict[str, Convert], values: Any) -> Dict[str, Any]:
        if not isinstance(values, dict):
            _expect(values, dict)
        converted = {}
        for name, one in converters.items():
            if name in values:
                converted[name] = _at(name, one, values[name])
            elif name in required:
                _at(name, _missing, None)
        return converted

    return Codec(functools.partial(convert, {name: codec.encode for name, codec in fields.items()}),
                 functools.partial(convert, {name: codec.decode for name, codec in fields.items()}))


def _missing(_: None) -> NoReturn:
    raise Mismatch("is missing")


def _at(key: Union[str, int], convert: Convert, value: Any) -> Any:
    """Convert a part of a value, and note its place in an error."""
    try:
        return convert(value)
    except Mismatch as e:
        e.path = (f"[{key}]" if isinstance(key, int) else f".{key}") + e.path
        raise


def _expect(value: Any, *kinds: type) -> Any:
    is_bool_for_number = isinstance(value, bool) and bool not in kinds
    if is_bool_for_number or not isinstance(value, kinds):
        found = "None" if value is None else type(value).__name__
        raise Mismatch(f"must be {' or '.join(kind.__name__ for kind in kinds)}, not {found}")
    if isinstance(value, float) and not math.isfinite(value):
        raise Mismatch("must be a finite number: JSON has no NaN or infinity")
    return value


def _plain(*kinds: type) -> Codec:
    unchecked = set(kinds) - {float}

    def check(value: Any) -> Any:
        return value if type(value) in unchecked else _expect(value, *kinds)

    return Codec(check, check)


def _json(value: Any) -> Any:
    if value is None or isinstance(value, (str, int)):
        return value
    if isinstance(value, float):
        return _expect(value, float)
    if isinstance(value, list):
        return _list(_json, value)
    if isinstance(value, dict):
        return _dict(_json, value)
    raise Mismatch(f"is of type {type(value).__name__}: {_SUPPORTED}")


def _list(convert: Convert, values: Any) -> Any:
    return [_at(i, convert, value) for i, value in enumerate(_expect(values, list, tuple))]


def _dict(convert: Convert, values: Any) -> Any:
    if not all(isinstance(key, str) for key in _expect(values, abc.Mapping)):
        raise Mismatch("must have only str as keys, as in JSON")
    return {key: _at(key, convert, value) for key, value in values.items()}


def _each(container: Callable[[Convert, Any], Any], item: Codec) -> Codec:
    """Return the codec of a list or dict. It reads null as an empty one, which is how Go writes those."""
    def decode(values: Any) -> Any:
        if values is None:
            return [] if container is _list else {}
        return container(item.decode, values)

    return Codec(functools.partial(container, item.encode), decode)


def _union(annotation: Any) -> Codec:
    """Support X | None, and unions of scalars. In other unions, a worker could not tell which member was sent."""
    members = [member for member in get_args(annotation) if member is not _NONE]
    if len(members) == 1:
        codec = codec_for(members[0])
    elif all(member in (str, int, float, bool) for member in members):
        codec = _plain(*members, *([int] if float in members else []))
    else:
        codec = _unsupported(annotation)
    if len(members) == len(get_args(annotation)):
        return codec
    return Codec(lambda value: None if value is None else codec.encode(value),
                 lambda value: None if value is None else codec.decode(value))


def _literal(choices: Collection[Any]) -> Codec:
    def check(value: Any) -> Any:
        if not any(value == choice and type(value) is type(choice) for choice in choices):
            raise Mismatch(f"must be one of {', '.join(map(repr, choices))}")
        return _json(value)

    return Codec(check, check)


def _class(cls: type) -> Codec:
    if issubclass(cls, Enum):
        return Codec(lambda member: _json(_expect(member, cls).value), functools.partial(_parse, cls, cls.__name__))
    if dataclasses.is_dataclass(cls):
        return deferred(lambda: _dataclass(cls))
    return _unsupported(cls)


def _dataclass(cls: type) -> Codec:
    hints = get_type_hints(cls)
    fields = [field for field in dataclasses.fields(cls) if field.init]
    required = {field.name for field in fields if field.default is field.default_factory is dataclasses.MISSING}
    codec = record({field.name: codec_for(hints[field.name]) for field in fields}, required)

    def encode(value: Any) -> Any:
        if type(value) is not cls:  # a subclass would arrive as its base class
            raise Mismatch(f"must be {cls.__name__}, not {type(value).__name__}")
        return codec.encode({field.name: getattr(value, field.name) for field in fields})

    return Codec(encode, lambda value: _parse(lambda values: cls(**values), cls.__name__, codec.decode(value)))


def _unsupported(annotation: Any) -> Codec:
    name = annotation.__name__ if isinstance(annotation, type) else annotation

    def refuse(_: Any) -> NoReturn:
        raise Mismatch(f"is annotated as {name}: {_SUPPORTED}")

    return Codec(refuse, refuse)


def _parse(parse: Convert, kind: str, value: Any) -> Any:
    try:
        return parse(value)
    except Exception:  # a dataclass can raise anything. Its message may have the value.
        raise Mismatch(f"is not a valid {kind}") from None


def _as_text(cls: type, write: Convert, read: Convert, kind: Optional[str] = None) -> Codec:
    return Codec(lambda value: write(_expect(value, cls)),
                 lambda text: _parse(read, kind or cls.__name__, _expect(text, str)))


def _write_time(time: datetime) -> str:
    offset = time.utcoffset()
    if offset is None:
        raise Mismatch("is a naive datetime: give it a time zone, as in datetime.now(timezone.utc)")
    has_seconds = offset % timedelta(minutes=1)  # which RFC 3339 does not allow
    return (time.astimezone(timezone.utc) if has_seconds else time).isoformat()


def _read_time(text: str) -> datetime:
    """Before Python 3.11, fromisoformat takes neither Z nor the nanoseconds that Go writes."""
    match = _RFC_3339.fullmatch(text)
    if not match:
        raise ValueError(text)
    day, clock, fraction, offset = match.groups()
    return datetime.fromisoformat(f"{day}T{clock}.{(fraction or '')[:6]:0<6}{offset or '+00:00'}")


def _write_date(day: date) -> str:
    if isinstance(day, datetime):
        raise Mismatch("must be date, not datetime")
    return day.isoformat()


def _finite(number: Decimal) -> Decimal:
    if not number.is_finite():
        raise Mismatch("must be a finite number")
    return number


JSON = Codec(_json, _json)
"""For values without an annotation."""

_SIMPLE: Dict[Any, Codec] = {
    Any: JSON,
    object: JSON,
    _NONE: _plain(_NONE),
    str: _plain(str),
    bool: _plain(bool),
    int: _plain(int),
    float: Codec(_plain(float, int).encode, lambda number: _parse(float, "float", _expect(number, float, int))),
    datetime: _as_text(datetime, _write_time, _read_time, "time in RFC 3339"),
    date: _as_text(date, _write_date, date.fromisoformat),
    UUID: _as_text(UUID, str, UUID),
    Decimal: Codec(lambda number: str(_finite(_expect(number, Decimal))),
                   lambda number: _finite(_parse(Decimal, "Decimal", str(_expect(number, str, int, float))))),
}
