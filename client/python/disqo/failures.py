"""What becomes of a job that was not done. A delivery is id:token."""

import logging
from typing import Any, Dict, Optional

import redis

from .client import SECONDS_MAX, USUAL_TTL, Client
from .errors import DisqoError
from .leases import Leases

log = logging.getLogger("disqo")

_PAUSE_MAX = 300  # seconds
_REASON_BYTES_MAX = 512


def pause(tries: int) -> int:
    """Return how many seconds a job without a back-off waits if it fails after so many earlier failures."""
    return min(1 << min(tries - 1, _PAUSE_MAX.bit_length()), _PAUSE_MAX) if tries else 0


def fail(client: Client, leases: Leases, delivery: str, tries: int, reason: str) -> None:
    """End a try. The job comes again after its own back-off, or else after a pause."""
    seconds = pause(tries)
    job = _show(client, delivery) if seconds else None
    has_backoff = job and job["backoff-base"]
    delay = ["DELAY", str(seconds)] if seconds and not has_backoff else []
    leases.finish(delivery, "NACK", *delay, "REASON", shorten(reason))


def bury(leases: Leases, delivery: str, reason: str) -> None:
    """Make a job dead."""
    leases.finish(delivery, "BURY", "REASON", shorten(reason))


def postpone(client: Client, leases: Leases, delivery: str, tries: int, seconds: int, group: bool) -> None:
    """Let a job come again later without using up a try. With group, its whole group waits.

    No command extends a TTL. So a job that would expire meanwhile is replaced by a new one, unless
    its producer has set a deadline of less than the default TTL. Then its group does not wait.
    """
    seconds = min(max(seconds, 1) if group else seconds, SECONDS_MAX - 1)
    job = _show(client, delivery) if seconds else None
    if job and job["ttl"] <= seconds + job["retry"] and not _has_deadline(job["id"]):
        try:
            _add_successor(client, job, tries, seconds)
        except (DisqoError, redis.RedisError) as e:
            log.error("job %s could not be postponed: %s", delivery, e)
            fail(client, leases, delivery, tries, f"could not be postponed: {e}")
        else:
            leases.finish(delivery, "ACKJOB")
    elif job and job["ttl"] <= seconds:
        log.error("job %s was postponed beyond its TTL, so it is dead", delivery)
        bury(leases, delivery, "postponed beyond its TTL")
    else:
        leases.finish(delivery, "NACK", *(["GROUP"] if group else []), "DELAY", seconds, "FREE")


def _has_deadline(job: bytes) -> bool:
    """Whether a job was added with less than the default TTL. Its id ends in the TTL in minutes."""
    return int(job[-4:], 16) < USUAL_TTL // 60


def _add_successor(client: Client, job: Dict[str, Any], tries: int, seconds: int) -> None:
    client.add(
        job["queue"], job["body"], delay=seconds, retry=job["retry"], priority=job["priority"], replicate=job["repl"],
        maxtries=max(1, job["max-tries"] - tries) if job["max-tries"] else None,
        backoff=(job["backoff-base"], job["backoff-max"]) if job["backoff-base"] else None,
        keep=job.get("keep") or None, group=job.get("group"))


def _show(client: Client, delivery: str) -> Optional[Dict[str, Any]]:
    """Return the fields of a job, or None if no node shows them."""
    try:
        job = client.show(delivery.partition(":")[0])
    except DisqoError:
        return None
    return job if job and job["state"] != b"acked" else None


def shorten(reason: str) -> bytes:
    """Return as much of a REASON as the broker takes."""
    return reason.encode(errors="backslashreplace")[:_REASON_BYTES_MAX]
