"""Lets a task keep its job until its end, retries included, if the settings of its queue need that.

By default Celery acknowledges a task before it runs, and a retry is a new message. The first defeats
ORDERED, ACTIVE and BREAKER. The second loses the order, or the task itself if a quota refuses it.

So on such queues the worker's main process acknowledges at the end, and answers a retry with NACK.
The process that runs the task withholds the message of the retry. If the job cannot stand in for
that message, this process adds it and acknowledges the job itself, so that the NACK changes nothing.
"""

import hashlib
import logging
import math
from typing import Any, Callable, Dict

from kombu.exceptions import OperationalError

from . import celery_tasks
from .client import SECONDS_MAX
from .errors import QueueFull, code
from .message import seconds_until

log = logging.getLogger("disqo")

_SETTINGS = {"ordered", "active", "groupactive", "breaker", "maxjobs", "maxbytes", "groupmaxjobs"}
_REFUSAL_PAUSE = 5  # seconds that a task waits if the broker has refused its retry

# Properties of a delivered message, which Celery passes to the process that runs the task.
_QUEUE = "disqo_kept_in"  # the queue, if the task keeps its job
_ARGUMENTS = "disqo_arguments"  # their digest


class Refused(OperationalError):  # type: ignore[misc]
    """The broker has refused a message, for example because of a PAUSE."""


class Full(Refused, QueueFull):
    """The queue has as many jobs as its quota allows."""


def refusal(reply: Exception) -> Refused:
    """Return the error for a refused message."""
    return Full(str(reply)) if code(reply) == "MAXLEN" else Refused(str(reply))


def prepare(message: Dict[str, Any], queue: str, tries: int, settings: Dict[str, Any]) -> None:
    """Mark a delivered task that keeps its job. NACK cannot change a body, so the broker counts its retries."""
    headers = message["headers"]
    retries = headers.get("retries") or 0
    if _SETTINGS.isdisjoint(settings) or not isinstance(retries, int):
        message["properties"].pop(_QUEUE, None)
    else:
        message["properties"][_QUEUE] = queue
        headers["retries"] = retries + tries


def on_received(request: Any, **_: Any) -> None:
    """Take over the acknowledgement of a marked task. It runs in the main process of a worker."""
    properties = request.message.properties
    if _QUEUE not in properties:
        return
    properties[_ARGUMENTS] = _digest(request.args, request.kwargs)
    on_accepted, on_success, on_failure = request.on_accepted, request.on_success, request.on_failure
    on_timeout, acks_early = request.on_timeout, not request.task.acks_late

    def accepted(*args: Any, **kwargs: Any) -> None:
        before, request.acknowledged = request.acknowledged, True
        try:
            on_accepted(*args, **kwargs)
        finally:
            request.acknowledged = before

    def ended(handle: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        try:
            return handle(*args, **kwargs)
        finally:
            if acks_early:
                request.acknowledge()

    def failed(info: Any, *args: Any, **kwargs: Any) -> Any:
        _keep_job(request.message, info)
        return ended(on_failure, info, *args, **kwargs)

    if acks_early:
        request.on_accepted = accepted
    request.on_failure = failed
    request.on_success = lambda *args, **kwargs: ended(on_success, *args, **kwargs)
    request.on_timeout = lambda soft, timeout: on_timeout(soft, timeout) if soft else ended(on_timeout, soft, timeout)


def _keep_job(message: Any, info: Any) -> None:
    """End the delivery of a task that has raised an error, if its work would be lost by an acknowledgement."""
    from celery.exceptions import Reject, Retry

    held, tag, error = message.channel.qos, message.delivery_tag, info.exception
    if type(error).__name__ == "ExceptionWithTraceback":  # since billiard 4
        error = error.exc
    if isinstance(error, Retry):
        seconds = error.when if isinstance(error.when, (int, float)) else seconds_until(error.when)
        held.retry(tag, min(max(0, math.ceil(seconds)), SECONDS_MAX), str(error))
    elif isinstance(error, Reject) and isinstance(error.reason, Refused):
        log.error("job %s comes again, because its retry was refused: %s", tag, error.reason)
        held.retry(tag, _REFUSAL_PAUSE, f"its retry was refused: {error.reason}")
    elif isinstance(error, Refused) and info.internal:
        held.bury(tag, f"the task is done, but the next one was refused: {error}")


def withhold(channel: Any, queue: str, message: Dict[str, Any], add: Callable[[], None]) -> bool:
    """Take care of a message if it is the retry of the running task. add makes a job of it."""
    if not celery_tasks.is_retry(message):
        return False
    from celery.signals import task_postrun

    request = celery_tasks.running()
    if _ARGUMENTS not in request.properties:
        add()
        return True
    task_postrun.connect(_on_postrun)
    same = request.properties[_QUEUE] == queue and request.properties[_ARGUMENTS] == _digest_of(channel, message)
    if same and celery_tasks.retry_throws():
        request.disqo_unless_retried = add  # the task may catch the exception
    else:
        add()
        request.disqo_if_retried = lambda: channel._client.tell("ACKJOB", [request.properties["delivery_tag"]])
    return True


def _on_postrun(task: Any, state: str, **_: Any) -> None:
    """Do what withhold has left for the end of a task."""
    action = getattr(task.request, "disqo_if_retried" if state == "RETRY" else "disqo_unless_retried", None)
    if action:
        action()


def _digest_of(channel: Any, message: Dict[str, Any]) -> str:
    args, kwargs, _ = channel.Message(message, channel=channel, accept={message["content-type"]}).decode()
    return _digest(args, kwargs)


def _digest(args: Any, kwargs: Any) -> str:
    return hashlib.sha256(repr((list(args), kwargs)).encode(errors="backslashreplace")).hexdigest()
