"""Converts the arguments and results of tasks to JSON's types and back, as their annotations say."""

import dataclasses
import functools
import types
from collections import abc
from collections.abc import Collection
from enum import Enum
from typing import Any, NoReturn, Tuple, Union, get_args, get_origin, get_type_hints

from .codec import Codec, Mismatch, deferred, expect, expect_exactly, parsed
from .containers import JSON, SUPPORTED, dict_of, list_of, record, row, tuple_of
from .models import is_model, model_codec
from .scalars import SCALARS, plain

_NONE: type = type(None)
_UNIONS = (Union, types.UnionType)  # the origins of Optional[X] and of X | None
_QUALIFIERS = ("Required", "NotRequired", "ReadOnly")  # of a key in a TypedDict


def codec_for(annotation: Any) -> Codec:
    """Return the codec for an evaluated annotation. If it is not supported, the codec refuses every value."""
    origin = get_origin(annotation) or annotation
    members = get_args(annotation)
    wrapped = _wrapped(annotation)
    if wrapped is not None:
        return codec_for(wrapped)
    if type(annotation).__name__ == "TypeAliasType":  # the statement type of Python 3.12
        return deferred(lambda: codec_for(annotation.__value__), annotation)
    if origin in _UNIONS:
        return _union(annotation)
    if _form(origin) == "Literal":
        return _literal(members)
    if _form(origin) in ("NoReturn", "Never"):
        return _unsupported(annotation)._replace(parts=tuple)  # such a task has no result to lose
    if origin in (list, abc.Sequence):
        return list_of(codec_for(members[0]) if members else JSON)
    if origin in (dict, abc.Mapping):
        return dict_of(codec_for(members[1]) if members else JSON)
    if origin is tuple:
        return _tuple(annotation)
    if annotation is Any or annotation is object:
        return JSON
    if isinstance(annotation, type):
        return SCALARS.get(annotation) or _class(annotation)
    return _unsupported(annotation)


def _form(origin: Any) -> str:
    """Return the name of a special form such as Literal. typing_extensions may have its own object for it."""
    module, _, name = repr(origin).partition(".")
    return name if module in ("typing", "typing_extensions") else ""


def _wrapped(annotation: Any) -> Any:
    """Return the type in a NewType, in Annotated or in one of _QUALIFIERS, or None."""
    if hasattr(annotation, "__supertype__"):
        return annotation.__supertype__
    if hasattr(annotation, "__metadata__") and hasattr(annotation, "__origin__"):
        return annotation.__origin__
    return get_args(annotation)[0] if _form(get_origin(annotation)) in _QUALIFIERS else None


def _union(annotation: Any) -> Codec:
    """Support X | None, and unions of scalars. In other unions, a worker could not tell which member was sent."""
    members = [member for member in get_args(annotation) if member is not _NONE]
    if len(members) == 1:
        codec = codec_for(members[0])
    elif all(member in (str, int, float, bool) for member in members):
        codec = plain(*members, *([int] if float in members else []))
    else:
        codec = _unsupported(annotation, "a union may only have None and one other type, or str, int, float and bool")
    if len(members) == len(get_args(annotation)):
        return codec
    return Codec(lambda value: None if value is None else codec.encode(value),
                 lambda value: None if value is None else codec.decode(value), lambda: [codec])


def _literal(choices: Collection[Any]) -> Codec:
    pairs = [(choice, choice.value if isinstance(choice, Enum) else choice) for choice in choices]

    def find(side: int, value: Any) -> tuple[Any, Any]:
        for pair in pairs:
            choice = pair[side]
            if value == choice and type(value) is type(choice):
                return pair
        raise Mismatch(f"must be one of {', '.join(map(repr, choices))}")

    return Codec(lambda value: JSON.encode(find(0, value)[1]), lambda value: find(1, value)[0])


def _tuple(annotation: Any) -> Codec:
    members = get_args(annotation)
    if annotation in (tuple, Tuple):
        return tuple_of(JSON)
    if members[1:] == (...,):
        return tuple_of(codec_for(members[0]))
    return row([codec_for(member) for member in members])


def _class(cls: type) -> Codec:
    if issubclass(cls, Enum):
        return Codec(lambda member: JSON.encode(expect(member, cls).value),
                     functools.partial(parsed, cls, cls.__name__))
    if dataclasses.is_dataclass(cls):
        return deferred(lambda: _dataclass(cls), cls)
    if issubclass(cls, dict) and hasattr(cls, "__total__"):
        return deferred(lambda: _typed_dict(cls), cls)
    if issubclass(cls, tuple) and hasattr(cls, "_fields"):
        return deferred(lambda: _named_tuple(cls), cls)
    return model_codec(cls) if is_model(cls) else _unsupported(cls)


def _dataclass(cls: type) -> Codec:
    hints = get_type_hints(cls)
    fields = [field for field in dataclasses.fields(cls) if field.init]
    required = {field.name for field in fields if field.default is field.default_factory is dataclasses.MISSING}
    codec = record({field.name: codec_for(hints[field.name]) for field in fields}, required)

    def encode(value: Any) -> Any:
        expect_exactly(value, cls)
        return codec.encode({field.name: getattr(value, field.name) for field in fields})

    return Codec(encode, lambda value: parsed(lambda values: cls(**values), cls.__name__, codec.decode(value)),
                 codec.parts)


def _hints(cls: type) -> dict[str, Any]:
    """Return the annotations of a class with their _QUALIFIERS. A class in a function can name itself too."""
    return get_type_hints(cls, None, {cls.__name__: cls}, include_extras=True)


def _typed_dict(cls: Any) -> Codec:
    hints = _hints(cls)
    required = {name for name, hint in hints.items() if _is_required(hint, name in cls.__required_keys__)}
    codec = record({name: codec_for(hint) for name, hint in hints.items()}, required)

    def encode(value: Any) -> Any:
        for key in expect(value, dict):
            if key not in hints:  # it would not arrive
                raise Mismatch(f"has the key {key!r}, which {cls.__name__} does not declare")
        return codec.encode(value)

    return codec._replace(encode=encode)


def _is_required(hint: Any | None, by_total: bool) -> bool:
    """Whether a TypedDict needs a key. The class itself misses a qualifier in an annotation that is a string."""
    while hint is not None:
        form = _form(get_origin(hint))
        if form in ("Required", "NotRequired"):
            return form == "Required"
        hint = _wrapped(hint)
    return by_total


def _named_tuple(cls: Any) -> Codec:
    hints = _hints(cls)
    codec = row([codec_for(hints.get(name, Any)) for name in cls._fields], len(cls._field_defaults))
    return Codec(lambda value: codec.encode(expect_exactly(value, cls)),
                 lambda value: parsed(lambda items: cls(*items), cls.__name__, codec.decode(value)), codec.parts)


def _unsupported(annotation: Any, advice: str = SUPPORTED) -> Codec:
    name = annotation.__name__ if isinstance(annotation, type) else annotation

    def refuse(_: Any = None) -> NoReturn:
        raise Mismatch(f"is annotated as {name}: {advice}")

    return Codec(refuse, refuse, refuse)
