"""Takes a retry from the process that runs a task to the worker's main process, which has the lease of its job.

Celery publishes a retry while the task runs. The job can take the new body only when the task has ended. In between,
the message waits in a file, in shared memory if possible. The pool's own pipe would not do: nothing arrives through it
if the task's error cannot be pickled, or if its process is killed after retry().

An empty file tells the main process in the same way that a task has not got its next step to the broker. A third one
has the steps that the broker has no room for.
"""

import contextlib
import functools
import os
import tempfile
from typing import Any, NamedTuple
from uuid import UUID, uuid4

from kombu.exceptions import OperationalError
from kombu.utils.json import dumps, loads

from .._kombu.options import warn_once
from .._worker.reasons import describe, trace_of, with_trace
from ..client import Client
from ..errors import Action, DisqoError, QueueFull, action, code
from . import attempts, calls, chords, maxtries, tasks
from .maxtries import Exhausted, Limit

# The property of a task that keeps its job: its queue, and the name of the file for its retry. Celery passes
# properties to the process that runs the task.
_KEPT = "disqo_kept"
_UNSENT = ".unsent"  # the suffix of the empty file
_STEPS = ".steps"  # the suffix of the file with a step on each line
_SHARED_MEMORY = "/dev/shm"


class Refused(OperationalError, DisqoError):  # type: ignore[misc]
    """The broker has refused a message, for example because of a PAUSE."""


class Full(Refused, QueueFull):
    """The queue has as many jobs as its quota allows."""


class NotReady(Refused):
    """The broker cannot take messages for the moment, as during a failover. kombu's retry policy applies."""


def refusal(reply: Exception) -> Refused:
    """Return the error for a refused message."""
    if action(reply) not in (Action.GIVE_UP, Action.PASS_FULL_NODE):
        return NotReady(str(reply))
    return Full(str(reply)) if code(reply) == "MAXLEN" else Refused(str(reply))


class Attempt(NamedTuple):
    """The next attempt of a task."""

    message: dict[str, Any]
    error: str | None  # None if the task only waits
    bounded: bool  # whether it may block an ORDERED group while it waits
    limit: Limit | None = None  # if there is one, the attempt runs only after KICK
    given_up: bool = False  # whether retry() has told the task so


def expect(properties: dict[str, Any], queue: str) -> None:
    """Let a delivered task hand over its retry, if that goes to the same queue."""
    properties[_KEPT] = [queue, uuid4().hex]


def unmarked(properties: dict[str, Any]) -> dict[str, Any]:
    """Return the properties without what expect has added, which is valid for only one delivery."""
    return {name: value for name, value in properties.items() if name != _KEPT}


def hand_over(client: Client, prefix: str, queue: str, message: dict[str, Any]) -> bool:
    """Leave a message to the main process if it can become the body of the running task's job.

    It raises Exhausted if the job has no try left for that retry.
    """
    properties = tasks.running().properties if tasks.is_retry(message) else {}
    kept_in, name = properties.get(_KEPT, (None, ""))
    if kept_in != queue:
        return False
    error = calls.retry_error()
    bounded = calls.retry_is_bounded() and not chords.is_poll(message)
    # The error of retry(exc=...) has no traceback if it was never raised.
    reason = None if error is None else with_trace(describe(error), trace_of(error) or calls.retry_stack())
    limit = None
    if reason:
        tries = attempts.counters(properties).tries
        limit = maxtries.reached(client, prefix + queue, properties["delivery_tag"], tries)
    given_up = limit is not None and calls.retry_can_give_up()
    written = _write(name, dumps([message, reason, bounded, list(limit or ()), given_up]))
    # autoretry_for may catch the error of a retry that has given up, and retry again.
    if given_up and os.path.exists(_path(name)):
        raise Exhausted(*calls.retry_call())
    return written


def _write(name: str, text: str) -> bool:
    try:
        with open(_path(name), "x", encoding="utf-8", opener=functools.partial(os.open, mode=0o600)) as file:
            file.write(text)
    except FileExistsError:
        return False  # the task retries twice, which takes two jobs
    except OSError as e:
        warn_once(f"a retry is a new job, because the worker cannot write to {_SHARED_MEMORY} or TMPDIR: {e.strerror}")
        return False
    return True


def take(properties: dict[str, Any]) -> Attempt | None:
    """Return the retry that a task has handed over, once. If the file is incomplete, hand_over has not succeeded."""
    with contextlib.suppress(FileNotFoundError, ValueError):
        with open(_path(properties[_KEPT][1]), encoding="utf-8") as file:
            os.unlink(file.name)
            message, error, bounded, limit, given_up = loads(file.read())
            return Attempt(message, error, bounded, Limit(*limit) if limit else None, given_up)
    return None


def keeps_job() -> bool:
    """Whether a task runs in this thread, and keeps its job until it ends."""
    request = tasks.running()
    return request is not None and _KEPT in request.properties


def path_of(properties: dict[str, Any]) -> str | None:
    """Return how the names of a delivery's files begin, or None if its task does not keep its job."""
    return _path(properties[_KEPT][1]) if _KEPT in properties else None


def set_unsent(unsent: bool) -> bool:
    """Note whether the running task has yet to send its next step. Return whether its job comes again if it ends."""
    if not keeps_job():
        return False
    properties = tasks.running().properties
    if not unsent:
        take_unsent(properties)
        return False
    try:
        os.close(os.open(_path(properties[_KEPT][1]) + _UNSENT, os.O_CREAT | os.O_WRONLY, 0o600))
    except OSError as e:
        warn_once(f"an outage can end a chain: the worker cannot write to {_SHARED_MEMORY} or TMPDIR: {e.strerror}")
        return False
    return True


def take_unsent(properties: dict[str, Any]) -> bool:
    """Return whether a task was still waiting to send its next step, once."""
    try:
        os.unlink(_path(properties[_KEPT][1]) + _UNSENT)
    except OSError:
        return False
    return True


def leave_step(step: str) -> bool:
    """Leave a step to the main process, if the running task keeps its job. Return whether that has worked."""
    path = _path(tasks.running().properties[_KEPT][1]) + _STEPS
    try:
        with open(path, "a", encoding="utf-8", opener=functools.partial(os.open, mode=0o600)) as file:
            file.write(f"\n{step}")  # the line before it may be incomplete
    except OSError as e:
        warn_once(f"a step waits in its task: the worker cannot write to {_SHARED_MEMORY} or TMPDIR: {e.strerror}")
        return False
    return True


def take_steps(properties: dict[str, Any]) -> list[Any]:
    """Return the steps that a task has left, once. If a line is incomplete, leave_step has not succeeded."""
    steps = []
    with contextlib.suppress(FileNotFoundError), open(_path(properties[_KEPT][1]) + _STEPS, encoding="utf-8") as file:
        os.unlink(file.name)
        for line in file:
            with contextlib.suppress(ValueError):
                steps.append(loads(line))
    return steps


def _path(name: str) -> str:
    folder = _SHARED_MEMORY if os.access(_SHARED_MEMORY, os.W_OK) else tempfile.gettempdir()
    return os.path.join(folder, f"disqo-retry-{UUID(name)}")
