"""The reason of a failure: the error on one line, by which the broker groups jobs, and then its traceback."""

import re
import traceback

_BYTES_MAX = 8192
_FIRST_LINE_MAX = 512  # bytes
_PART_MAX = _BYTES_MAX // 2  # bytes of a frame and the message after it, which must leave room for other frames

_LINE_BREAK = re.compile(r"\r\n|\r|\n")
_FRAME = re.compile(r'^(?=[ |]+File ")', re.MULTILINE)  # the bars are those of an ExceptionGroup
_OMISSION = b"  ...\n"


def describe(error: object) -> str:
    """Return the type and the message of an error."""
    try:
        return f"{type(error).__name__}: {error}"
    except Exception:  # a broken __str__ must not keep the job from ending
        return type(error).__name__


def trace_of(error: object) -> str:
    """Return the traceback of an error with its causes, or "" if it was never raised."""
    if not isinstance(error, BaseException) or error.__traceback__ is None:
        return ""
    try:
        return "".join(traceback.format_exception(error))
    except Exception:  # it reads attributes of the error, which can raise anything
        return "".join(traceback.format_tb(error.__traceback__))


def reason_of(error: object) -> str:
    """Return the reason of a job that has failed with an error."""
    return with_trace(describe(error), trace_of(error))


def with_trace(summary: str, trace: str) -> str:
    """Return a reason that the broker takes whole. A long traceback loses its start, far from the error."""
    line = _cut(_encode(_LINE_BREAK.sub(" ", summary)), _FIRST_LINE_MAX)
    parts = [_cut(_encode(part.rstrip("\n")), _PART_MAX) + b"\n" for part in _FRAME.split(trace) if part]
    room = _BYTES_MAX - len(line) - len(_OMISSION)
    kept = []
    for part in reversed(parts):
        room -= len(part)
        if room < 0:
            kept.append(_OMISSION)
            break
        kept.append(part)
    return b"".join([line, b"\n", *reversed(kept)])[:-1].decode()


def shorten(reason: str) -> bytes:
    """Return as much of a reason as the broker takes."""
    return _cut(_encode(reason), _BYTES_MAX)


def _encode(text: str) -> bytes:
    return text.encode(errors="backslashreplace")


def _cut(text: bytes, size: int) -> bytes:
    """Return at most size bytes of a text, without splitting a character."""
    return text[:size].decode(errors="ignore").encode()
