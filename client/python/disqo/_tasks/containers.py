"""The codecs for lists, tuples and dicts, and for values without an annotation."""

import functools
from collections import abc
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, NoReturn

from .codec import Codec, Convert, Mismatch, at, expect

SUPPORTED = ("use JSON's types, or annotate it as a tuple, dataclass, TypedDict, pydantic model, datetime, date, UUID, "
             "Decimal or Enum")


def _json(value: Any) -> Any:
    if value is None or isinstance(value, (str, int)):
        return value
    if isinstance(value, float):
        return expect(value, float)
    if isinstance(value, list):
        return _list(_json, value)
    if isinstance(value, dict):
        return _dict(_json, value)
    raise Mismatch(f"is of type {type(value).__name__}: {SUPPORTED}")


def _list(convert: Convert, values: Any) -> Any:
    return [at(i, convert, value) for i, value in enumerate(expect(values, list, tuple))]


def _dict(convert: Convert, values: Any) -> Any:
    if not all(isinstance(key, str) for key in expect(values, abc.Mapping)):
        raise Mismatch("must have only str as keys, as in JSON")
    return {key: at(key, convert, value) for key, value in values.items()}


JSON = Codec(_json, _json)
"""For values without an annotation."""


def list_of(item: Codec) -> Codec:
    """Return the codec for list[X]."""
    return _each(_list, list, item)


def tuple_of(item: Codec) -> Codec:
    """Return the codec for tuple[X, ...]."""
    codec = list_of(item)
    return codec._replace(decode=lambda values: tuple(codec.decode(values)))


def dict_of(item: Codec) -> Codec:
    """Return the codec for dict[str, X]."""
    return _each(_dict, dict, item)


def _each(container: Callable[[Convert, Any], Any], empty: type, item: Codec) -> Codec:
    """Return the codec of a list or dict. It reads null as an empty one, which is how Go writes those."""
    return Codec(functools.partial(container, item.encode),
                 lambda values: empty() if values is None else container(item.decode, values),
                 lambda: [item])


def row(items: Sequence[Codec], defaults: int = 0) -> Codec:
    """Return the codec for a tuple whose items each have their own type. So many at its end may be missing."""
    def convert(converters: Sequence[Convert], values: Any) -> Any:
        if not len(items) - defaults <= len(expect(values, tuple, list)) <= len(items):
            raise Mismatch(f"must have a length of {len(items)}, not {len(values)}")
        return [at(i, converters[i], value) for i, value in enumerate(values)]

    decoders = [item.decode for item in items]
    return Codec(functools.partial(convert, [item.encode for item in items]),
                 lambda values: tuple(convert(decoders, values)), lambda: items)


def record(fields: Mapping[str, Codec], required: Collection[str]) -> Codec:
    """Return the codec for a dict whose keys each have their own type. It leaves out other keys."""
    def convert(converters: dict[str, Convert], values: Any) -> dict[str, Any]:
        if not isinstance(values, dict):
            expect(values, dict)
        converted = {}
        for name, one in converters.items():
            if name in values:
                converted[name] = at(name, one, values[name])
            elif name in required:
                at(name, _missing, None)
        return converted

    return Codec(functools.partial(convert, {name: codec.encode for name, codec in fields.items()}),
                 functools.partial(convert, {name: codec.decode for name, codec in fields.items()}), fields.values)


def _missing(_: None) -> NoReturn:
    raise Mismatch("is missing")
