"""Lets the next steps of a finished task wait in the broker, while their queue is paused or there is no room.

The task's job goes back with the steps in its body. A worker that gets it adds them instead of running the task. So
they occupy no process, and outlast the worker.
"""

import logging
from typing import Any, NamedTuple

from kombu.utils.json import dumps

from .._connections.node import Command
from .._worker.reasons import shorten, trace_of, with_trace
from ..errors import DisqoError
from . import retries
from .outbox import Step, may_pass

log = logging.getLogger("disqo")

CARRIED = "disqo_carried"  # the property of a message
_ROUNDS_PER_SECOND = 2  # the pause grows by a second after so many rounds
_PAUSE_MAX = 30  # seconds
_RERUN_PAUSE = 5  # seconds until the task runs again, if the broker refuses the new body


class Carried(NamedTuple):
    """What is left to do for a task that has ended."""

    steps: list[Step]
    failure: str | None  # why the task has failed, or None
    rounds: int  # how often the steps were refused since


def carry(channel: Any, tag: str, message: dict[str, Any], steps: list[Step], failure: str | None,
          rounds: int = 0) -> None:
    """Give the job of a task back with its steps. If the broker has no room for that, it comes again as it was."""
    properties = {**retries.unmarked(message["properties"]), CARRIED: Carried(steps, failure, rounds)}
    settings = channel._client.settings(channel._prefix + (channel.qos.queue_of(tag) or ""))
    place = [] if "ordered" in settings else ["YIELD"]  # the jobs behind it may free the room

    def unchanged(refusal: Exception) -> Command:
        log.error("job %s comes again as it was, because the broker takes neither it nor its next step: %s",
                  tag, refusal, exc_info=refusal)
        return ("NACK", "DELAY", _RERUN_PAUSE, "FREE", *place)

    seconds = min(1 + rounds // _ROUNDS_PER_SECOND, _PAUSE_MAX)
    ttl = channel._lifetime(settings).ttl(seconds)  # the steps must not expire while they wait
    channel.qos.finish(tag, "NACK", "DELAY", seconds, "TTL", ttl, "FREE", *place,
                       "BODY", dumps({**message, "properties": properties}), otherwise=unchanged)


def take(message: dict[str, Any]) -> Carried | None:
    """Remove what a message carries, and return it."""
    if CARRIED not in message["properties"]:
        return None
    steps, failure, rounds = message["properties"].pop(CARRIED)
    return Carried([Step(*step) for step in steps], failure, int(rounds))


def resume(channel: Any, tag: str, message: dict[str, Any], carried: Carried) -> None:
    """Add the steps that a job carries, and end it. It goes back with those that must still wait."""
    left: list[Step] = []
    refusing = set()
    for step in carried.steps:
        try:
            if step.queue not in refusing:
                step.add(channel)
                continue
        except Exception as e:  # a body can have any steps, and its job must not stay with the channel
            if not isinstance(e, DisqoError) or not may_pass(e):
                summary = f"the task is done, but the next one was refused: {e}"
                channel.qos.bury(tag, with_trace(summary, trace_of(e)), e)
                return
        refusing.add(step.queue)
        left.append(step)
    if left:
        carry(channel, tag, message, left, carried.failure, carried.rounds + 1)
    elif carried.failure:
        channel.qos.finish(tag, "ACKJOB", "FAILED", shorten(carried.failure))
    else:
        channel.qos.ack(tag)
