"""What the conversions of all annotations share."""

import functools
import math
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

Convert = Callable[[Any], Any]


class Mismatch(Exception):
    """A value does not fit its annotation. The message never has the value, because it goes into logs."""

    def __init__(self, problem: str) -> None:
        super().__init__(problem)
        self.path = ""  # from the outermost value, for example .order.items[2]

    def __str__(self) -> str:
        return f"{self.path.lstrip('.') or 'the value'} {self.args[0]}"


class Unresolved(Mismatch):
    """An annotation cannot be evaluated. It may name a class that is defined later."""


class Codec(NamedTuple):
    """The conversions for one annotation. Both return new lists and dicts, and raise Mismatch."""

    encode: Convert
    decode: Convert
    parts: Callable[[], Iterable[Any]] = tuple
    """Returns the codecs that this one uses, or raises Mismatch if the annotation is not supported."""
    definition: object | None = None
    """The class or alias. Only these can contain themselves."""


def deferred(make: Callable[[], Codec], definition: object | None = None) -> Codec:
    """Return a codec that is made at its first use, when the names in forward references exist."""
    @functools.cache
    def made() -> Codec:
        try:
            return make()
        except Exception as e:  # an annotation is any expression
            raise Unresolved(f"has an annotation that cannot be evaluated ({e})") from e

    return Codec(lambda value: made().encode(value), lambda value: made().decode(value), lambda: [made()],
                 definition=definition)


def check_support(codec: Codec) -> None:
    """Raise Mismatch if a part of an annotation is not supported."""
    seen: set[object] = set()

    def visit(part: Codec) -> None:
        if part.definition in seen:
            return
        if part.definition is not None:
            seen.add(part.definition)
        for inner in part.parts():
            visit(inner)

    visit(codec)


def at(key: str | int, convert: Convert, value: Any) -> Any:
    """Convert a part of a value, and note its place in an error."""
    try:
        return convert(value)
    except Mismatch as e:
        e.path = step(key) + e.path
        raise


def step(key: str | int) -> str:
    """Return how a key or index looks in a path."""
    return f"[{key}]" if isinstance(key, int) else f".{key}"


def expect(value: Any, *kinds: type) -> Any:
    """Return a value if it has one of these types, and JSON can hold it."""
    is_bool_for_number = isinstance(value, bool) and bool not in kinds
    if is_bool_for_number or not isinstance(value, kinds):
        found = "None" if value is None else type(value).__name__
        raise Mismatch(f"must be {' or '.join(kind.__name__ for kind in kinds)}, not {found}")
    if isinstance(value, float) and not math.isfinite(value):
        raise Mismatch("must be a finite number: JSON has no NaN or infinity")
    return value


def expect_exactly(value: Any, cls: type) -> Any:
    """Return a value if it has this very class. A subclass would arrive as its base class."""
    if type(value) is not cls:
        raise Mismatch(f"must be {cls.__name__}, not {type(value).__name__}")
    return value


def parsed(parse: Convert, kind: str, value: Any) -> Any:
    """Return what parse makes of a value."""
    try:
        return parse(value)
    except Exception:  # a dataclass can raise anything. Its message may have the value.
        raise Mismatch(f"is not a valid {kind}") from None
