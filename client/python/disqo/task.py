"""A task as the application sees it."""

from __future__ import annotations

import asyncio
import contextvars
import copy
import functools
import sys
from dataclasses import dataclass
from datetime import datetime
from typing import TYPE_CHECKING, Any, Callable, Coroutine, Dict, Generic, Optional, Tuple, TypeVar

from ._connections.durations import Duration
from ._tasks.function import Function
from ._tasks.options import Options, changed, check_name
from ._tasks.outbox import Cursor, insert
from ._tasks.registry import Registry
from .errors import InvalidValue
from .task_format import write_body
from .task_handles import Handle

if sys.version_info >= (3, 10):
    from typing import ParamSpec
elif TYPE_CHECKING:
    from typing_extensions import ParamSpec
else:
    ParamSpec = TypeVar  # enough for Generic, since annotations are not evaluated

P = ParamSpec("P")
R = TypeVar("R")
SomeTask = TypeVar("SomeTask", bound="Task[Any, Any]")

_RESULT_TIME = 3600  # seconds for which a result is kept by default


async def in_thread(work: Callable[[], R]) -> R:
    """Call a function in the event loop's executor, with the caller's context variables."""
    context = contextvars.copy_context()
    return await asyncio.get_running_loop().run_in_executor(None, lambda: context.run(work))


@dataclass(frozen=True, repr=False)
class Call:
    """A task with its arguments and options, for App.batch. Task.call makes it."""

    _name: str
    _queue: str
    _options: Options
    _values: Dict[str, Any]
    _args: Dict[str, Any]

    def __repr__(self) -> str:
        return f"<disqo.Call {self._name}>"


class Task(Generic[P, R]):
    """A function that workers can call. App.task makes it."""

    def __init__(self, registry: Registry, function: Function, original: Callable[..., Any], queue: str,
                 options: Options) -> None:
        functools.update_wrapper(self, original, updated=())
        self._registry = registry
        self._function = function
        self._original = original
        self._queue = queue
        self._options = options

    def __repr__(self) -> str:
        return f"<disqo.Task {self._function.name}>"

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        """Call the function here and now, without middleware."""
        value: R = self._original(*args, **kwargs)
        return value

    def using(
        self: SomeTask, *,
        queue: Optional[str] = None,
        delay: Optional[Duration] = None,
        at: Optional[datetime] = None,
        unique: Optional[str] = None,
        unique_for: Optional[Duration] = None,
        replace: Optional[bool] = None,
        max_delay: Optional[Duration] = None,
        group: Optional[str] = None,
        priority: Optional[int] = None,
        maxtries: Optional[int] = None,
        backoff: Optional[Tuple[Duration, Duration]] = None,
        retry: Optional[Duration] = None,
        ttl: Optional[Duration] = None,
        keep: Optional[Duration] = None,
    ) -> SomeTask:
        """Return this task with other options, which are those of Client.add_many. None changes nothing.

        at: when the task is due, with a time zone. It takes the place of delay.
        """
        task = copy.copy(self)
        task._queue = self._queue if queue is None else check_name("queue", queue)
        task._options = changed(
            self._options, delay=delay, at=at, unique=unique, unique_for=unique_for, replace=replace,
            max_delay=max_delay, group=group, priority=priority, maxtries=maxtries, backoff=backoff, retry=retry,
            ttl=ttl, keep=keep)
        return task

    def enqueue(self, /, *args: P.args, **kwargs: P.kwargs) -> Handle[R]:
        """Add a job that calls the function with these arguments. The broker's errors are those of Client.add."""
        store = self._registry.store
        values, encoded = self._function.bind(args, kwargs)
        options = self._keeping_result()
        job = self._registry.send(
            self._function.name, values, encoded, lambda body: store.add(self._queue, body, options))
        return Handle(store, self._function, job, None if options.get("keep") else self._queue)

    async def enqueue_async(self, /, *args: P.args, **kwargs: P.kwargs) -> Handle[R]:
        """Enqueue without blocking the event loop. If the caller is cancelled, the task may still be added."""
        return await in_thread(lambda: self.enqueue(*args, **kwargs))

    def enqueue_in(self, cursor: Cursor, /, *args: P.args, **kwargs: P.kwargs) -> None:
        """Insert the task into the outbox, so that it becomes a job if the cursor's transaction commits.

        There is no handle, because the job has no id yet: give the task a key to find it later.
        """
        name = self._function.name
        table = self._registry.outbox
        options = self._keeping_result()
        self._registry.send(name, *self._function.bind(args, kwargs),
                            lambda body: insert(cursor, table, name, self._queue, body, options))

    def call(self, /, *args: P.args, **kwargs: P.kwargs) -> Call:
        """Return this task with its arguments, for App.batch. It adds nothing."""
        return Call(self._function.name, self._queue, self._keeping_result(), *self._function.bind(args, kwargs))

    def schedule(self, name: str, when: str, /, *args: P.args, **kwargs: P.kwargs) -> None:
        """Let the broker enqueue the task regularly, in place of any schedule with that name. No middleware runs.

        when: a cron expression, or an interval such as "@every 15m".
        """
        if "at" in self._options or self._options.get("replace"):
            raise InvalidValue("a schedule can have neither at nor replace")
        body = write_body(self._function.name, self._function.bind(args, kwargs)[1], {})
        self._registry.store.schedule(check_name("name", name), when, self._queue, body, self._options)

    def find(self, key: str) -> Optional[Handle[R]]:
        """Return the unfinished job with a key in this task's queue, or None. Tasks of one queue share their keys."""
        job = self._registry.store.find(self._queue, key)
        return None if job is None else self.handle(job)

    def cancel(self, key: str) -> bool:
        """Cancel the unfinished job with a key in this task's queue, and return whether there was one."""
        return self._registry.store.cancel_key(self._queue, key)

    def handle(self, id: str) -> Handle[R]:
        """Return the handle for the id of a job of this task. It does not ask the broker."""
        return Handle(self._registry.store, self._function, id)

    def _keeping_result(self) -> Options:
        return {"keep": _RESULT_TIME, **self._options} if self._function.has_result else self._options


if TYPE_CHECKING:
    class AsyncTask(Task[P, R]):
        """The type of an async def task. A direct call returns a coroutine, but a handle returns its value."""

        def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> Coroutine[Any, Any, R]:  # type: ignore[override]
            ...
