"""Finds the type of a step or a cursor, and converts its values."""

import functools
import inspect
from collections import abc
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any, NamedTuple, TypeVar, get_args, get_origin, get_type_hints

from .._tasks.codec import Codec, Mismatch, Unresolved, at, check_support, deferred, expect
from .._tasks.containers import JSON
from .._tasks.values import codec_for
from ..errors import DisqoError
from ..task_format import from_json, to_json
from ..verdicts import StepError


def _unchanged(value: Any) -> Any:
    """Refuse subclasses too: the task would get an Enum back as a str, and an object of an SDK as a plain dict."""
    kind = type(value)
    if value is None or kind in (str, int, bool):
        return value
    if kind is float:
        return expect(value, float)
    if kind is list:
        return [at(i, _unchanged, item) for i, item in enumerate(value)]
    if kind is not dict:
        raise Mismatch(f"is of type {kind.__name__}, which would not come back from JSON unchanged: "
                       "pass returns= with the type, use only JSON's types, or return nothing")
    if not all(type(key) is str for key in value):
        raise Mismatch("must have only str as keys, as in JSON")
    return {key: at(key, _unchanged, item) for key, item in value.items()}


_UNTYPED = Codec(_unchanged, JSON.decode)
_NO_RESULT = Codec(lambda _: None, lambda _: None)  # as for a task that is "-> None"


class Values(NamedTuple):
    """Converts the values of one step or cursor."""

    name: str
    codec: Codec

    def check_type(self) -> None:
        """Raise StepError if the type is not supported. That is better known before the step has had its effect."""
        try:
            check_support(self.codec)
        except Mismatch as e:
            remedy = "pass returns= with the type" if isinstance(e, Unresolved) else "returns= overrides an annotation"
            raise StepError(f"step {self.name!r} cannot be saved, because {e}; {remedy}") from None

    def convert(self, value: Any) -> tuple[Any, Any]:
        """Return a new value in JSON's types, and as a later delivery gets it. The error is a StepError."""
        try:
            encoded = from_json(to_json(self.codec.encode(value)))
            return encoded, self.codec.decode(encoded)
        except (Mismatch, ValueError) as e:
            raise StepError(f"step {self.name!r} cannot be saved: {e}") from None
        except RecursionError:
            raise StepError(f"step {self.name!r} cannot be saved: its value contains itself, or is too deep") from None

    def decode(self, saved: Any) -> Any:
        """Return a saved value as the task gets it. The error is an ordinary failure, which a deploy can mend."""
        try:
            return self.codec.decode(saved)
        except (Mismatch, RecursionError) as e:
            raise DisqoError(f"what step {self.name!r} has saved does not fit its type: {e}; "
                             "restore the type, or rename the step to run it again") from None


def of_step(name: str, function: Callable[[], object], returns: object) -> Values:
    """Return the conversions for the result of a function."""
    if not callable(function):
        raise StepError(f"step {name!r} takes a function, not {type(function).__name__}: put lambda: before the call")
    if returns is not None:
        return Values(name, _codec(returns, function))
    while isinstance(function, functools.partial):
        function = function.func
    return Values(name, _codec(_annotation(function), function))


def of_cursor(name: str, start: object, returns: object) -> Values:
    """Return the conversions for a cursor. It may always be None, as the token after the last page is."""
    if returns is not None:
        return Values(name, _codec(returns, None))
    if start is None or isinstance(start, (list, dict)):
        return Values(name, _UNTYPED)
    codec = codec_for(type(start) | None)

    def encode(value: Any) -> Any:
        try:
            return codec.encode(value)
        except Mismatch as e:
            e.args = (f"{e.args[0]}; the cursor has the type of its start unless you pass returns=",)
            raise

    return Values(name, codec._replace(encode=encode))


def _annotation(function: Callable[[], object]) -> object:
    if isinstance(function, type):
        return function
    try:
        annotation = inspect.signature(function).return_annotation
    except (TypeError, ValueError):  # some built-in functions have no signature
        return Any
    return Any if annotation is inspect.Signature.empty else annotation


def _codec(annotation: object, function: Any) -> Codec:
    def make() -> Codec:
        named = inspect.unwrap(function)
        names = getattr(named, "__globals__", None) or getattr(type(named).__call__, "__globals__", {})
        holder: Any = SimpleNamespace(__annotations__={"value": annotation})
        hint = _awaited(get_type_hints(holder, names, {})["value"])
        if hint is type(None):  # noqa: E721  it is a class, not a value
            return _NO_RESULT
        return _UNTYPED if hint in (Any, object) or isinstance(hint, TypeVar) else codec_for(hint)

    return _UNTYPED if annotation is Any else deferred(make)


def _awaited(hint: Any) -> Any:
    """Return the X in Awaitable[X] or Coroutine[Any, Any, X], and any other hint as it is."""
    if (get_origin(hint) or hint) not in (abc.Awaitable, abc.Coroutine):
        return hint
    return (Any, *get_args(hint))[-1]
