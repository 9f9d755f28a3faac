"""The field "steps" of a task's body. Other languages read the body too, so all that is not changed keeps its text."""

import hashlib
import json
import math
import re
import uuid
from collections.abc import Iterator
from typing import Any, NamedTuple

from ..errors import DisqoError
from ..task_format import from_json, to_json
from ..verdicts import StepError

ENTRIES_MAX = 1000
_BYTES_MAX = 256 << 10
_NAME_MAX = 200  # bytes

_FIELD = "steps"
_SPACE = re.compile(r"[ \t\r\n]*")
_DECODER = json.JSONDecoder()

Entry = dict[str, Any]


class _Member(NamedTuple):
    """A name and its value in a JSON object."""

    name: str
    text: bytes  # of both
    value: str


def _after_space(text: str, start: int) -> int:
    space = _SPACE.match(text, start)
    return space.end() if space else start


def _members(text: str) -> Iterator[_Member]:
    """Yield the members of a valid JSON object."""
    start = _after_space(text, text.index("{") + 1)
    while text[start] != "}":
        name, end = _DECODER.raw_decode(text, start)
        value_start = _after_space(text, text.index(":", end) + 1)
        _, end = _DECODER.raw_decode(text, value_start)
        yield _Member(name, text[start:end].encode(), text[value_start:end])
        start = _after_space(text, end)
        if text[start] == ",":
            start = _after_space(text, start + 1)


def _object(members: list[bytes]) -> bytes:
    return b"{%s}" % b",".join(members)


def _size(member: bytes | None) -> int:
    """Return the bytes of a member with the comma or brace after it."""
    return 0 if member is None else len(member) + 1


def is_number(value: object) -> bool:
    """Return whether a value is a number that can be a time."""
    try:
        return isinstance(value, (int, float)) and not isinstance(value, bool) and math.isfinite(value)
    except OverflowError:
        return False


def kind_of(entry: object) -> str | None:
    """Return the field that tells what an entry is, or None if it is malformed."""
    if not isinstance(entry, dict):
        return None
    if "batch" in entry:
        is_whole = isinstance(entry["batch"], str) and type(entry.get("total")) is int and is_number(entry.get("since"))
        return "batch" if is_whole else None
    if "until" in entry:
        return "until" if is_number(entry["until"]) else None
    return next((kind for kind in ("cursor", "value") if kind in entry), None)


def entries_in(body: bytes, kind: str) -> list[Entry]:
    """Return the entries of one kind in any body."""
    try:
        return [entry for entry in from_json(body)[_FIELD].values() if kind_of(entry) == kind]
    except (ValueError, RecursionError, LookupError, TypeError, AttributeError):
        return []


def end_of_sleep(body: bytes) -> float:
    """Return the Unix time at which the latest sleep in any body ends, or 0."""
    return max((float(entry["until"]) for entry in entries_in(body, "until")), default=0)


def check_name(name: object) -> bytes:
    """Return the name of a step in UTF-8. It may come from a file's name, and so have lone surrogates."""
    if not isinstance(name, str):
        raise StepError(f"the name of a step is a str, not {type(name).__name__}")
    encoded = name.encode(errors="surrogatepass")
    if not 0 < len(encoded) <= _NAME_MAX:
        raise StepError(f"the name of a step has 1 to {_NAME_MAX} bytes, but {name[:40]!r} has {len(encoded):,}")
    return encoded


def idempotency_key(job: str, name: str) -> str:
    """Return what uuid.uuid5 does, which refuses lone surrogates."""
    text = b"disqo:%s:%s" % (job.encode(), check_name(name))
    return str(uuid.UUID(bytes=hashlib.sha1(uuid.NAMESPACE_URL.bytes + text).digest()[:16], version=5))


class State:
    """The entries of a readable body, in the order in which they were made."""

    def __init__(self, body: bytes) -> None:
        members = list(_members(body.decode()))
        steps = {member.name: member.value for member in members}.get(_FIELD, "null")
        if steps != "null" and not steps.startswith("{"):
            raise DisqoError(f'"{_FIELD}" in the body of the task must be an object')
        self._fields = [member.text for member in members if member.name != _FIELD]
        self.texts = {} if steps == "null" else {member.name: member.text for member in _members(steps)}
        self._bytes = 1 + sum(map(_size, self.texts.values()))

    def get(self, name: str) -> Any:
        """Return an entry that exists, in JSON's types."""
        [entry] = from_json(_object([self.texts[name]])).values()
        return entry

    def put(self, name: str, entry: Entry) -> bytes | None:
        """Add or replace an entry, and return what restore needs to undo that."""
        previous = self.texts.get(name)
        text = to_json({name: entry})[1:-1]
        size = self._bytes + _size(text) - _size(previous)
        if size > _BYTES_MAX:
            raise StepError(f"with {name!r}, the steps of this task would have {size:,} bytes, but may have "
                            f"{_BYTES_MAX >> 10} KiB: store large results elsewhere, and return their address")
        self.restore(name, text)
        return previous

    def restore(self, name: str, text: bytes | None) -> None:
        """Give an entry this text. None removes it."""
        self._bytes += _size(text) - _size(self.texts.get(name))
        if text is None:
            self.texts.pop(name, None)
        else:
            self.texts[name] = text

    def body(self) -> bytes:
        """Return the task's body with these entries."""
        return self._after(self._fields)

    def into(self, body: bytes) -> bytes:
        """Return another body with these entries. If it is no JSON object, it has no place for them."""
        try:
            is_object = isinstance(from_json(body), dict)
        except (ValueError, RecursionError):
            is_object = False
        if not is_object:
            return body
        return self._after([member.text for member in _members(body.decode()) if member.name != _FIELD])

    def _after(self, fields: list[bytes]) -> bytes:
        return _object([*fields, b"%s:%s" % (to_json(_FIELD), _object(list(self.texts.values())))])
