"""How a message of kombu becomes a job, and back."""

import math
import secrets
from bisect import bisect
from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Any

from kombu.utils.json import loads

from ..client import USUAL_TTL
from .lifetime import Lifetime

USUAL_PRIORITY = 1024
GROUP = "MessageGroupId"  # the property with the group of a message, as in kombu's transport for SQS
_STEP_MAX = 9  # kombu's Redis transport treats higher priorities as this one
_TRANSIENT = 1  # AMQP's delivery_mode
_REPEAT_TIME = 30  # seconds in which a message may be published again without being added twice
_STEP_REPEAT_TIME = 3600  # the same for a key that the deliveries of a task share
_ONE_CALL = "~"  # begins a key that no other delivery knows


def one_call_key() -> str:
    """Return a key that makes one publish safe to repeat."""
    return _ONE_CALL + secrets.token_urlsafe(15)


def options(message: dict[str, Any], retry: int, priority: int, key: str = "",
            keep: float | None = None, lifetime: Lifetime = Lifetime(), delayed: bool = True,
            followup: bool = False, own_key: Sequence[str | bytes | int] | None = None,
            ) -> list[str | bytes | int]:
    """Return the options of ADDJOB for a message.

    The job is queued in the last second before its eta, and its lifetime counts from then. The worker of
    Celery waits for the rest, or for the whole time if the job is not delayed.

    Its expiration is not the job's TTL: a worker must get an expired task to mark it as revoked,
    and a task that has begun must stay with its worker. Only replies end by their TTL, since the
    program that waited for them may be gone.

    Messages with the same key are added once. Replies do not need that: it does no harm if they
    come twice. Nor are they kept after their end. own_key has the options for a key that the application has
    given, which comes first.
    """
    reply = is_reply(message)
    delay = 0 if reply else max(0, int(seconds_until(message["headers"].get("eta"))))
    words: list[str | bytes | int] = ["RETRY", retry, "TTL", USUAL_TTL if reply else lifetime.ttl(delay)]
    if delay > 0 and delayed:
        words += ["DELAY", lifetime.delay(delay)]
    if priority != USUAL_PRIORITY:
        words += ["PRIORITY", priority]
    if own_key:
        words += own_key
    elif key and not reply:
        is_shared = followup and not key.startswith(_ONE_CALL)
        words += ["UNIQUE", key, "FOR", _STEP_REPEAT_TIME if is_shared else _REPEAT_TIME]
    if keep and not reply:
        words += ["KEEP", math.ceil(float(keep))]
    group = message["properties"].get(GROUP)
    if group not in (None, ""):
        words += ["GROUP", group if isinstance(group, bytes) else str(group)]
    return words


def priority(message: dict[str, Any], steps: Sequence[int] | None, highest_first: bool) -> int:
    """Return the PRIORITY of a message's job. With steps, the priorities from one step up to the next are equal."""
    try:
        level = min(max(0, int(message["properties"]["priority"])), USUAL_PRIORITY)
    except (KeyError, TypeError, ValueError):
        level = 0
    if steps:
        level = steps[bisect(steps, min(level, _STEP_MAX)) - 1]
    return USUAL_PRIORITY + (-level if highest_first else level)


def is_reply_exchange(exchange: str) -> bool:
    """Whether an exchange carries the replies to control commands."""
    return exchange.startswith("reply.") and exchange.endswith(".pidbox")


def decode(body: bytes) -> dict[str, Any]:
    """Return the message in the body of a job. The error is ValueError if it has none."""
    try:
        message: dict[str, Any] = loads(body)
        message["properties"].setdefault("delivery_info", {}).setdefault("redelivered", False)
        message["properties"].setdefault("delivery_tag", "")
    except Exception as e:  # kombu's hooks for typed JSON values can raise anything
        raise ValueError(f"not a message of kombu: {e!r}") from e
    return message


def is_reply(message: dict[str, Any]) -> bool:
    """Whether it is the reply to a control command, or a transient result of rpc://."""
    properties = message["properties"]
    if is_reply_exchange(properties["delivery_info"].get("exchange") or ""):
        return True
    return is_result(message) and properties.get("delivery_mode") == _TRANSIENT


def is_result(message: dict[str, Any]) -> bool:
    """Whether it is a state or a result of a task, for rpc://."""
    properties = message["properties"]
    is_task = "task" in message["headers"] or "reply_to" in properties
    return not is_task and "correlation_id" in properties


def seconds_until(eta: Any) -> float:
    """Return the seconds until a datetime or its text in ISO format, and 0 for other values."""
    try:
        time = eta if isinstance(eta, datetime) else datetime.fromisoformat(eta.replace("Z", "+00:00"))
    except (AttributeError, TypeError, ValueError):
        return 0  # there is none, or it is left to the worker
    if time.tzinfo is None:
        time = time.replace(tzinfo=UTC)
    return (time - datetime.now(UTC)).total_seconds()
