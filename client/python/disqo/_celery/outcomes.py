"""Tells the broker what has happened to a task. This runs in the main process of a worker.

Celery acknowledges successes, failures and retries alike, by default before the task runs. So the callbacks of a task's
request are wrapped, which all pools call. CELERY.md has the table of the outcomes.
"""

import functools
import inspect
import logging
import weakref
from collections.abc import Callable
from typing import Any

from celery import Task
from celery.exceptions import Ignore, Reject, Retry, TaskRevokedError, Terminated, TimeLimitExceeded, WorkerLostError
from celery.utils.serialization import get_pickled_exception
from celery.worker.state import task_ready
from kombu.utils.json import dumps

from .._connections.node import Command
from .._kombu.held import Held
from .._kombu.message import GROUP, seconds_until
from .._kombu.options import warn_once
from .._worker.failures import pause
from .._worker.leases import Fallback, repeats
from .._worker.reasons import describe, reason_of, shorten, trace_of, with_trace
from ..client import SECONDS_MAX
from ..errors import DisqoError, temporary
from . import attempts, keys, maxtries, outbox, process, retries, running
from .carrier import carry
from .maxtries import Limit
from .outbox import Step
from .retries import Attempt, Refused

log = logging.getLogger("disqo")

_REFUSAL_PAUSE = 5  # seconds that a task waits if its retry or its next step was refused
_NOT_RUN = ("<coroutine object ", "<async_generator object ")  # only the repr of a result reaches the main process
_INDIFFERENT = {"pattern", "ttl", "retry", "backoff", "onexpire"}  # fields of QGET that need no outcome


def on_received(sender: Any, request: Any, **_: Any) -> None:
    """Let a task keep its job until it ends. Without a reason for that, Celery's early acknowledgement stands."""
    channel = request.message.channel
    held = getattr(channel, "qos", None)
    queue = held.queue_of(request.message.delivery_tag) if isinstance(held, Held) else None
    if queue is None:
        return  # a broadcast, or a message of another broker
    request.execute_using_pool = functools.partial(_start, weakref.ref(request))
    settings = channel._client.settings(channel._prefix + queue)
    keeps_job = request.task.acks_late or keys.keying(request.message.properties).keeps_job
    if keeps_job or _defers_early_ack(channel, settings) or _cannot_run(request.task, sender.pool):
        _Delivery(request, queue, settings, prefetches=sender.prefetch_multiplier != 1).watch()


def _start(reference: Callable[[], Any], pool: Any, **kwargs: Any) -> Any:
    """Pass a prefetched task to the pool, unless its lease has ended while it waited."""
    request = reference()
    held, tag = request.message.channel.qos, request.message.delivery_tag
    if held.is_lost(tag):
        held.give_back(tag)
        task_ready(request)
        raise TaskRevokedError(request.id)  # the worker only frees its place in the pool
    held.started(tag)
    running.watch(held, tag, request.message.properties)
    return type(request).execute_using_pool(request, pool, **kwargs)


def _cannot_run(task: Any, pool: Any) -> bool:
    """Whether a task is async, and has neither a base class nor a pool that may await it."""
    run = getattr(task, "_orig_run", task.run)  # autoretry_for wraps the function
    is_async = inspect.iscoroutinefunction(run) or inspect.isasyncgenfunction(run)
    return is_async and type(pool).__module__.startswith("celery.") and task.__class__.__call__ is Task.__call__


def _defers_early_ack(channel: Any, settings: dict[str, Any]) -> bool:
    """Whether the tasks of a queue keep their jobs even without acks_late."""
    if attempts.is_strict(settings):
        return True
    needs_outcome = bool(channel.keep or settings.keys() - _INDIFFERENT)
    return needs_outcome and not channel.early_ack


class _Delivery:
    """One delivery of a task. Celery may report several ends of it, of which Held sends only the first."""

    def __init__(self, request: Any, queue: str, settings: dict[str, Any], prefetches: bool) -> None:
        self._request = request
        self._queue = queue
        self._settings = settings
        self._prefetches = prefetches  # whether the worker should fetch tasks while all its processes are busy
        self._channel = request.message.channel
        self._held: Held = self._channel.qos
        self._tag: str = request.message.delivery_tag
        self._properties: dict[str, Any] = request.message.properties
        self._error: Any = None  # what the task has raised
        self._info: Any = None  # the ExceptionInfo of that error, if there is one

    def watch(self) -> None:
        """Take over the acknowledgement."""
        request = self._request
        retries.expect(self._properties, self._queue)
        request._on_ack = self._on_ack
        request._on_reject = self._on_reject
        request.on_success = functools.partial(self._on_return, request.on_success)
        request.on_failure = functools.partial(self._on_return, request.on_failure)
        request.on_timeout = functools.partial(self._on_timeout, request.on_timeout)

    def _on_ack(self, *_: Any) -> None:
        starts = self._request.time_start and not self._request.task.acks_late
        if not starts:
            self._end(requeue=False)
        elif self._prefetches:
            self._held.exempt(self._tag)  # as Celery's early acknowledgement would

    def _on_reject(self, _logger: Any, _errors: Any, requeue: bool) -> None:
        if self._error is None:
            self._error = Reject("by the worker", requeue)
        self._end(requeue)

    def _on_return(self, handle: Callable[..., Any], result: Any, *args: Any, **kwargs: Any) -> Any:
        """result is an ExceptionInfo, or a tuple of whether the task has failed, its value or info, and its runtime."""
        failed, info = result[:2] if isinstance(result, tuple) else (True, result)
        if failed:
            wrapped = type(info.exception).__name__ == "ExceptionWithTraceback"  # since billiard 4
            self._info, self._error = info, info.exception.exc if wrapped else info.exception
        elif str(info).startswith(_NOT_RUN):
            self._held.bury(self._tag, "Celery does not run async tasks: call asyncio.run() in a plain function")
        elif self._held.queue_of(self._tag) is None:
            self._held.ack_late(self._tag)
        return self._end_after(handle, result, *args, **kwargs)

    def _on_timeout(self, handle: Callable[..., Any], soft: bool, timeout: float) -> Any:
        if soft:
            return handle(soft, timeout)
        self._error = TimeLimitExceeded(timeout)
        return self._end_after(handle, soft, timeout)

    def _end_after(self, handle: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        try:
            return handle(*args, **kwargs)
        finally:
            # If Celery leaves a message unacknowledged, it expects the broker to deliver it again.
            self._end(requeue=not self._request.acknowledged)

    def _end(self, requeue: bool) -> None:
        running.unwatch(self._properties)
        error, attempt = self._error, retries.take(self._properties)
        unsent = retries.take_unsent(self._properties)
        steps = [Step(*step) for step in retries.take_steps(self._properties)]
        if steps and self._wait_with_job(steps, has_ended=not (attempt or unsent or requeue)):
            return
        if self._held.queue_of(self._tag) is None:
            return
        failure = self._failure()
        if attempt and attempt.limit:
            self._end_last_try(attempt, attempt.limit, failure)
        elif attempt:
            self._retry(attempt._replace(error=attempt.error or failure))
        elif unsent:
            self._held.finish(self._tag, "NACK", "DELAY", _REFUSAL_PAUSE, "FREE", *self._behind_others())
        elif self._is_cancelled():
            self._held.give_back(self._tag)
        elif requeue:
            self._requeue(failure)
        elif isinstance(error, Reject) and isinstance(error.reason, Refused):
            self._held.finish(self._tag, *self._repeat(_REFUSAL_PAUSE, error.reason))
        elif isinstance(error, Refused) and self._info.internal:
            summary = f"the task is done, but the next one was refused: {error}"
            self._held.bury(self._tag, with_trace(summary, self._trace()), error)
        elif "breaker" in self._settings and self._is_discarded():
            self._held.ack(self._tag)  # BREAKER would count FAILED
        else:
            self._held.finish(self._tag, *_acknowledgement(failure))

    def _wait_with_job(self, steps: list[Step], has_ended: bool) -> bool:
        """Take care of the steps that the task has left. Return whether its job waits with them in the broker."""
        can_go_back = self._held.queue_of(self._tag) is not None and repeats(self._tag)
        if can_go_back and isinstance(self._error, (WorkerLostError, TimeLimitExceeded)):
            self._held.finish(self._tag, "NACK", "DELAY", _REFUSAL_PAUSE, "FREE")  # it may have had more steps
        elif can_go_back and has_ended and not isinstance(self._error, Refused):
            discarded = "breaker" in self._settings and self._is_discarded()
            message = self._request.message.serializable()
            carry(self._channel, self._tag, message, steps, None if discarded else self._failure())
        else:
            for step in steps:
                outbox.put(self._channel, step, delays_stop=True)
            return False
        return True

    def _is_cancelled(self) -> bool:
        """Whether the worker has ended the task. A supervisor's SIGTERM often reaches the pool's processes too."""
        if isinstance(self._error, Ignore) and self._error.args == (running.CANCELLED,):
            return True
        if isinstance(self._error, WorkerLostError):
            return process.stopping_for() > 0
        return self._error is not None and getattr(self._request, "_already_cancelled", False)

    def _is_discarded(self) -> bool:
        """Whether the task was dropped on purpose, which says nothing about the health of its queue."""
        if isinstance(self._error, Reject):
            return self._info is not None and not isinstance(self._error.reason, BaseException)
        return isinstance(get_pickled_exception(self._error), tuple(self._request.task.throws))

    def _end_last_try(self, attempt: Attempt, limit: Limit, failure: str | None) -> None:
        """End a task whose retry is beyond MAXTRIES. The dead job keeps that retry for KICK."""
        warn_once(f"MAXTRIES {limit.tries} of queue {self._queue} ends tasks that have retries left. "
                  "Set MAXTRIES above max_retries")
        is_retry = isinstance(self._error, Retry)
        recovered = failure is None or is_retry  # by catching the error of retry()
        if attempt.given_up and recovered:
            self._held.finish(self._tag, *_acknowledgement(failure))
            return
        if is_retry:
            maxtries.report(self._request, self._error, self._info)
        burial: Command = ("BURY", "REASON", shorten(str(attempt.error)))
        if limit.certain:
            self._give_back(attempt, 0, self._times(attempt), lambda _: burial)
        else:
            self._held.finish(self._tag, *burial)

    def _failure(self) -> str | None:
        """Return why the task has failed, or None. A revoked task says nothing about the health of its queue."""
        error = self._error.exc if isinstance(self._error, Retry) else self._error
        if error is None or isinstance(error, (Ignore, Terminated)) or self._request._already_revoked:
            return None
        return with_trace(f"Reject: {error.reason!r}" if isinstance(error, Reject) else describe(error), self._trace())

    def _trace(self) -> str:
        """Return the traceback of the task. Only its text survives the way from another process."""
        return str(self._info.traceback) if self._info is not None else trace_of(self._error)

    def _retry(self, attempt: Attempt) -> None:
        """Let the job come again as the retry."""
        as_new_job = functools.partial(self._retry_as_new_job, attempt, _delay(attempt))
        reply = self._set_priority(attempt.message)
        if isinstance(reply, Exception):
            self._held.finish(self._tag, *as_new_job(reply))
        else:
            self._give_back(attempt, 0, self._times(attempt), as_new_job)

    def _times(self, attempt: Attempt) -> Command:
        lifetime = self._channel._lifetime(self._settings)
        seconds = lifetime.delay(_delay(attempt))
        return ("DELAY", seconds, "TTL", lifetime.ttl(seconds))

    def _set_priority(self, message: dict[str, Any]) -> Any:
        priority = self._channel._priority(message)
        if "ordered" in self._settings or priority == self._channel._priority({"properties": self._properties}):
            return None
        return self._channel._client._tell("PROMOTE", [self._tag.partition(":")[0]], "PRIORITY", priority)[0]

    def _retry_as_new_job(self, attempt: Attempt, seconds: int, refusal: Exception) -> Command:
        """Add the retry, and return the command that ends the delivery."""
        log.warning("the retry of job %s is a new job: %s", self._tag, refusal, exc_info=refusal)
        kicks = attempts.counters(self._properties).kicks
        key = f"{self._tag.partition(':')[0]} {kicks} {attempt.message['headers'].get('retries')}"
        try:
            self._channel._add(self._queue, attempt.message, key, followup=True)
        except DisqoError as e:
            counts = (attempt.error or attempt.bounded) and not temporary(e)
            return (*self._repeat(max(1, seconds), e), *([] if counts else ["FREE"]), *self._behind_others())
        return _acknowledgement(attempt.error)

    def _behind_others(self) -> Command:
        """Return the option of NACK for a job that waits for room. The jobs behind it may free that room."""
        return [] if "ordered" in self._settings else ["YIELD"]

    def _repeat(self, seconds: int, refusal: Exception) -> Command:
        log.error("job %s comes again as it was, because its retry was refused: %s", self._tag, refusal,
                  exc_info=refusal)
        return ("NACK", "DELAY", seconds, "REASON", shorten(f"its retry was refused: {refusal}"))

    def _requeue(self, failure: str | None) -> None:
        """Let the same attempt come again: at once the first time, and then after pauses."""
        if failure is None:  # the worker has cancelled the task
            self._held.give_back(self._tag)
            return
        redeliveries = attempts.counters(self._properties).redeliveries
        delay: Command = ["DELAY", pause(redeliveries)] if redeliveries else []
        unchanged: Command = ("NACK", *delay, "REASON", shorten(failure))
        limit = self._limit_of_requeue()
        if limit:
            maxtries.report(self._request, self._error, self._info)
        if limit and not limit.certain:
            self._held.bury(self._tag, failure, self._error)
        elif isinstance(self._error, Reject):
            attempt = Attempt(self._request.message.serializable(), failure if self._has_cause() else None, False)
            free: Command = ("NACK", "DELAY", max(1, pause(redeliveries)), "FREE")
            if_full = unchanged if attempt.error else free
            self._give_back(attempt, redeliveries + 1, delay, lambda e: if_full if temporary(e) else unchanged)
        else:
            self._held.finish(self._tag, *unchanged)

    def _limit_of_requeue(self) -> Limit | None:
        """Return the limit that ends a task which Celery requeues without marking it as failed."""
        rejected = isinstance(self._error, Reject) and self._has_cause()
        if not rejected and not isinstance(self._error, WorkerLostError):
            return None
        tries = attempts.counters(self._properties).tries
        return maxtries.reached(self._channel._client, self._channel._prefix + self._queue, self._tag, tries)

    def _has_cause(self) -> bool:
        """Whether a Reject was raised because of an error. Of its context, only the text survives pickling."""
        chained = self._info is not None and self._info.traceback.count("Traceback (most recent call last)") > 1
        return chained or isinstance(self._error.reason, BaseException)

    def _give_back(self, attempt: Attempt, redeliveries: int, times: Command, otherwise: Fallback) -> None:
        kicks, tries, _ = attempts.counters(self._properties)
        properties = retries.unmarked(attempt.message["properties"])
        attempts.note(properties, attempts.Counters(kicks, tries + bool(attempt.error), redeliveries))
        outcome: Command = ["REASON", shorten(attempt.error)] if attempt.error else ["FREE"]
        place = [] if self._keeps_place(attempt) else ["YIELD"]
        body = dumps({**attempt.message, "properties": properties})
        self._held.finish(self._tag, "NACK", *times, *outcome, *place, "BODY", body, otherwise=otherwise)

    def _keeps_place(self, attempt: Attempt) -> bool:
        """Whether the job stays ahead of later ones. A task that waits may be waiting for one of them."""
        if "ordered" not in self._settings:
            return bool(attempt.error and self._properties.get(GROUP))
        return bool(attempt.error or attempt.bounded)


def _delay(attempt: Attempt) -> int:
    """Return the seconds until an attempt is due. If they are rounded down, the next worker waits for the rest."""
    return min(max(0, round(seconds_until(attempt.message["headers"].get("eta")))), SECONDS_MAX - 1)


def _acknowledgement(failure: str | None) -> Command:
    return ["ACKJOB", "FAILED", shorten(failure)] if failure else ["ACKJOB"]


def on_decode_error(handle: Callable[[Any, Exception], None], message: Any, error: Exception) -> None:
    """End a message whose arguments cannot be decoded as failed. Celery would acknowledge it."""
    held = getattr(message.channel, "qos", None)
    if isinstance(held, Held):
        held.finish(message.delivery_tag, *_acknowledgement(reason_of(error)))
    handle(message, error)
