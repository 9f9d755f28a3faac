"""Lets accepted work go on: what Celery sends to continue a task is repeated until the broker has it, and added once.

Celery's own retry policy ends within a second. The chain would end with it, because no caller sees the error.
"""

import hashlib
import itertools
import logging
import math
import time
from collections.abc import Callable
from typing import Any, TypeVar

import redis
from kombu.utils.json import dumps

from .._connections.pauses import pauses
from ..errors import Action, DisqoError, action, code
from . import attempts, calls, outbox, process, retries, tasks
from .outbox import Step

log = logging.getLogger("disqo")

T = TypeVar("T")

_MAIN_PROCESS_TIME = 30.0  # seconds of repeating outside a task, during which the worker starts no other one
_WAITING = "_disqo_waiting"  # the attribute of a request with the queues for which it has left steps
_SENT = "_disqo_sent"  # the attribute of a request that counts how often it has sent each task


def key(message: dict[str, Any]) -> str | None:
    """Return a UNIQUE key that is the same in each delivery of the running task, or None for new work."""
    request = tasks.running()
    if request is None or not tasks.is_task(message) or not calls.continues_work():
        return None
    headers = message["headers"]
    step = f"{headers['task']} {headers['id']} {headers.get('retries')}"
    sent = vars(request).setdefault(_SENT, {})
    sent[step] = sent.get(step, 0) + 1
    job = str(request.properties.get("delivery_tag")).partition(":")[0]
    kicks = attempts.counters(request.properties).kicks
    return hashlib.sha256(f"{job} {kicks} {request.retries} {step} {sent[step]}".encode()).hexdigest()[:32]


def persist(send: Callable[[], T]) -> T:
    """Run a step of publishing. If it continues accepted work in a worker, repeat it after temporary errors."""
    try:
        return send()
    except DisqoError as e:
        if not in_worker() or not calls.continues_work() or not outbox.may_pass(e):
            raise
        error = e
    retries.set_unsent(True)
    log.warning("the next step of a task waits for the broker: %s", error, exc_info=error)
    return _repeat(send, error)


def _repeat(send: Callable[[], T], error: Exception) -> T:
    from celery.exceptions import SoftTimeLimitExceeded

    end = math.inf if tasks.running() else time.monotonic() + _MAIN_PROCESS_TIME
    for wait in itertools.takewhile(lambda _: time.monotonic() < end and not _must_stop(), pauses()):
        try:
            time.sleep(wait)
            result = send()
        except SoftTimeLimitExceeded:
            continue  # the limit is for the task's own work
        except DisqoError as e:
            if outbox.may_pass(e):
                error = e
                continue
            retries.set_unsent(False)
            raise
        retries.set_unsent(False)
        return result
    raise retries.Refused(str(error)) from error  # kombu does not repeat this one


def add(channel: Any, step: Step) -> str | None:
    """Add the job of a follow-up, and return its id. It is None if there is no room for it, and it is added later.

    A task must not wait for a paused queue, because other queues need its process. Nor must it wait for memory,
    because only running tasks frees that. Nor must it fail.
    """
    request = tasks.running()
    waiting = vars(request).setdefault(_WAITING, set()) if request else set()
    if step.queue in waiting and _leave(channel, step):  # it must not overtake the others
        return None
    try:
        return step.add(channel)
    except redis.ResponseError as e:
        if not _has_no_room(e) or not in_worker() or not _leave(channel, step):
            raise
        log.warning("the next step of a task waits for the broker: %s", e, exc_info=e)
        waiting.add(step.queue)
        return None


def _leave(channel: Any, step: Step) -> bool:
    """Let a step wait outside its task: with the task's job if possible, and else in memory. False means neither."""
    if calls.sends_result():
        outbox.put(channel, step, delays_stop=False)
    elif retries.keeps_job():
        return process.is_broker(channel.identity) and retries.leave_step(dumps(step))
    elif not outbox.pass_to_main_process(channel, step):
        outbox.put(channel, step, delays_stop=True)
    return True


def _has_no_room(error: Exception) -> bool:
    others_are_full = code(error) == "NOREPL" and "memory" in str(error)
    queue_refuses = code(error) in ("PAUSED", "MAXLEN")  # a quota refuses a follow-up if its user lacks +getjob
    return others_are_full or queue_refuses or action(error) is Action.PASS_FULL_NODE


def in_worker() -> bool:
    """Whether this is the main process of a worker, or runs one of its tasks."""
    return bool(process.consumer() or tasks.running())


def _must_stop() -> bool:
    return process.is_overdue() and not _is_only_copy()


def _is_only_copy() -> bool:
    """Whether giving up loses work, because the running task was acknowledged when it started."""
    return bool(tasks.running()) and not retries.keeps_job() and not calls.sends_result()
