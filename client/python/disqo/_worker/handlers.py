"""Runs a handler until its work has really ended, and tells it when to stop."""

import asyncio
import concurrent.futures
import inspect
import os
import threading
import time
import traceback
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator, Iterator
from contextlib import contextmanager, suppress
from contextvars import Context, ContextVar
from typing import Any, TypeVar

from .job_log import keep_enabled
from .process import exit_if_child

T = TypeVar("T")

_CLOSE_TIME = 1.0  # seconds for the tasks that handlers have left behind
_HELD_UP_TIME = 0.5  # seconds without a turn of the event loop, after which other coroutines are not to blame
_SUSPENDABLE = inspect.CO_GENERATOR | inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR

_awaited_jobs: ContextVar[list[str]] = ContextVar("disqo_awaited_jobs")  # of the Runner that called this handler
_thread_calls: ContextVar[set[concurrent.futures.Future[Any]]] = ContextVar("disqo_thread_calls")  # of this handler


@contextmanager
def waiting_for(job: str) -> Iterator[None]:
    """If the caller is a handler, let its worker know that it waits for another job."""
    jobs = _awaited_jobs.get([])
    jobs.append(job)
    try:
        yield
    finally:
        jobs.remove(job)


class Receipt:
    """Can be awaited, but stands for another job. A handler that returns one has finished."""


def is_unfinished(value: object) -> bool:
    """Return whether a handler has returned work that must be awaited."""
    return inspect.isawaitable(value) and not isinstance(value, Receipt)


class Cancellation(threading.Event):
    """An event that knows whether anybody has seen it set. A handler that returns after that has not finished."""

    seen = False
    interrupts = False
    """Whether the job's coroutine gets CancelledError too."""
    since: float | None = None
    """The time.monotonic() when it was set. Reading this does not count as having seen it."""

    def set(self) -> None:
        self.since = self.since or time.monotonic()
        super().set()

    def is_set(self) -> bool:
        return self._note(super().is_set())

    def wait(self, timeout: float | None = None) -> bool:
        return self._note(super().wait(timeout))

    def _note(self, is_set: bool) -> bool:
        if is_set:
            self.seen = True
        return is_set


class _Executor(concurrent.futures.ThreadPoolExecutor):
    """Notes the calls that a coroutine makes in threads, as with asyncio.to_thread. Cancelling it does not end them."""

    def submit(self, work: Callable[..., T], /, *args: Any, **kwargs: Any) -> concurrent.futures.Future[T]:
        def call() -> T:  # run_in_executor would leave the context variables of one job in the thread for the next
            return Context().run(work, *args, **kwargs)

        future = super().submit(call)
        calls = _thread_calls.get(set())
        calls.add(future)
        future.add_done_callback(calls.discard)
        return future


class Runner:
    """Calls the handlers of one worker.

    All their coroutines run on one event loop, so that they can share connections and locks. It starts with the first.
    """

    def __init__(self, handlers: int) -> None:
        self.awaited_jobs: list[str] = []  # for which handlers are in Client.wait now
        self._threads_max = min(32, (os.cpu_count() or 1) + 4) + handlers  # asyncio's own, and one for each stuck call
        self._lock = threading.Lock()
        self._loop: asyncio.AbstractEventLoop | None = None
        self._thread: threading.Thread | None = None
        self._tasks: dict[asyncio.Task[Any], bool] = {}  # with whether they have been interrupted
        self._keys: dict[asyncio.Task[Any], object] = {}  # by which interrupt() finds the tasks
        self._on_loop: dict[concurrent.futures.Future[Any], object] = {}  # also keys whose task has not started
        self._asked: float | None = None  # time.monotonic() of a callback that the loop has not run yet

    def call(self, work: Callable[[], object], key: Cancellation | None = None) -> BaseException | None:
        """Call a function, and wait for the work that it returns. Return its error, or None.

        key is the cancellation of the job if the function is its handler. See complete().
        """
        _awaited_jobs.set(self.awaited_jobs)
        calls: set[concurrent.futures.Future[Any]] = set()
        _thread_calls.set(calls)
        pid = os.getpid()
        error = None
        try:
            value = work()
            exit_if_child(pid, None)
            self.complete(value, key)
        except BaseException as e:  # SystemExit, too, must not end the thread without a report
            error = e
        exit_if_child(pid, error)
        keep_enabled()
        if calls and error is not None and key and key.since:
            concurrent.futures.wait(calls.copy())  # or each retry would leave another thread behind
        return error

    def complete(self, value: Any, key: object, timeout: float | None = None) -> Any:
        """If a handler has returned unfinished work, such as a coroutine, wait for it. Return the final value.

        A coroutine gets CancelledError after interrupt(key), even if that was called before it started.
        After timeout seconds, the wait for it ends with a TimeoutError.
        """
        previous = None
        while value is not previous:  # some objects return themselves when they are awaited
            previous = value
            if is_unfinished(value):
                loop = value.get_loop() if asyncio.isfuture(value) else self._own_loop()
                if loop is not self._loop and not loop.is_running():
                    value = loop.run_until_complete(value)
                    continue
                future = asyncio.run_coroutine_threadsafe(self._await(value, key), loop)
                self._on_loop[future] = key
                try:
                    value, error = future.result(timeout)
                finally:
                    del self._on_loop[future]
                if error is not None:
                    raise error
            elif isinstance(value, concurrent.futures.Future):
                value = value.result()
            elif isinstance(value, (Generator, AsyncGenerator)):
                raise TypeError("the handler has returned a generator, whose code has not run: remove its yield")
        return value

    async def _await(self, work: Awaitable[Any], key: object) -> tuple[Any, BaseException | None]:
        pid, task = os.getpid(), asyncio.current_task()
        assert task is not None
        self._tasks[task] = False
        self._keys[task] = key
        if isinstance(key, Cancellation) and key.interrupts:
            task.get_loop().call_soon(self._interrupt, task)
        value = error = None
        try:
            value = await work
        except BaseException as e:
            error = e
        exit_if_child(pid, error)
        interrupted = self._tasks.pop(task)
        del self._keys[task]
        if interrupted and error is None:  # it has caught the CancelledError, and returned
            error = asyncio.CancelledError()
        return value, error

    def _own_loop(self) -> asyncio.AbstractEventLoop:
        with self._lock:
            if self._loop is None:
                self._loop = asyncio.new_event_loop()
                self._loop.set_default_executor(_Executor(self._threads_max, thread_name_prefix="asyncio"))
                self._thread = threading.Thread(target=_run, args=(self._loop,), name="disqo-asyncio", daemon=True)
                self._thread.start()
            return self._loop

    def interrupt(self, key: Cancellation) -> None:
        """Cancel a job, and raise CancelledError in its coroutine."""
        key.interrupts = True
        key.set()
        self._interrupt_all(lambda its_key: its_key is key)

    def interrupt_hooks(self) -> None:
        """Raise CancelledError in the coroutines that belong to no handler."""
        self._interrupt_all(lambda its_key: its_key is None)

    def _interrupt_all(self, matches: Callable[[object], bool]) -> None:
        for task, key in self._keys.copy().items():
            if matches(key) and not task.get_loop().is_closed():
                task.get_loop().call_soon_threadsafe(self._interrupt, task)

    def _interrupt(self, task: asyncio.Task[Any]) -> None:
        if task in self._tasks:
            self._tasks[task] = task.cancel()

    def is_held_up(self, key: Cancellation) -> bool:
        """Return whether a job's coroutine cannot run, because that of another job blocks the event loop."""
        loop = self._loop
        task = asyncio.current_task(loop) if loop and self.blocked_time() > _HELD_UP_TIME else None
        return task is not None and self._keys.get(task, key) is not key and key in self._on_loop.copy().values()

    def blocked_time(self) -> float:
        """Return for how many seconds the event loop has been blocked. Only calls of this method notice that."""
        with self._lock:
            asked = self._asked
            if asked is None and self._loop:
                self._asked = time.monotonic()
                self._loop.call_soon_threadsafe(setattr, self, "_asked", None)
        return time.monotonic() - asked if asked else 0

    def close(self) -> None:
        """End the event loop."""
        with self._lock:
            loop, thread, self._loop = self._loop, self._thread, None
        if loop and thread:
            loop.call_soon_threadsafe(loop.stop)
            thread.join(2 * _CLOSE_TIME)


def _run(loop: asyncio.AbstractEventLoop) -> None:
    asyncio.set_event_loop(loop)
    while True:
        try:
            loop.run_forever()
            break
        except (SystemExit, KeyboardInterrupt):
            continue  # a task has raised it, and the handler that awaits this task gets it too
    tasks = asyncio.all_tasks(loop)
    for task in tasks:
        task.cancel()
    tasks.add(loop.create_task(loop.shutdown_asyncgens()))
    loop.run_until_complete(asyncio.wait(tasks, timeout=_CLOSE_TIME))
    loop.close()


def clear_frames(error: BaseException | None) -> None:
    """Free the local variables in the tracebacks of a handler's error and its causes. The tracebacks stay readable.

    A frame that refers to the error makes a cycle, and the garbage collector does not know how large the objects are.
    Clearing a suspended coroutine would close it, so only those are cleared that Runner has awaited to their end.
    """
    errors = [error]
    seen = set()
    while errors:
        error = errors.pop()
        if not isinstance(error, BaseException) or id(error) in seen:
            continue
        seen.add(id(error))
        members = error.exceptions if isinstance(error, BaseExceptionGroup) else ()
        errors += [error.__cause__, error.__context__, *members]
        caller = None
        for frame, _ in traceback.walk_tb(error.__traceback__):
            has_ended = not frame.f_code.co_flags & _SUSPENDABLE or Runner._await.__code__ in (caller, frame.f_code)
            if has_ended:
                with suppress(RuntimeError):  # it still runs
                    frame.clear()
                    frame.f_locals  # before Python 3.13, this updates a copy that an error tracker may have made
            caller = frame.f_code
