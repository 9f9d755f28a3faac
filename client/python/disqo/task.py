"""A task as the application sees it."""

from __future__ import annotations

import copy
import functools
from collections.abc import Callable, Coroutine
from datetime import datetime
from typing import TYPE_CHECKING, Any, Generic, Literal, ParamSpec, Self, TypeVar

from ._connections.durations import Duration
from ._tasks.calls import Call
from ._tasks.declarations import Schedule
from ._tasks.function import Function
from ._tasks.offload import in_thread
from ._tasks.options import Options, changed, check_flag, check_name
from ._tasks.outbox import insert, insert_async
from ._tasks.registry import Registry
from ._tasks.rollbacks import watch_rollback
from .errors import InvalidValue
from .task_format import write_body
from .task_handles import Handle

P = ParamSpec("P")
R = TypeVar("R")

Transaction = object
"""A cursor, connection or session. docs/develop/outbox.md lists those that work."""

_RESULT_TIME = 3600  # seconds for which a result is kept by default


def keeping_result(registry: Registry, queue: str, options: Options, use: Literal["add", "outbox"]) -> Options:
    """Return the options of a task that has a result. The default must not shorten the queue's KEEP."""
    if "keep" in options:
        return options
    of_queue = registry.store.keep_of(queue, use) or registry.declarations.keep_of(queue)  # the broker may be down
    return {"keep": max(_RESULT_TIME, of_queue), **options}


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
        self._catch_up: bool | None = None

    def __repr__(self) -> str:
        return f"<disqo.Task {self._function.name}>"

    def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> R:
        """Call the function here and now, without middleware."""
        value: R = self._original(*args, **kwargs)
        return value

    def using(
        self, *,
        queue: str | None = None,
        delay: Duration | None = None,
        at: datetime | None = None,
        unique: str | None = None,
        unique_for: Duration | None = None,
        replace: bool | None = None,
        max_delay: Duration | None = None,
        group: str | None = None,
        priority: int | None = None,
        maxtries: int | None = None,
        backoff: tuple[Duration, Duration] | None = None,
        retry: Duration | None = None,
        ttl: Duration | None = None,
        keep: Duration | None = None,
        catch_up: bool | None = None,
    ) -> Self:
        """Return this task with other options, which are those of Client.add_many. None changes nothing.

        at: when the task is due, with a time zone. It takes the place of delay.
        catch_up: for periodic and schedule. By default, one run makes up for those that were missed while the cluster
            was down, unless the next run is nearer. With True it always does, and with False never.
        """
        task = copy.copy(self)
        task._queue = self._queue if queue is None else check_name("queue", queue)
        task._options = changed(
            self._options, delay=delay, at=at, unique=unique, unique_for=unique_for, replace=replace,
            max_delay=max_delay, group=group, priority=priority, maxtries=maxtries, backoff=backoff, retry=retry,
            ttl=ttl, keep=keep)
        task._catch_up = self._catch_up if catch_up is None else check_flag("catch_up", catch_up)
        return task

    def enqueue(self, /, *args: P.args, **kwargs: P.kwargs) -> Handle[R]:
        """Add a job that calls the function with these arguments. The broker's errors are those of Client.add."""
        store = self._registry.store
        values, encoded = self._bind(args, kwargs)
        options = self._options_for("add")
        job = self._registry.send(
            self._function.name, values, encoded, lambda body: store.add(self._queue, body, options))
        return Handle(store, self._function, job, None if options.get("keep") else self._queue)

    async def enqueue_async(self, /, *args: P.args, **kwargs: P.kwargs) -> Handle[R]:
        """Enqueue without blocking the event loop. If the caller is cancelled, the task may still be added."""
        return await in_thread(lambda: self.enqueue(*args, **kwargs))

    def enqueue_in(self, cursor: Transaction, /, *args: P.args, **kwargs: P.kwargs) -> None:
        """Insert the task into the outbox, so that it becomes a job if the transaction commits.

        It takes a cursor, a connection of Django or psycopg, or a session or connection of SQLAlchemy.
        There is no handle, because the job has no id yet: give the task a key to find it later.
        """
        registry = self._registry
        name = self._function.name
        values, encoded = self._bind(args, kwargs)
        options = self._options_for("outbox")

        def add(body: bytes) -> None:
            insert(cursor, registry.outbox, name, self._queue, body, options, registry.store.is_captured)
            registry.store.note_outbox(self._queue, body, options, lambda: watch_rollback(cursor))

        registry.send(name, values, encoded, add)

    async def enqueue_in_async(self, transaction: Transaction, /, *args: P.args, **kwargs: P.kwargs) -> None:
        """Insert the task as enqueue_in does, through SQLAlchemy's async forms, psycopg, asyncpg or aiomysql."""
        registry = self._registry
        name = self._function.name
        values, encoded = self._bind(args, kwargs)
        options = await in_thread(lambda: self._options_for("outbox")) if self._function.has_result else self._options

        async def add(body: bytes) -> None:
            store = registry.store
            await insert_async(transaction, registry.outbox, name, self._queue, body, options, store.is_captured)
            store.note_outbox(self._queue, body, options, lambda: watch_rollback(transaction))

        await registry.send_async(name, values, encoded, add)

    def call(self, /, *args: P.args, **kwargs: P.kwargs) -> Call:
        """Return this task with its arguments, for a batch. It adds nothing."""
        function = self._function
        return Call(function.name, self._queue, self._options, function.has_result, *self._bind(args, kwargs))

    def periodic(self, name: str, when: str, /, *args: P.args, **kwargs: P.kwargs) -> None:
        """Declare a schedule for this task. Nothing is sent until App.apply, and no middleware runs.

        when: a cron expression, perhaps followed by its time zone, or an interval such as "@every 15m".
        """
        schedule = self._schedule(check_name("when", when), args, kwargs)
        self._registry.declarations.add_schedule(check_name("name", name), schedule)

    def schedule(self, name: str, when: str, /, *args: P.args, **kwargs: P.kwargs) -> None:
        """Create a schedule now, in place of any with that name. It stays until App.unschedule. See periodic."""
        self._registry.store.schedule(check_name("name", name), self._schedule(when, args, kwargs))

    def _schedule(self, when: str, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Schedule:
        if "at" in self._options or self._options.get("replace"):
            raise InvalidValue("a schedule can have neither at nor replace")
        body = write_body(self._function.name, self._function.bind(args, kwargs)[1], {})
        return Schedule(when, self._queue, body, self._options, self._catch_up)

    def find(self, key: str) -> Handle[R] | None:
        """Return the unfinished job with a key in this task's queue, or None. Tasks of one queue share their keys."""
        job = self._registry.store.find(self._queue, key)
        return None if job is None else self.handle(job)

    def cancel(self, key: str) -> bool:
        """Cancel the unfinished job with a key in this task's queue, and return whether there was one."""
        return self._registry.store.cancel_key(self._queue, key)

    def handle(self, id: str) -> Handle[R]:
        """Return the handle for the id of a job of this task. It does not ask the broker."""
        return Handle(self._registry.store, self._function, id)

    def _bind(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> tuple[dict[str, Any], dict[str, Any]]:
        """Return the arguments for a single job, as Function.bind does."""
        if self._catch_up:
            raise InvalidValue(f"cannot enqueue {self._function.name} with catch_up, which is only for schedules")
        return self._function.bind(args, kwargs)

    def _options_for(self, use: Literal["add", "outbox"]) -> Options:
        if not self._function.has_result:
            return self._options
        return keeping_result(self._registry, self._queue, self._options, use)


if TYPE_CHECKING:
    class AsyncTask(Task[P, R]):
        """The type of an async def task. A direct call returns a coroutine, but a handle returns its value."""

        def __call__(self, /, *args: P.args, **kwargs: P.kwargs) -> Coroutine[Any, Any, R]:  # type: ignore[override]
            ...
