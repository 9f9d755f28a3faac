"""Where a job keeps what a TaskResult shows. The broker forgets who ran a job and when, so the worker writes that.

The body is a task's body with the keyword arguments in "args", and a further field "django", which is Extras.
The result of a job that is done is {"value": ..., "attempt": Attempt}. The reason of a failure is:

    builtins.ValueError: the message
    Attempt 2 started at 2027-01-05T14:00:00+00:00 on host:123:manage.py
    Traceback ...
"""

import re
from dataclasses import dataclass, field, replace
from datetime import UTC, datetime
from typing import Any

from .._tasks.codec import Mismatch
from .._tasks.values import codec_for
from .._worker.reasons import describe, trace_of, with_trace
from ..errors import InvalidValue, TaskDead, UnreadableTask
from ..task_format import from_json, to_json

_RESULT_MAX = 1 << 20  # bytes; what the broker takes
_REASON_MAX = 8192
_CLASS = re.compile(r"([\w<>]+(?:\.[\w<>]+)+)(?:: |$)")
_ATTEMPT = re.compile(r"Attempt (\d{1,6}) started at (\d{4}-\d\d-\d\dT[\d:.]+\+00:00) on (\S+)")


@dataclass(frozen=True)
class Attempt:
    """One run of a task."""

    number: int
    """From 1. Runs whose worker was lost have a number too, but no Attempt."""
    worker: str
    started: datetime | None
    error: str = ""
    """The path of the exception's class."""
    traceback: str = ""


@dataclass(frozen=True)
class Extras:
    """What Django's call has besides a name and keyword arguments. Other producers may leave all of it out."""

    args: list[Any] = field(default_factory=list)
    backend: str | None = None
    priority: int | None = None
    run_after: datetime | None = None
    enqueued_at: datetime | None = None
    failures: list[Attempt] = field(default_factory=list)
    """The attempts after which the task was retried."""


_EXTRAS = codec_for(Extras)
_ATTEMPTS = codec_for(Attempt)


def now() -> datetime:
    """Return the time for a record."""
    return datetime.now(UTC)


def with_extras(body: bytes, extras: Extras) -> bytes:
    """Return a task's body with these extras, in place of any others."""
    return to_json({**from_json(body), "django": _EXTRAS.encode(extras)})


def read_extras(body: bytes, tries: int) -> Extras:
    """Return the extras of a readable body. A dead job that is retried has no tries, and so loses its failures."""
    try:
        extras: Extras = _EXTRAS.decode(from_json(body).get("django") or {})
    except Mismatch as e:
        raise UnreadableTask(f'cannot read "django" in the body: {e}') from None
    return replace(extras, failures=extras.failures[:tries])


def write_result(value: Any, attempt: Attempt) -> bytes:
    """Return the result of a job that is done."""
    result = to_json({"value": value, "attempt": _ATTEMPTS.encode(attempt)})
    if len(result) > _RESULT_MAX:
        raise InvalidValue(f"the task's result has {len(result):,} bytes, but may have 1 MiB: store it elsewhere")
    return result


def read_result(result: bytes) -> tuple[Any, Attempt] | None:
    """Return the value and the attempt in a result, or None if write_result has not made it."""
    try:
        fields = from_json(result)
        return fields["value"], _ATTEMPTS.decode(fields["attempt"])
    except (ValueError, LookupError, TypeError, Mismatch):
        return None


def write_reason(error: BaseException, attempt: Attempt) -> str:
    """Return the reason of a failure. A long traceback loses its start."""
    assert attempt.started
    summary = _path_of(type(error)) + describe(error)[len(type(error).__name__):]
    line, _, trace = with_trace(summary, trace_of(error) or describe(error)).partition("\n")
    head = f"{line}\nAttempt {attempt.number} started at {attempt.started.isoformat()} on {attempt.worker}\n"
    room = _REASON_MAX - len(head.encode())
    return head + trace.encode()[-room:].decode(errors="ignore")


def read_reason(reason: str, otherwise: Attempt) -> Attempt:
    """Return the attempt that has failed with a reason, which may be the broker's own or lack its later lines."""
    line, _, rest = reason.partition("\n")
    second, _, trace = rest.partition("\n")
    named = _CLASS.match(line)
    known = _ATTEMPT.fullmatch(second)
    if named and known:
        return Attempt(int(known[1]), known[3], datetime.fromisoformat(known[2]), named[1], trace + "\n")
    return replace(otherwise, error=named[1] if named else _path_of(TaskDead), traceback=reason)


def _path_of(kind: type) -> str:
    return f"{kind.__module__}.{kind.__qualname__}"
