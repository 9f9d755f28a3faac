"""An application's tasks. docs/develop/tasks.md is the introduction."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import inspect
from collections.abc import Callable, Coroutine, Iterable, Iterator, Sequence
from datetime import datetime
from typing import TYPE_CHECKING, Any, Literal, NoReturn, Protocol, TypeVar, overload

from ._connections.durations import Duration
from ._tasks.batch_making import add_batch, batch_options
from ._tasks.calls import Call, check_call, checked_calls
from ._tasks.function import Function
from ._tasks.offload import in_thread
from ._tasks.options import changed, check_duration, check_name
from ._tasks.outbox import USUAL_TABLE, check_table
from ._tasks.queue_settings import words_of
from ._tasks.registry import Middleware, Registry
from ._tasks.store import BrokerStore
from ._tasks.worker import TaskWorker
from .client import Client
from .errors import InvalidType, InvalidValue
from .task import P, R, Task, keeping_result
from .task_format import Message
from .task_handles import BatchHandle
from .worker import Worker

if TYPE_CHECKING:
    from .task import AsyncTask

Hook = TypeVar("Hook", bound=Callable[[Message], Iterator[object]])
DeathHook = TypeVar("DeathHook", bound=Callable[[Message, BaseException], object])
WorkerHook = TypeVar("WorkerHook", bound=Callable[[], object])


class _Decorator(Protocol):
    @overload
    def __call__(self, function: Callable[P, Coroutine[Any, Any, R]], /) -> AsyncTask[P, R]:  # type: ignore[misc]
        ...

    @overload
    def __call__(self, function: Callable[P, R], /) -> Task[P, R]:
        ...


class App:
    """The tasks of an application, and their middleware. Threads can share it.

    outbox is the table for Task.enqueue_in. name tells this app's schedules from those of others; see apply.
    """

    def __init__(self, client: Client, *, outbox: str = USUAL_TABLE, name: str | None = None) -> None:
        if not isinstance(client, Client):
            raise InvalidType(f"an App takes a disqo.Client, not {type(client).__name__}")
        self._client = client
        self._registry = Registry(BrokerStore(client), check_table(outbox))
        self._name = None if name is None else check_name("name", name)
        self._queues: dict[str, None] = {}  # of the tasks, in their order

    @overload
    def task(self, function: Callable[P, Coroutine[Any, Any, R]], /) -> AsyncTask[P, R]:  # type: ignore[misc]
        ...

    @overload
    def task(self, function: Callable[P, R], /) -> Task[P, R]:
        ...

    @overload
    def task(
        self, /, *, name: str | None = None, queue: str = "default", timeout: Duration | None = None,
        maxtries: int | None = None, backoff: tuple[Duration, Duration] | None = None,
        retry: Duration | None = None, ttl: Duration | None = None, keep: Duration | None = None,
        priority: int | None = None, group: str | None = None, delay: Duration | None = None,
    ) -> _Decorator:
        ...

    def task(
        self, function: Callable[..., Any] | None = None, /, *,
        name: str | None = None, queue: str = "default", timeout: Duration | None = None,
        maxtries: int | None = None, backoff: tuple[Duration, Duration] | None = None,
        retry: Duration | None = None, ttl: Duration | None = None, keep: Duration | None = None,
        priority: int | None = None, group: str | None = None, delay: Duration | None = None,
    ) -> Any:
        """Register a function as a task. Use it as a decorator, with or without options.

        name: what jobs call the task, in all languages. The default is the function's name, without its module.
        timeout: the task's time limit, in place of the worker's time_limit.
        keep: for how long a handle can get the result. The default is the queue's KEEP, but at least an hour
            unless the function is "-> None".

        The other options are those of Client.add_many.
        """
        check_name("queue", queue)
        options = changed({}, maxtries=maxtries, backoff=backoff, retry=retry, ttl=ttl, keep=keep, priority=priority,
                          group=group, delay=delay)
        limit = None if timeout is None else check_duration("timeout", timeout)
        if limit == 0:
            raise InvalidValue("timeout must be above 0, or None for the worker's time_limit")

        def register(function: Callable[..., Any]) -> Task[Any, Any]:
            registered = Function(self._free_name(name, function), function, limit)
            self._registry.functions[registered.name] = registered
            self._queues[queue] = None
            return Task(self._registry, registered, function, queue, options)

        return register if function is None else register(function)

    def declare(
        self, /, *, name: str | None = None, queue: str = "default", maxtries: int | None = None,
        backoff: tuple[Duration, Duration] | None = None, retry: Duration | None = None,
        ttl: Duration | None = None, keep: Duration | None = None, priority: int | None = None,
        group: str | None = None, delay: Duration | None = None,
    ) -> _Decorator:
        """Return a decorator for a task that another program runs. The function only gives the name and the types.

        The options are those of task. This app's workers neither run the task nor serve its queue for it.
        """
        check_name("queue", queue)
        options = changed({}, maxtries=maxtries, backoff=backoff, retry=retry, ttl=ttl, keep=keep, priority=priority,
                          group=group, delay=delay)

        def register(function: Callable[..., Any]) -> Any:
            @functools.wraps(function)
            def refuse(*args: Any, **kwargs: Any) -> NoReturn:
                raise InvalidType(f"another program runs {declared.name}, so it cannot be called: enqueue it")

            declared = Function(self._free_name(name, function), function, None)
            self._registry.foreign.add(declared.name)
            return Task(self._registry, declared, refuse, queue, options)

        return register

    def _free_name(self, given: str | None, function: Callable[..., Any]) -> str:
        if not callable(function):
            raise InvalidType(f"a task is a function, not {function!r}; give its name as name=")
        name = check_name("name", getattr(function, "__name__", "") if given is None else given)
        if name.startswith("disqo."):
            raise InvalidValue(f"a task cannot be named {name}: names that begin with disqo. are reserved")
        if name in self._registry.functions or name in self._registry.foreign:
            raise InvalidValue(f"this app already has a task named {name}: give one of them another name=")
        return name

    def on_enqueue(self, hook: Hook) -> Hook:
        """Register middleware: a generator function that takes a Message, and yields once while the task is added.

        An error is raised at the yield. Middleware can replace it with another one, but cannot suppress it.
        """
        self._registry.on_enqueue.append(_middleware(hook))
        return hook

    def on_run(self, hook: Hook) -> Hook:
        """Register middleware as on_enqueue does, which yields while the task runs."""
        self._registry.on_run.append(_middleware(hook))
        return hook

    def on_dead(self, hook: DeathHook) -> DeathHook:
        """Register a function that gets a task's Message and error after the task has failed for good in this worker.

        It does not see tasks that expire, that others bury, or whose last try ends with a crash or an expired lease.
        """
        self._registry.on_dead.append(_hook(hook, "message", "error"))
        return hook

    def on_start(self, hook: WorkerHook) -> WorkerHook:
        """Register a function that each worker calls before its first task. If it fails, the worker does not start.

        An async def runs on the event loop of the worker's tasks.
        """
        self._registry.on_start.append(_hook(hook))
        return hook

    def on_stop(self, hook: WorkerHook) -> WorkerHook:
        """Register a function as on_start does, which is called after the last task. The latest one is called first."""
        self._registry.on_stop.append(_hook(hook))
        return hook

    def queue(
        self, pattern: str, /, *,
        ttl: Duration | None = None, retry: Duration | None = None, maxtries: int | None = None,
        backoff: tuple[Duration, Duration] | None = None, keep: Duration | None = None,
        maxcrashes: int | None = None, onexpire: Literal["dead", "drop"] | None = None,
        maxjobs: int | None = None, maxbytes: int | str | None = None, groupmaxjobs: int | None = None,
        rate: tuple[int, Duration] | None = None, burst: int | None = None, active: int | None = None,
        breaker: tuple[int, Duration] | None = None, fair: bool = False, ordered: bool = False,
        grouprate: tuple[int, Duration] | None = None, groupactive: int | None = None,
    ) -> None:
        """Declare all settings of the queues that match a name or glob, as in QSET. Nothing is sent until apply."""
        self._registry.declarations.add_queue(check_name("pattern", pattern), words_of(
            ttl=ttl, retry=retry, maxtries=maxtries, backoff=backoff, keep=keep, maxcrashes=maxcrashes,
            onexpire=onexpire, maxjobs=maxjobs, maxbytes=maxbytes, groupmaxjobs=groupmaxjobs, rate=rate, burst=burst,
            active=active, breaker=breaker, fair=fair, ordered=ordered, grouprate=grouprate, groupactive=groupactive))

    def apply(self) -> list[str]:
        """Send what queue and Task.periodic have declared. Call it once at each deploy, and not in a worker.

        It removes the schedules that an app of this name has declared before and this one does not, and returns
        their names.
        """
        if self._name is None:
            raise InvalidValue('apply finds its schedules by the name of the app: use App(client, name="shop")')
        return self._registry.store.apply(self._registry.declarations, self._name)

    def unschedule(self, name: str) -> bool:
        """Delete a schedule that Task.schedule has made, and return whether it existed."""
        return self._registry.store.unschedule(name)

    def batch(
        self, calls: Iterable[Call], *, then: Call, queue: str | None = None, delay: Duration | None = None,
        at: datetime | None = None, unique: str | None = None, unique_for: Duration | None = None,
        priority: int | None = None, clean_up: bool = False,
    ) -> BatchHandle:
        """Enqueue up to 10,000 tasks, and a final task that runs when all of them have ended.

        The options are for the batch's own job. Its default queue is that of the final task.
        priority is also the default for its tasks and the final one.
        clean_up deletes the successful tasks when the batch ends, unless they have a result or a keep.
        """
        options = batch_options(delay=delay, at=at, unique=unique, unique_for=unique_for)
        tasks = checked_calls(calls)
        check_call(then)
        registry = self._registry
        if then._has_result:
            then = dataclasses.replace(then, _options=keeping_result(registry, then._queue, then._options, "add"))
        queue = then._queue if queue is None else queue
        return BatchHandle(registry.store, add_batch(registry, tasks, then, queue, options, priority, clean_up))

    async def batch_async(
        self, calls: Iterable[Call], *, then: Call, queue: str | None = None, delay: Duration | None = None,
        at: datetime | None = None, unique: str | None = None, unique_for: Duration | None = None,
        priority: int | None = None, clean_up: bool = False,
    ) -> BatchHandle:
        """Enqueue a batch without blocking the event loop. Another thread iterates over calls."""
        return await in_thread(lambda: self.batch(
            calls, then=then, queue=queue, delay=delay, at=at, unique=unique, unique_for=unique_for, priority=priority,
            clean_up=clean_up))

    def batch_handle(self, id: str) -> BatchHandle:
        """Return the handle for the id of a batch. It does not ask the broker."""
        return BatchHandle(self._registry.store, id)

    def worker(self, queues: str | Sequence[str] | None = None, **options: Any) -> Worker:
        """Return a worker for this app's tasks. The options are those of Worker.

        queues: in order of preference. By default, the queues of all registered tasks take turns.
        """
        if queues is None:
            if not self._queues:
                raise InvalidValue("this app has no tasks: import the modules that define them first")
            queues = list(self._queues)
            options.setdefault("round_robin", True)
        return TaskWorker(self._client, queues, self._registry, **options)


def _middleware(hook: Callable[[Message], Iterator[object]]) -> Middleware:
    if not inspect.isgeneratorfunction(hook):
        raise InvalidType(f"middleware is a plain def with one yield, also for async tasks; {hook!r} is not")
    return contextlib.contextmanager(hook)


def _hook(hook: Callable[..., object], *parameters: str) -> Callable[..., object]:
    if inspect.isgeneratorfunction(hook) or inspect.isasyncgenfunction(hook):
        raise InvalidType(f"the hook {hook!r} is a generator, whose code would not run: remove its yield")
    try:
        with contextlib.suppress(ValueError):  # some built-in functions have no signature
            inspect.signature(hook).bind(*parameters)
    except TypeError:
        raise InvalidType(f"the hook is called as f({', '.join(parameters)}), but {hook!r} cannot be") from None
    return hook
