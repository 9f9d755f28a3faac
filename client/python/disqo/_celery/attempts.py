"""Brings a delivered task up to date with what has happened to its job since its body was written.

Celery counts the attempts in the message. A worker that replaces the body also notes the job's counters there. So
the next worker can tell a retry from a redelivery, and sees a KICK.
"""

from typing import Any, NamedTuple

from .._kombu.message import seconds_until
from .._worker.failures import show
from ..client import Client
from ..job import Job

_COUNTERS = "disqo_counters"  # the property of a message
_EARLY = 2.0  # seconds before its eta. The broker queues a job up to one second early, and clocks differ.
_STRICT = {"ordered", "active", "groupactive", "breaker", "maxjobs", "maxbytes", "groupmaxjobs"}


class Counters(NamedTuple):
    """The counters of a job that its message accounts for."""

    kicks: int = 0
    tries: int = 0
    redeliveries: int = 0  # of the current attempt


def is_strict(settings: dict[str, Any]) -> bool:
    """Whether the settings of a queue only work if each task keeps its job, and its retries count."""
    return not _STRICT.isdisjoint(settings)


def counters(properties: dict[str, Any]) -> Counters:
    """Return the counters that are noted in a message."""
    noted = properties.get(_COUNTERS, {})
    return Counters(*(int(noted.get(name, 0)) for name in Counters._fields))


def note(properties: dict[str, Any], current: Counters) -> None:
    """Note counters in a message."""
    properties[_COUNTERS] = current._asdict()


def update(client: Client, job: Job, message: dict[str, Any]) -> None:
    """Correct the retries, the eta and the flag redelivered of a task."""
    headers, properties = message["headers"], message["properties"]
    if seconds_until(headers.get("eta")) > _EARLY and _was_delayed(client, job, properties):
        headers["eta"] = None  # an operator has ended the delay
    noted = counters(properties)
    if job.kicks > noted.kicks:
        noted, headers["retries"] = Counters(job.kicks), 0
    failures, retries = max(0, job.tries - noted.tries), headers.get("retries") or 0
    # In a strict queue, a NACK without a body counts as a retry. An expired lease does not: the task may only have
    # been prefetched.
    if is_strict(client.settings(job.queue)) and isinstance(retries, int):
        headers["retries"] = retries + min(failures, job.tries - job._expired_leases)
    current = Counters(noted.kicks, job.tries, noted.redeliveries + failures)
    properties["delivery_info"]["redelivered"] = current.redeliveries > 0
    note(properties, current)


def _was_delayed(client: Client, job: Job, properties: dict[str, Any]) -> bool:
    """Whether the broker was told to wait for the eta. If not, the worker must wait."""
    return _COUNTERS in properties or bool((show(client, job.delivery) or {}).get("delay"))
