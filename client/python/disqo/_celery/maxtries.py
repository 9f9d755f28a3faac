"""Lets a task fail in Celery when MAXTRIES ends its job. Otherwise its result would stay RETRY, and no handler run.

kombu can be used without Celery, so Celery is imported only in a process that is a worker.
"""

import functools
import logging
import sys
from collections.abc import Callable
from typing import Any, NamedTuple

from .._worker.failures import show
from ..client import Client

log = logging.getLogger("disqo")


class Limit(NamedTuple):
    """The MAXTRIES that a job has reached."""

    tries: int
    certain: bool  # False if it is that of the queue, which may have changed since the job was added


class Exhausted(Exception):
    """Stops a retry that is being published. Its arguments are the exc and the signature of that retry."""


def reached(client: Client, queue: str, delivery: str, tries: int) -> Limit | None:
    """Return the limit that ends a job if this delivery fails after so many earlier ones, or None."""
    job = show(client, delivery)
    most = job["max-tries"] if job else client.settings(queue).get("maxtries", 0)
    return Limit(most, certain=job is not None) if 0 < most <= tries + 1 else None


def extend_retry() -> None:
    """Let Task.retry give up after Exhausted, if this process is a worker. Call it before the pool forks."""
    if "celery.worker" in sys.modules:
        _extend_retry_once()


@functools.lru_cache(maxsize=1)
def _extend_retry_once() -> None:
    from celery.app.task import Task

    Task.retry = _giving_up(Task.retry)


def _giving_up(retry: Callable[..., Any]) -> Callable[..., Any]:
    """Celery turns each error of a transport into Reject. The wrapper raises what retry does at max_retries instead."""
    from celery.exceptions import Reject
    from celery.utils.serialization import raise_with_context

    @functools.wraps(retry)
    def retry_or_give_up(self: Any, *args: Any, **kwargs: Any) -> Any:
        try:
            return retry(self, *args, **kwargs)
        except Reject as e:
            if not isinstance(e.reason, Exhausted):
                raise
            error, signature = e.reason.args
        if error:
            raise_with_context(error)
        raise _exceeded(self, self.request.id, signature or self.request)

    return retry_or_give_up


def _exceeded(task: Any, task_id: str, call: Any) -> Any:
    text = f"{task.name}[{task_id}] has used up the MAXTRIES of its job"
    return task.MaxRetriesExceededError(text, task_args=call.args, task_kwargs=call.kwargs)


def report(request: Any, error: Any, info: Any) -> None:
    """Fail a task from the main process, after it has ended with an error that Celery expects to be retried."""
    from celery.exceptions import Reject, Retry, WorkerLostError
    from celery.signals import task_failure

    task = request.task
    if isinstance(error, (Reject, Retry)):
        cause = error.reason if isinstance(error, Reject) else error.exc
        error = cause if isinstance(cause, Exception) else _exceeded(task, request.id, request)
    task.request_stack.push(request._context)
    try:
        task.backend.mark_as_failure(
            request.id, error, info.traceback, request=request._context, store_result=request.store_errors)
        if not isinstance(error, WorkerLostError):  # as in Celery
            task.on_failure(error, request.id, request.args, request.kwargs, info)
        task_failure.send(sender=task, task_id=request.id, exception=error, args=request.args, kwargs=request.kwargs,
                          traceback=info.traceback, einfo=info)
        request.send_event("task-failed", exception=repr(error), traceback=info.traceback)
    except Exception:  # the application's handlers must not stop the worker
        log.exception("a failure handler of task %s has raised an error", request.id)
    finally:
        task.request_stack.pop()
