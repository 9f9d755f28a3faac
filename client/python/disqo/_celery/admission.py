"""Decides when a worker of Celery may take tasks, so that one that kills the worker takes no others with it.

The broker counts a try for each job of a lost worker. So a worker does not prefetch where tries can end a job, and it
runs a suspect alone: a task that may have killed a worker before. All of this runs in the thread that fetches.
"""

import functools
import time
from collections.abc import Callable, Sequence
from typing import Any

from .._kombu.held import Held
from .._kombu.message import decode
from ..client import Client
from ..job import Job, is_suspect
from . import calls, process, tasks

_ENDS_JOBS = {"maxtries", "maxcrashes"}  # fields of QGET
_ISOLATION_TIME = 600.0  # seconds for which each step of an isolation may hold up other tasks
_POLL_TIME = 0.05  # seconds. Nothing signals the end of a task that was acknowledged when it started.


class Admission:
    """Limits the channel from which a worker gets its tasks. It has no effect on other channels."""

    def __init__(self, channel: Any, fetches: Callable[[], bool]) -> None:
        self._channel = channel
        self._client: Client = channel._client
        self._held: Held = channel.qos
        self._fetches = fetches  # waits end when it returns False

    def room(self, queues: Sequence[str], count: int) -> int:
        """Wait until the worker may fetch, and return how many jobs, up to count. It is 0 if the channel has closed."""
        consumer = self._consumer()
        if self.may_prefetch(queues):
            return count

        def free() -> int:
            return _slots(consumer) - len(self._busy())

        if not self._wait(lambda: free() > 0 and not process.stopping_for()):
            return 0
        count = max(0, min(count, free()))
        self._held.await_quick_reports()  # the next task could kill the worker, and cost finished ones a try
        return count

    def may_prefetch(self, queues: Sequence[str]) -> bool:
        """Whether tasks may wait in the worker: no queue ends a job because its worker was lost."""
        return not self._consumer() or all(_ENDS_JOBS.isdisjoint(self._client.settings(queue)) for queue in queues)

    def first_suspect(self, jobs: Sequence[Job]) -> Job | None:
        """Return the first job that must run alone, or None."""
        if not self._consumer() or process.tasks_join():
            return None
        return next((job for job in jobs if is_suspect(self._client, job) and self._may_have_started(job)), None)

    def run_alone(self, tag: str, deliver: Callable[[], None]) -> None:
        """Deliver a job when all others have been reported, and wait until it has ended."""
        self._isolate(lambda: self._busy() <= {tag})
        self._held.await_reports()
        deliver()
        self._isolate(lambda: tag not in self._held.unfinished())

    def _isolate(self, until: Callable[[], bool]) -> None:
        """Fetch nothing until a condition holds. The wait is bounded, because tasks may depend on each other."""
        end = time.monotonic() + _ISOLATION_TIME
        self._wait(lambda: until() or process.tasks_join() or time.monotonic() > end)

    def _may_have_started(self, job: Job) -> bool:
        """A task that is acknowledged when it starts comes again only if it was prefetched."""
        try:
            message = decode(job.body)
        except ValueError:
            return False
        name = str(message["headers"]["task"]) if tasks.is_task(message) else None
        task = process.consumer().app.tasks.get(name)
        return bool(not task or task.acks_late or self._channel.keep or self._client.settings(job.queue))

    def _consumer(self) -> Any:
        consumer = process.consumer()
        source = consumer.task_consumer if consumer else None
        return consumer if source and source.channel is self._channel else None

    def _busy(self) -> set[str]:
        """Return the tags of the tasks that occupy the pool or wait for it."""
        requests = process.consumer().controller.state.requests.copy().values()
        return self._held.unfinished() | {request.message.delivery_tag for request in requests if _runs(request)}

    def _wait(self, condition: Callable[[], bool]) -> bool:
        while self._fetches():
            self._held.changed.clear()
            if condition():
                return True
            self._held.changed.wait(_POLL_TIME)
        return False


@functools.lru_cache(maxsize=1)
def watch_joins() -> None:
    """Notice tasks that wait for results. Isolation would keep their subtasks from starting, so it then ends."""
    from celery.result import AsyncResult, ResultSet

    AsyncResult.get = _noting_join(AsyncResult.get)
    AsyncResult.wait = _noting_join(AsyncResult.wait)
    ResultSet.join_native = _noting_join(ResultSet.join_native)


def _noting_join(join: Callable[..., Any]) -> Callable[..., Any]:
    @functools.wraps(join)
    def note_and_join(*args: Any, **kwargs: Any) -> Any:
        if tasks.running() and not calls.continues_work():  # a chord reads only results that are ready
            process.note_join()
        return join(*args, **kwargs)

    return note_and_join


def _runs(request: Any) -> bool:
    return request in process.consumer().controller.state.active_requests


def _slots(consumer: Any) -> int:
    """Return how many tasks the pool can run at once. The autoscaler grows it only for tasks that were fetched."""
    autoscaler = getattr(consumer.controller, "autoscaler", None)
    if autoscaler:
        return int(autoscaler.max_concurrency)
    # The num_processes of a green pool is how many tasks it is running.
    return int(consumer.pool.limit if consumer.pool.is_green else consumer.pool.num_processes) or 1
