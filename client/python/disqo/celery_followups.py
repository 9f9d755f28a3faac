"""Lets accepted work go on: what Celery sends to continue a task is repeated until the broker has it, and added once.

Celery's own retry policy ends within a second. The chain would end with it, because no caller sees the error.
"""

import hashlib
import itertools
import logging
import math
import time
from typing import Any, Callable, Dict, Optional, TypeVar

import redis

from . import celery_attempts, celery_calls, celery_outbox, celery_process, celery_retries, celery_tasks
from .errors import Action, DisqoError, action, code
from .pauses import pauses

log = logging.getLogger("disqo")

T = TypeVar("T")

_MAIN_PROCESS_TIME = 30.0  # seconds of repeating outside a task, during which the worker starts no other one
_MEMORY_TIME = 10.0  # seconds that a task waits for the broker's memory before it gives its job back
_ABANDONED = "_disqo_abandoned"  # the attribute of a request that has left its next steps to another delivery
_FULL_SINCE = "_disqo_full_since"  # the attribute of a request with the time when it first found the broker full
_SENT = "_disqo_sent"  # the attribute of a request that counts how often it has sent each task


def key(message: Dict[str, Any]) -> Optional[str]:
    """Return a UNIQUE key that is the same in each delivery of the running task, or None for new work."""
    request = celery_tasks.running()
    if request is None or not celery_tasks.is_task(message) or not celery_calls.continues_work():
        return None
    headers = message["headers"]
    step = f"{headers['task']} {headers['id']} {headers.get('retries')}"
    sent = vars(request).setdefault(_SENT, {})
    sent[step] = sent.get(step, 0) + 1
    job = str(request.properties.get("delivery_tag")).partition(":")[0]
    kicks = celery_attempts.counters(request.properties).kicks
    return hashlib.sha256(f"{job} {kicks} {request.retries} {step} {sent[step]}".encode()).hexdigest()[:32]


def persist(send: Callable[[], T]) -> T:
    """Run a step of publishing. If it continues accepted work in a worker, repeat it after temporary errors."""
    try:
        return send()
    except (DisqoError, redis.RedisError) as e:
        if not _in_worker() or not celery_calls.continues_work() or not celery_outbox.may_pass(e):
            raise
        error = e
    celery_retries.set_unsent(True)
    log.warning("the next step of a task waits for the broker: %s", error)
    return _repeat(send, error)


def _repeat(send: Callable[[], T], error: Exception) -> T:
    from celery.exceptions import SoftTimeLimitExceeded

    end = math.inf if celery_tasks.running() else time.monotonic() + _MAIN_PROCESS_TIME
    for wait in itertools.takewhile(lambda _: time.monotonic() < end and not _must_stop(), pauses()):
        try:
            time.sleep(wait)
            result = send()
        except SoftTimeLimitExceeded:
            continue  # the limit is for the task's own work
        except (DisqoError, redis.RedisError) as e:
            if celery_outbox.may_pass(e):
                error = e
                continue
            celery_retries.set_unsent(_has_abandoned())
            raise
        celery_retries.set_unsent(_has_abandoned())
        return result
    raise celery_retries.Refused(str(error)) from error  # kombu does not repeat this one


def add(send: Callable[[], str]) -> Optional[str]:
    """Add the job of a follow-up, and return its id. It is None if the broker is full, and the job is added later.

    Tasks must not wait long for memory, because only running them frees it. Nor must they fail. So a task that has
    its job comes again, and other messages go to the outbox.
    """
    if _has_abandoned():
        return None
    try:
        return send()
    except redis.ResponseError as e:
        if not _is_full(e) or not _in_worker():
            raise
        is_step = not celery_calls.sends_result()
        if is_step and celery_retries.keeps_job():
            _abandon_in_time(e)
        else:
            log.warning("the next step of a task waits for the broker: %s", e)
            celery_outbox.put(send, delays_stop=is_step)
        return None


def _abandon_in_time(error: Exception) -> None:
    """Raise the error, so that persist repeats the step, until the running task has waited long enough."""
    request = vars(celery_tasks.running())
    waited = time.monotonic() - request.setdefault(_FULL_SINCE, time.monotonic())
    if waited < _MEMORY_TIME or not celery_retries.set_unsent(True):
        raise error
    log.error("task %s runs again, because the broker has no room for its next step: %s", request["id"], error)
    request[_ABANDONED] = True


def _has_abandoned() -> bool:
    return hasattr(celery_tasks.running(), _ABANDONED)


def _is_full(error: Exception) -> bool:
    others_are_full = code(error) == "NOREPL" and "memory" in str(error)
    quota_of_old_node = code(error) == "MAXLEN"
    return others_are_full or quota_of_old_node or action(error) is Action.OTHER_NODE_IF_ACCEPTED


def _in_worker() -> bool:
    return bool(celery_process.consumer() or celery_tasks.running())


def _must_stop() -> bool:
    return celery_process.is_overdue() and not _is_only_copy()


def _is_only_copy() -> bool:
    """Whether giving up loses work, because the running task was acknowledged when it started."""
    return bool(celery_tasks.running()) and not celery_retries.keeps_job() and not celery_calls.sends_result()
