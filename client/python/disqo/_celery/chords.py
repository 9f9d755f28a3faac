"""The poll of a chord: with most result backends, Celery first sends a task that retries until all parts are done.

If the broker then refuses a part, that task would poll for ever, and keep its place in the quota.
"""

import logging
from typing import Any

from ..client import Client
from . import calls
from .tasks import is_task

log = logging.getLogger("disqo")

_POLL = "_disqo_poll"  # the attribute of a chord with the id of its poll's job


def is_poll(message: dict[str, Any]) -> bool:
    """Whether a message is the poll of a chord."""
    return is_task(message) and message["headers"]["task"] == "celery.chord_unlock"


def note(message: dict[str, Any], job: str | None) -> None:
    """Remember the job of a message if it is the poll of the chord that is being sent."""
    if is_poll(message):
        for chord in calls.chords()[:1]:
            setattr(chord, _POLL, job)


def abandon(client: Client, refused: dict[str, Any]) -> None:
    """End the polls of the chords that cannot finish without a refused message."""
    note(refused, None)  # the same signature may have been sent before
    for chord in calls.chords():
        job = vars(chord).pop(_POLL, None)
        reply = client._tell("ACKJOB", [job])[0] if job else None
        if isinstance(reply, Exception):
            log.error("job %s polls for a chord that was refused; delete it, because ACKJOB has failed: %s", job, reply,
                      exc_info=reply)
