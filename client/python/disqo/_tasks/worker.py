"""The worker of an app."""

import contextlib
import dataclasses
import functools
import os
import time
from collections.abc import Callable, Sequence
from typing import Any, NoReturn

from .._command.culprits import Culprits
from .._steps.job_links import WorkerLink
from .._steps.journal import Journal
from .._worker.failures import show
from .._worker.job_log import log
from ..client import Client
from ..errors import DisqoError, UnreadableTask
from ..job import Job
from ..task_format import Body, read_body
from ..verdicts import Bury, Postpone
from ..worker import Worker
from .batch_follower import Follower
from .batch_rounds import Batch, is_ordered
from .batch_state import BATCH_TASK, read_state, write_state
from .django_connections import DjangoRunner
from .registry import Registry

_RETURN_TIME = 3.0  # seconds after the last task in which the batches may go back to their queues
_HURRIED_RETURN_TIME = 0.5


class TaskWorker(Worker):
    """Runs tasks and batches, each task with its own time limit, between the app's hooks."""

    _runner_class = DjangoRunner

    def __init__(self, client: Client, queues: str | Sequence[str], registry: Registry, **options: Any) -> None:
        super().__init__(client, queues, self._run_task, **options)
        self._registry = registry
        self._culprits: Culprits | None = None  # of its supervisor
        self._follower = Follower(client)
        self._endings.runs_tasks = True

    def _serve(self) -> None:
        self._endings.finds_deaths |= bool(self._registry.on_dead)
        for hook in self._registry.on_start:
            error = self._runner.call(hook)
            if error is not None:
                raise error
        self._follower = Follower(self._client)  # each run has its own
        try:
            super()._serve()
        finally:
            if self._shift.pid == os.getpid():  # under gevent, a fork copies this thread
                for hook in reversed(self._registry.on_stop):
                    self._call_hook("on_stop", functools.partial(self._call_on_stop, hook))

    def _finish(self) -> None:
        if not self._shift.retiring:  # otherwise a process may end before its batches have had a round
            self._follower.stop()
        super()._finish()
        self._follower.stop()
        self._follower.wait(_HURRIED_RETURN_TIME if self._shift.hurried else _RETURN_TIME)

    def _call_on_stop(self, hook: Callable[[], object]) -> None:
        """Wait only a limited time for a coroutine: a stuck task may block the event loop."""
        work = hook()
        try:
            self._runner.complete(work, None, max(0, self._shift.exit_by() - time.monotonic()))
        except TimeoutError as e:
            raise TimeoutError(str(e) or "it has not ended in time") from e

    def _identify(self, job: Job) -> None:
        try:
            body = job._read_body = read_body(job.body)
        except UnreadableTask:
            return  # the handler raises it again
        job._task = body.task
        job._is_batch = body.task == BATCH_TASK
        link = WorkerLink(job, self._registry, self._client, self._shift)
        job._journal = Journal(job.body, link)

    def _run_task(self, job: Job) -> None:
        if job._crashes and self._culprits:
            self._run_suspect(job, self._culprits)
        else:
            self._call_task(job)

    def _run_suspect(self, job: Job, culprits: Culprits) -> None:
        """The broker counts no try for a crash, so it would deliver a task that always crashes until that expires."""
        shown = show(self._client, job.delivery) if culprits.has(job.id) else None
        if shown and 0 < shown["max-tries"] <= job.tries + job._crashes:
            raise Bury(f"the task has crashed its process {job._crashes} times")
        log.warning("%s runs again after it has lost its process or connection (crashes: %d)", job._subject,
                    job._crashes)
        is_alone = len(self._roster.running()) == 1
        with culprits.noting(job.id) if is_alone else contextlib.nullcontext():
            self._call_task(job)

    def _call_task(self, job: Job) -> None:
        body = _body_of(job)
        if job._is_batch:
            self._take_batch(job, body)
        else:
            self._registry.run(job, body, self._runner.complete)

    def _take_batch(self, job: Job, body: Body) -> NoReturn:
        state = read_state(body.args)
        if state.error:
            job.set_body(write_state(dataclasses.replace(state, error=""), body.headers))
            raise DisqoError(f"the batch cannot go on: {state.error}")
        yields = is_ordered(self._client, job.queue)
        batch = Batch(self._client, self._follower.keys, job, state, body.headers)
        raise Postpone(self._follower.follow(batch), yield_place=yields)

    def _label_of(self, job: Job) -> str:
        """Return a job's task for metrics, or "" for an unknown one: its name could be anything."""
        return job._task if job._task and (job._task in self._registry.functions or job._task == BATCH_TASK) else ""

    def _time_limit_of(self, job: Job) -> float | None:
        function = self._registry.functions.get(job._task or "")
        return (function.timeout or self._time_limit) if function else None

    def _call_on_dead(self, job: Job, error: BaseException) -> None:
        super()._call_on_dead(job, error)
        name = f"{job._subject}: on_dead"
        call = functools.partial(self._call_hook, name)
        call(lambda: self._registry.call_on_dead(job, _body_of(job), error, call))


def _body_of(job: Job) -> Body:
    return job._read_body if isinstance(job._read_body, Body) else read_body(job.body)
