"""What becomes of a job that was not done. A delivery is id:token."""

import time
from enum import Enum, auto
from typing import Any, NoReturn

from .._connections.node import Command
from .._steps.state import end_of_sleep
from ..client import SECONDS_MAX, USUAL_TTL, Client, Text
from ..errors import DisqoError
from .job_log import log, task_prefix
from .leases import Leases
from .reasons import shorten
from .threads import Work

_PAUSE_MAX = 300  # seconds
_DEPLOY_TIME = 3600  # seconds for which a task that no worker can read uses up no tries
_BLIND_PAUSE = 10  # seconds between the deliveries of such a task if its age is unknown
_TTL_MIN = 60  # seconds after a sleep, as after KICKJOB
_KEY_TIME = 3600  # seconds for which a job's successor is not added again


class Fate(Enum):
    """What a report has done to a job."""

    UNCHANGED = auto()  # the report was too late, or no node has confirmed it
    GIVEN_BACK = auto()
    DEAD = auto()


def pause(tries: int) -> int:
    """Return how many seconds a job without a back-off waits if it fails after so many earlier failures."""
    return min(1 << min(tries - 1, _PAUSE_MAX.bit_length()), _PAUSE_MAX) if tries else 0


def fail(client: Client, leases: Leases, delivery: str, tries: int, reason: str, body: Text | None = None) -> bool:
    """End a try, and return whether the broker has counted it. The job comes again after its back-off, or a pause."""
    job = show(client, delivery) if pause(tries) else None
    return _nack(leases, delivery, ("NACK", *_backoff(job, tries), "REASON", shorten(reason)), _changes(body))


def _backoff(job: dict[str, Any] | None, tries: int) -> Command:
    """Return the option of NACK for a failure of a job with these fields."""
    seconds = pause(tries)
    has_backoff = job and job["backoff-base"]
    return ["DELAY", str(seconds)] if seconds and not has_backoff else []


def _overdue(job: dict[str, Any]) -> float:
    """Return the seconds since a job was due or has woken, by the broker's clock if that has noted the delivery."""
    now = job["delivered-at"] / 1e3 if "delivered-at" in job else time.time()
    return float(now - max(job["ctime"] / 1e9 + job["delay"], end_of_sleep(job["body"])))


def await_deploy(client: Client, leases: Leases, delivery: str, tries: int, reason: str) -> None:
    """Give back a task that this worker cannot read. It uses up no tries while a deploy may still be under way."""
    job = show(client, delivery)
    overdue = _overdue(job) if job else None
    wait: Command
    if overdue is None:
        wait = ["FREE", "DELAY", _BLIND_PAUSE]
    elif overdue < _DEPLOY_TIME:
        wait = ["FREE", "DELAY", min(max(1, int(overdue)), _PAUSE_MAX)]
    else:
        wait = _backoff(job, tries)
    ttl: Command = [] if _has_deadline(delivery.partition(":")[0].encode()) else ["TTL", USUAL_TTL]
    _nack(leases, delivery, ("NACK", *wait, "REASON", shorten(reason)), ttl)


def bury(leases: Leases, delivery: str, reason: str) -> bool:
    """Make a job dead, and return whether the broker has done so."""
    return leases.finish(delivery, "BURY", "REASON", shorten(reason))


def give_back(leases: Leases, delivery: str, body: Text | None = None) -> None:
    """Return a job that was cancelled or never started. That uses up no try."""
    _nack(leases, delivery, ("NACK", "FREE"), _changes(body))


def suspend(leases: Leases, delivery: str, seconds: int, yield_place: bool, body: Text | None) -> None:
    """Return a task with its steps, and let it outlive its sleep. The error is a DisqoError if the broker refuses."""
    def refuse(refusal: Exception) -> NoReturn:
        raise DisqoError(f"the steps could not be saved: {refusal}") from refusal

    seconds = min(seconds, SECONDS_MAX - 1)
    ttl = min(seconds + max(_TTL_MIN, 60 * _ttl_minutes(delivery.partition(":")[0])), SECONDS_MAX)
    wait: Command = ["DELAY", seconds, "TTL", ttl] if seconds else []
    leases.finish(delivery, "NACK", "FREE", *wait, *_changes(body, yield_place), otherwise=refuse)


def put_off(leases: Leases, delivery: str, seconds: int) -> None:
    """Return a job that cannot start yet. That uses up no try."""
    leases.finish(delivery, "NACK", "DELAY", seconds, "FREE")


def postpone(client: Client, leases: Leases, delivery: str, tries: int, seconds: int, group: bool,
             body: Text | None = None, yield_place: bool = False, before_burial: Work | None = None) -> Fate:
    """Let a job come again later without using up a try. With group, its whole group waits."""
    seconds = min(max(seconds, 1) if group else seconds, SECONDS_MAX - 1)
    command: Command = ("NACK", *(["GROUP"] if group else []), "DELAY", seconds, "FREE")
    return _delay(client, leases, delivery, tries, seconds, command, body, before_burial, yield_place)


def retry(client: Client, leases: Leases, delivery: str, tries: int, seconds: int, reason: str,
          body: Text | None, before_burial: Work | None = None) -> Fate:
    """End a try, and let the job come again after so many seconds."""
    seconds = min(seconds, SECONDS_MAX - 1)
    command: Command = ("NACK", "DELAY", seconds, "REASON", shorten(reason))
    return _delay(client, leases, delivery, tries + 1, seconds, command, body, before_burial)


def _delay(client: Client, leases: Leases, delivery: str, tries: int, seconds: int, command: Command,
           body: Text | None, before_burial: Work | None, yield_place: bool = False) -> Fate:
    """Send a NACK with a DELAY of so many seconds.

    A job that would expire meanwhile gets a new TTL, unless its producer has set a deadline of less than the default
    TTL. If the broker cannot do that, a new job replaces it, and its group does not wait.
    """
    changes = _changes(body, yield_place)
    job = show(client, delivery) if seconds else None
    if job and job["ttl"] <= seconds + job["retry"] and not _has_deadline(job["id"]):
        ttl = min(seconds + client.settings(job["queue"]).get("ttl", USUAL_TTL), SECONDS_MAX)
        successor = job if body is None else {**job, "body": body}
        heard = leases.finish(delivery, *command, *changes, "TTL", ttl,
                              otherwise=lambda _: _replace(client, delivery, successor, tries, seconds))
    elif job and job["ttl"] <= seconds:
        log.error("%sjob %s was postponed beyond its TTL, so it is dead", task_prefix(delivery), delivery)
        if before_burial:
            before_burial()
        return Fate.DEAD if bury(leases, delivery, "postponed beyond its TTL") else Fate.UNCHANGED
    else:
        heard = _nack(leases, delivery, command, changes)
    return Fate.GIVEN_BACK if heard else Fate.UNCHANGED


def _changes(body: Text | None, yield_place: bool = False) -> Command:
    """Return the options of NACK that change a job."""
    place = ["YIELD"] if yield_place else []
    return place if body is None else (*place, "BODY", body)


def _nack(leases: Leases, delivery: str, command: Command, changes: Command) -> bool:
    """Give a job back, without the changes if the broker refuses them."""
    def unchanged(refusal: Exception) -> Command:
        log.error("%sjob %s keeps its body and its place: %s", task_prefix(delivery), delivery, refusal,
                  exc_info=refusal)
        return command

    return leases.finish(delivery, *command, *changes, otherwise=unchanged if changes else None)


def _replace(client: Client, delivery: str, job: dict[str, Any], tries: int, seconds: int) -> Command:
    """Add a job's successor, and return the command that ends the delivery."""
    try:
        _add_successor(client, job, tries, seconds)
    except DisqoError as e:
        log.error("%sjob %s could not be postponed: %s", task_prefix(delivery), job["id"].decode(), e, exc_info=e)
        delay: Command = [] if job["backoff-base"] else ["DELAY", pause(tries)]
        return ("NACK", *delay, "REASON", shorten(f"could not be postponed: {e}"))
    return ("ACKJOB",)


def _ttl_minutes(job: Text) -> int:
    """Return the TTL with which a job was added. Its id ends in that."""
    return int(job[-4:], 16)


def _has_deadline(job: bytes) -> bool:
    """Whether a job was added with less than the default TTL."""
    return _ttl_minutes(job) < USUAL_TTL // 60


def _add_successor(client: Client, job: dict[str, Any], tries: int, seconds: int) -> None:
    client.add(
        job["queue"], job["body"], delay=seconds, retry=job["retry"], priority=job["priority"], replicate=job["repl"],
        maxtries=max(1, job["max-tries"] - tries) if job["max-tries"] else None,
        backoff=(job["backoff-base"], job["backoff-max"]) if job["backoff-base"] else None,
        keep=job.get("keep") or None, group=job.get("group"), followup=True,
        unique=b"%s:%d:postponed" % (job["id"], job.get("kicks", 0)), unique_for=_KEY_TIME)


def show(client: Client, delivery: str) -> dict[str, Any] | None:
    """Return the fields of a job, or None if no node shows them."""
    try:
        job = client._show_copy(delivery.partition(":")[0])
    except DisqoError:
        return None
    return job if job and job["state"] != b"acked" else None
