"""The body of a task's job, which is the same in all languages. See docs/reference/tasks.md."""

import json
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, NamedTuple, NoReturn

from ._tasks.codec import Mismatch
from ._tasks.values import codec_for
from .errors import InvalidType, UnreadableTask


@dataclass(frozen=True)
class Counts:
    """How the tasks of a batch have ended. While it runs, the three outcomes add up to less than total."""

    total: int
    done: int
    dead: int
    unknown: int
    """Were cancelled or have expired, or their outcome was lost. They may or may not have run."""


@dataclass(frozen=True)
class FailedTask:
    """A dead task of a batch. If the broker no longer has it, all fields but id are None."""

    id: str
    number: int | None = None
    """Its position in the batch, from 0."""
    task: str | None = None
    args: dict[str, Any] | None = None
    """The arguments by name, in JSON's types."""
    reason: str | None = None


@dataclass(frozen=True)
class Message:
    """What middleware sees of a task."""

    task: str
    """The task's name."""
    args: dict[str, Any]
    """The arguments by name, as the function gets them. Adding or replacing one has no effect."""
    headers: dict[str, str]
    """Travel with the task. Middleware may change them before its yield."""


class Body(NamedTuple):
    """A task's body, with the arguments still in JSON's types."""

    task: str
    args: dict[str, Any]
    headers: dict[str, str]
    counts: Counts | None
    failed: Sequence[str] = ()


def _refuse_constant(name: str) -> NoReturn:
    raise ValueError(f"JSON has no {name}")


COUNTS = codec_for(Counts)
_ENCODER = json.JSONEncoder(ensure_ascii=False, allow_nan=False, separators=(",", ":"))
_DECODER = json.JSONDecoder(parse_constant=_refuse_constant)


def to_json(value: Any) -> bytes:
    """Return compact JSON. UTF-8 has no lone surrogates, and Python's escape for one is also that of JSON."""
    return _ENCODER.encode(value).encode(errors="backslashreplace")


def from_json(data: bytes) -> Any:
    """Return the value of JSON, which may begin with a BOM. The error is a ValueError or RecursionError."""
    return _DECODER.decode(data.decode().lstrip("\ufeff"))


def write_body(task: str, args: dict[str, Any], headers: dict[str, str]) -> bytes:
    """Return a body. The name comes first, because the dashboard reads only the start."""
    if not headers:
        return to_json({"task": task, "args": args})
    for name, value in headers.items():
        if not isinstance(name, str) or not isinstance(value, str):
            raise InvalidType(f"cannot enqueue {task}: the name and the value of the header {name!r} must be str")
    return to_json({"task": task, "args": args, "headers": headers})


def with_counts(body: str, counts: Counts, failed: Sequence[str] = ()) -> str:
    """Return the body of a batch's final task. The rest of it stays as it is, byte for byte."""
    ids = f',"failed":{to_json(failed).decode()}' if failed else ""
    return f'{body.rstrip()[:-1]},"batch":{to_json(COUNTS.encode(counts)).decode()}{ids}}}'


def read_body(data: bytes) -> Body:
    """Return the fields of a body, or raise UnreadableTask."""
    try:
        fields = from_json(data)
    except (ValueError, RecursionError) as e:
        raise UnreadableTask(f"the body is not JSON in UTF-8: {e}") from None
    task = fields.get("task") if isinstance(fields, dict) else None
    if not task or not isinstance(task, str):
        raise UnreadableTask('the body is not a JSON object with a name in "task"')
    args = fields.get("args")
    if args is not None and not isinstance(args, dict):
        raise UnreadableTask(f'cannot read the arguments of {task}: "args" must be an object')
    given = fields.get("headers")
    headers = {name: text for name, text in given.items() if isinstance(text, str)} if isinstance(given, dict) else {}
    try:
        counts = None if fields.get("batch") is None else COUNTS.decode(fields["batch"])
    except Mismatch as e:
        raise UnreadableTask(f'cannot read "batch" of {task}: {e}') from None
    failed = fields.get("failed")
    ids = [job for job in failed if isinstance(job, str)] if counts and isinstance(failed, list) else ()
    return Body(task, args or {}, headers, counts, ids)
