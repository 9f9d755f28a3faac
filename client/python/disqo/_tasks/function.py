"""A function that is registered as a task: how its arguments and its result travel."""

import inspect
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any, get_type_hints

from .._worker.job_log import log, printable
from ..errors import DisqoError, InvalidType, InvalidValue, UnreadableTask
from ..task_format import from_json, to_json
from .codec import Codec, Mismatch, Unresolved, check_support, deferred
from .containers import JSON, record
from .values import codec_for


class Function:
    """Analyses a signature once. Each annotation is evaluated when its first value is converted.

    That of the result is also checked as early as possible. If it is not supported, there is only a warning, because
    the task is still useful to a caller that does not wait for it.
    """

    def __init__(self, name: str, function: Callable[..., Any], timeout: float | None) -> None:
        self.name = name
        self.timeout = timeout
        self._function = function
        self._signature = inspect.signature(function)
        parameters = self._signature.parameters.values()
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise InvalidType(f"the task {name} is a generator, whose code would not run: remove its yield")
        if any(p.kind in (p.VAR_POSITIONAL, p.VAR_KEYWORD) for p in parameters):
            raise InvalidType(f"the task {name} cannot have *args or **kwargs: use a list or a dict")
        self._has_positional_only = any(p.kind is p.POSITIONAL_ONLY for p in parameters)
        self._positional = [p.name for p in parameters if p.kind is p.POSITIONAL_OR_KEYWORD]
        self._names = {p.name for p in parameters}
        self._required = {p.name for p in parameters if p.default is p.empty}
        self._args = record({p.name: self._codec(p.annotation, optional=p.default is None) for p in parameters},
                            self._required)
        self.has_result = self._signature.return_annotation not in (None, "None", type(None))
        self._result = self._codec(self._signature.return_annotation)
        self._is_result_checked = False
        self._warn_of_result(may_postpone=True)

    def _warn_of_result(self, may_postpone: bool = False) -> None:
        """Log once if the return type is not supported."""
        if self._is_result_checked:
            return
        self._is_result_checked = True
        try:
            # A codec of its own, because a name in the annotation may get its final meaning later.
            check_support(self._codec(self._signature.return_annotation))
        except Mismatch as e:
            if may_postpone and isinstance(e, Unresolved):
                self._is_result_checked = False
            else:
                log.warning("%s", printable(f"task {self.name} will run, but can lose its result: {self._advice(e)}"))

    def _advice(self, problem: Mismatch) -> str:
        annotation = self._signature.return_annotation
        name = annotation if isinstance(annotation, str) else inspect.formatannotation(annotation)
        remedy = ": define or import its names at the top of the module" if isinstance(problem, Unresolved) else ""
        return (f"its return type {name} is not supported. A value {problem.args[0]}{remedy}. "
                "If nobody needs the result, write -> None")

    def _codec(self, annotation: Any, optional: bool = False) -> Codec:
        def make() -> Codec:
            names = getattr(inspect.unwrap(self._function), "__globals__", {})
            holder: Any = SimpleNamespace(__annotations__={"value": annotation})
            hint = get_type_hints(holder, names, {})["value"]  # with locals, typing does not use its cache
            return codec_for(hint | None if optional else hint)

        return JSON if annotation is inspect.Signature.empty else deferred(make)

    def bind(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> tuple[dict[str, Any], dict[str, Any]]:
        """Return the arguments of a call by name: as they are, and in JSON's types. The worker adds the defaults."""
        self._warn_of_result()
        try:
            values = self._by_name(args, kwargs)
            return values, self._args.encode(values)
        except (TypeError, Mismatch) as e:
            raise InvalidType(f"cannot enqueue {self.name}: {e}") from None
        except RecursionError:
            raise InvalidValue(f"cannot enqueue {self.name}: an argument contains itself, or is too deep") from None

    def _by_name(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> dict[str, Any]:
        """Signature.bind is slow, so it gets only the unusual calls and the wrong ones."""
        values = dict(zip(self._positional, args), **kwargs)
        is_complete = len(values) == len(args) + len(kwargs) and self._required <= values.keys() <= self._names
        if is_complete and not self._has_positional_only:
            return values
        return self._signature.bind(*args, **kwargs).arguments

    def read_args(self, args: dict[str, Any]) -> dict[str, Any]:
        """Return the arguments in a body as the function takes them, or raise UnreadableTask."""
        self._warn_of_result()
        try:
            values: dict[str, Any] = self._args.decode(args)
        except (Mismatch, RecursionError) as e:
            raise UnreadableTask(f"cannot read the arguments of {self.name}: {e}") from None
        return values

    def call(self, values: dict[str, Any]) -> Any:
        """Call the function with what read_args has returned."""
        if not self._has_positional_only:
            return self._function(**values)
        bound = self._signature.bind_partial()
        bound.arguments.update(values)
        bound.apply_defaults()
        return self._function(*bound.args, **bound.kwargs)

    def write_result(self, value: Any) -> bytes | None:
        """Return the result for a value that the function has returned."""
        if value is None or not self.has_result:
            return None
        try:
            return to_json(self._result.encode(value))
        except Mismatch as e:
            raise InvalidType(f"cannot encode the result of {self.name}: {e}") from None

    def read_result(self, result: bytes | None) -> Any:
        """Return the value in a job's result."""
        if not self.has_result:
            return None
        try:
            if result is None:
                return self._result.encode(None)  # unlike decode, it does not take None for an empty list
            return self._result.decode(from_json(result))
        except (Mismatch, ValueError, RecursionError) as e:
            problem = "its worker has sent none; see that worker's log" if result is None else e
            raise DisqoError(f"{self.name} is done, but its result cannot be read: {problem}") from None
