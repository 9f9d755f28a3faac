"""The functions and middleware of an app, and how a task passes through them."""

import functools
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AbstractContextManager
from typing import Any, TypeVar

from .._steps.link import under_way
from .._worker.job_log import with_task
from ..errors import UnreadableTask
from ..job import Job
from ..results import drop_result
from ..task_context import RunningTask, running
from ..task_format import Body, Message, write_body
from .declarations import Declarations
from .function import Function
from .store import Store

T = TypeVar("T")
Middleware = Callable[[Message], AbstractContextManager[object]]


def _around(middleware: Sequence[Middleware], message: Message, work: Callable[[], T]) -> T:
    """Do work inside middleware, the first outermost. It cannot hide an error: unfinished work would count as done."""
    if not middleware:
        return work()
    with middleware[0](message):
        try:
            return _around(middleware[1:], message, work)
        except BaseException as e:
            hidden = e
            raise
    raise hidden


async def _around_async(middleware: Sequence[Middleware], message: Message, work: Callable[[], Awaitable[T]]) -> T:
    """Await work as _around calls it."""
    if not middleware:
        return await work()
    with middleware[0](message):
        try:
            return await _around_async(middleware[1:], message, work)
        except BaseException as e:
            hidden = e
            raise
    raise hidden


class Registry:
    """What an App shares with its tasks and workers."""

    def __init__(self, store: Store, outbox: str) -> None:
        self.store = store
        self.outbox = outbox  # the name of the table
        self.functions: dict[str, Function] = {}
        self.foreign: set[str] = set()  # the names of the tasks that other programs run
        self.declarations = Declarations()
        self.on_enqueue: list[Middleware] = []
        self.on_run: list[Middleware] = []
        self.on_dead: list[Callable[[Message, BaseException], object]] = []
        self.on_start: list[Callable[[], object]] = []
        self.on_stop: list[Callable[[], object]] = []

    def send(self, name: str, values: dict[str, Any], args: dict[str, Any], add: Callable[[bytes], T]) -> T:
        """Call add with a task's body, inside the middleware. values and args are what Function.bind returns."""
        if not self.on_enqueue:
            return add(write_body(name, args, {}))
        message = Message(name, dict(values), {})
        return _around(self.on_enqueue, message, lambda: add(write_body(name, args, message.headers)))

    async def send_async(self, name: str, values: dict[str, Any], args: dict[str, Any],
                         add: Callable[[bytes], Awaitable[T]]) -> T:
        """Await add as send calls it."""
        message = Message(name, dict(values), {})
        return await _around_async(self.on_enqueue, message, lambda: add(write_body(name, args, message.headers)))

    def _running(self, job: Job, body: Body) -> RunningTask:
        assert job._journal
        return RunningTask(job, body.headers, body.counts, lambda: self.store.failed_tasks(body.failed), job._journal)

    def run(self, job: Job, body: Body, complete: Callable[[Any, object], object]) -> None:
        """Call a task's function inside the middleware, and set the job's result.

        complete waits for a coroutine, which gets this thread's context variables. So middleware never blocks the
        event loop. The error is UnreadableTask if the function was not called because of its name or arguments.
        It is Suspended if a step has ended the delivery, whatever the function and the middleware have made of that.
        """
        function = self.functions.get(body.task)
        if function is None:
            raise UnreadableTask(f"unknown task {body.task}")
        values = function.read_args(body.args)
        call = functools.partial(function.call, values)
        task = self._running(job, body)
        journal = task._journal

        def work() -> object:
            try:
                return complete(call(), job.cancelled)
            finally:
                journal.raise_if_ended()

        token = running.set(task)
        under_way.add(journal.link)
        try:
            value = _around(self.on_run, Message(body.task, dict(values), body.headers), work)
        finally:
            under_way.discard(journal.link)
            running.reset(token)
            journal.close()
            journal.raise_if_ended()
        try:
            result = function.write_result(value)
        except Exception as e:  # the work is done, so it must not run again
            drop_result(with_task(job.id, body.task), e)
        else:
            if result is not None:
                job.set_result(result)

    def call_on_dead(self, job: Job, body: Body, error: BaseException,
                     call: Callable[[Callable[[], object]], object]) -> None:
        """Pass each hook for a dead task to call. Inside it, current_task() is that task."""
        function = self.functions.get(body.task)
        if function is None or not self.on_dead:
            return
        token = running.set(self._running(job, body))
        try:
            message = Message(body.task, function.read_args(body.args), body.headers)
            for hook in self.on_dead:
                call(functools.partial(hook, message, error))
        finally:
            running.reset(token)
