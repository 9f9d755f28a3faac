"""Runs a task of django.tasks inside the app's middleware, and sends Django's signals."""

import functools
import inspect
import weakref
from collections.abc import Callable
from dataclasses import replace
from typing import Any

from .._connections.node import _process_name
from .._tasks.function import Function
from .._tasks.registry import Registry
from ..job import Job
from ..task_context import current_task
from ..task_format import Body
from ._framework import backends, find_task, framework
from ._records import Attempt, now, read_extras, read_reason, with_extras, write_reason, write_result
from ._results import Enqueued, as_enqueued
from ._settings import read_policy


class Run:
    """One delivery of a Django task. It does not refer to its job, which is its weak key."""

    def __init__(self, task: Any, job: Job, body: Body) -> None:
        extras = read_extras(job.body, job.tries)
        self._call = Enqueued(job.id, as_enqueued(task, job.queue, extras), body.args, extras)
        self._attempt = Attempt(job.tries + job._crashes + 1, _process_name(), now())
        self._value: Any = None
        backend = self._call.task.get_backend()
        self._sender = type(backend)
        self.is_last = job.tries - job._expired_leases + 1 >= read_policy(backend.alias, backend.options).maxtries
        self.reason = ""  # once it has failed

    def call(self) -> Any:
        """Call the task, and return the job's result, or a coroutine for that."""
        task = self._call.task
        result = self._call.result("RUNNING", self._attempt)
        framework().task_started.send(self._sender, task_result=result)
        context = [framework().TaskContext(task_result=result)] if task.takes_context else []
        work = functools.partial(task.func, *context, *result.args, **result.kwargs)
        return self._await(work) if inspect.iscoroutinefunction(task.func) else self._encode(work())

    async def _await(self, work: Callable[[], Any]) -> bytes:
        return self._encode(await work())

    def _encode(self, value: Any) -> bytes:
        """As in Django, a task fails if JSON cannot hold what it returns."""
        self._value = framework().normalize_json(value)
        return write_result(self._value, self._attempt)

    def note_failure(self, job: Job, error: BaseException) -> None:
        """Set the reason, and the body with which the job comes again."""
        self.reason = write_reason(error, self._attempt)
        failures = [*self._call.extras.failures, read_reason(self.reason, self._attempt)]
        job.set_body(with_extras(job.body, replace(self._call.extras, failures=failures)))

    def announce_success(self) -> None:
        """Send task_finished. The work is done, so a receiver's error is only logged."""
        self._announce(self._call.result("SUCCESSFUL", self._attempt, now(), self._value))

    def announce_failure(self, error: BaseException) -> None:
        """Send task_finished. Receivers expect the error in sys.exc_info()."""
        failed = read_reason(self.reason or write_reason(error, self._attempt), self._attempt)
        trace = error.__traceback__
        try:
            raise error
        except BaseException:
            error.__traceback__ = trace
            self._announce(self._call.result("FAILED", failed, now()))

    def _announce(self, result: Any) -> None:
        framework().task_finished.send_robust(self._sender, task_result=result)


runs: "weakref.WeakKeyDictionary[Job, Run]" = weakref.WeakKeyDictionary()


class _DjangoFunction(Function):
    """Django's tasks take and return plain JSON, whatever their annotations say."""

    def __init__(self, task: Any) -> None:
        super().__init__(task.module_path, lambda: None, None)
        self.task = task
        self._function = task.func

    def read_args(self, args: dict[str, Any]) -> dict[str, Any]:
        return args

    def call(self, values: dict[str, Any]) -> Any:
        return runs[current_task().job].call()

    def write_result(self, value: Any) -> bytes | None:
        assert isinstance(value, bytes)
        return value


class DjangoRegistry(Registry):
    """Also knows the Django tasks of the installed apps. It imports one outside tasks.py when its first job comes."""

    def adopt(self, task: Any) -> None:
        """Register a Django task under the path of its function."""
        self.functions.setdefault(task.module_path, _DjangoFunction(task))

    def run(self, job: Job, body: Body, complete: Callable[[Any, object], object]) -> None:
        if body.task not in self.functions and backends():
            self.adopt(find_task(body.task))
        function = self.functions.get(body.task)
        if not isinstance(function, _DjangoFunction):
            super().run(job, body, complete)
            return
        run = runs[job] = Run(function.task, job, body)
        if run.is_last:
            job._max_tries = job.tries + 1  # for is_last_try. The job has no MAXTRIES, which would count a lost worker.
        super().run(job, body, complete)
        if not getattr(job.cancelled, "seen", False):  # or it was interrupted, and comes again
            run.announce_success()

    def call_on_dead(self, job: Job, body: Body, error: BaseException,
                     call: Callable[[Callable[[], object]], object]) -> None:
        if job in runs:
            call(functools.partial(runs[job].announce_failure, error))
        super().call_on_dead(job, body, error, call)
