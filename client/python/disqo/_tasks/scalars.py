"""The codecs for types without parts: numbers, text, times and so on."""

import re
from datetime import UTC, date, datetime, timedelta
from decimal import Decimal
from typing import Any
from uuid import UUID

from .codec import Codec, Convert, Mismatch, expect, parsed

_RFC_3339 = re.compile(r"\d{4}-\d\d-\d\d[Tt ]\d\d:\d\d:\d\d(\.\d+)?([Zz]|[+-]\d\d:\d\d)")


def plain(*kinds: type) -> Codec:
    """Return the codec for types that JSON has."""
    unchecked = set(kinds) - {float}

    def check(value: Any) -> Any:
        return value if type(value) in unchecked else expect(value, *kinds)

    return Codec(check, check)


def _as_text(cls: type, write: Convert, read: Convert, kind: str | None = None) -> Codec:
    return Codec(lambda value: write(expect(value, cls)),
                 lambda text: parsed(read, kind or cls.__name__, expect(text, str)))


def _write_time(time: datetime) -> str:
    offset = time.utcoffset()
    if offset is None:
        raise Mismatch("is a naive datetime: give it a time zone, as in datetime.now(timezone.utc)")
    has_seconds = offset % timedelta(minutes=1)  # which RFC 3339 does not allow
    return (time.astimezone(UTC) if has_seconds else time).isoformat()


def _read_time(text: str) -> datetime:
    """fromisoformat alone would also take a date, or a time without a zone."""
    if not _RFC_3339.fullmatch(text):
        raise ValueError(text)
    return datetime.fromisoformat(text.upper())


def _write_date(day: date) -> str:
    if isinstance(day, datetime):
        raise Mismatch("must be date, not datetime")
    return day.isoformat()


def _finite(number: Decimal) -> Decimal:
    if not number.is_finite():
        raise Mismatch("must be a finite number")
    return number


SCALARS: dict[Any, Codec] = {
    type(None): plain(type(None)),
    str: plain(str),
    bool: plain(bool),
    int: plain(int),
    float: Codec(plain(float, int).encode, lambda number: parsed(float, "float", expect(number, float, int))),
    datetime: _as_text(datetime, _write_time, _read_time, "time in RFC 3339"),
    date: _as_text(date, _write_date, date.fromisoformat),
    UUID: _as_text(UUID, str, UUID),
    Decimal: Codec(lambda number: str(_finite(expect(number, Decimal))),
                   lambda number: _finite(parsed(Decimal, "Decimal", str(expect(number, str, int, float))))),
}
