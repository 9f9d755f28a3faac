"""The result of a job: how a worker sends it, and how a program gets it."""

import json
from dataclasses import dataclass
from typing import Any

from ._worker.job_log import log, printable, task_prefix

_BYTES_MAX = 1 << 20  # the largest result that the broker takes


@dataclass(frozen=True)
class Outcome:
    """How a job has ended."""

    status: str
    """"done", "dead", or "gone" if the job was deleted, has expired, or is not known any more."""
    result: bytes | None = None
    """The result of a job that is done. None if it has none, which differs from an empty one."""
    reason: str | None = None
    """Why a job is dead: the first line of its reason."""


def outcome_of(reply: list[Any]) -> Outcome:
    """Return the outcome in a reply to WAITJOB WITHRESULT."""
    status, text = reply[0].decode(), reply[1]
    if status == "dead":
        return Outcome(status, reason=(text or b"").decode(errors="replace").partition("\n")[0])
    return Outcome(status, result=text)


def result_option(job: str, result: object) -> list[str | bytes]:
    """Return the option of ACKJOB for a job's result, if it has one that the broker can take."""
    if result is None:
        return []
    try:
        return ["RESULT", _encode(result)]
    except Exception as e:  # the user's objects can raise anything
        drop_result(job, e)
        return []


def _encode(result: object) -> bytes:
    if isinstance(result, (bytes, bytearray, memoryview)):
        data = bytes(result)
    else:
        data = (result if isinstance(result, str) else json.dumps(result, allow_nan=False)).encode()
    if len(data) > _BYTES_MAX:
        raise ValueError(f"it has {len(data)} bytes, and the limit is {_BYTES_MAX}")
    return data


def drop_result(job: str, error: Exception) -> None:
    """Report a result that does not reach the broker."""
    log.error("%sjob %s is acknowledged without its result: %s", task_prefix(job), job, printable(error),
              exc_info=error)
