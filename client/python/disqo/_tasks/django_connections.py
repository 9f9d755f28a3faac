"""Treats Django's database connections as Django does around a request, if the application has loaded it.

A connection belongs to one thread, and only that thread can close it. Nothing here imports Django.

A thread also forgets the language, time zone and URLs that its previous task has activated.
"""

import asyncio
import concurrent.futures
import importlib
import sys
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

from .._worker.handlers import Cancellation, Runner, _Executor
from .._worker.job_log import log
from .._worker.reasons import describe
from .._worker.threads import at_end_of_thread

T = TypeVar("T")

_MARK = "django.utils.connection"  # django.db imports it since Django 3.2
_CLOSE_TIME = 1.0  # seconds to wait for the thread of sync_to_async. If it is busy, it closes its connections later.

# The modules and functions that undo what a task has activated, with their arguments. Older versions of asgiref
# keep that in the thread, and not in context variables.
_RESETS = (
    ("django.utils.translation.trans_real", "deactivate", ()),
    ("django.utils.timezone", "deactivate", ()),
    ("django.urls.base", "clear_script_prefix", ()),
    ("django.urls.base", "set_urlconf", (None,)),
)


class DjangoRunner(Runner):
    """Calls tasks and hooks so that each finds usable connections, and leaves none that nobody would close."""

    def __init__(self, handlers: int) -> None:
        super().__init__(handlers)
        self._for_leftovers = _ClosingExecutor(1, thread_name_prefix="disqo-django")
        self._equipped: asyncio.AbstractEventLoop | None = None  # the loop that has a _ClosingExecutor

    def call(self, work: Callable[[], object], key: Cancellation | None = None) -> BaseException | None:
        if key:  # a hook goes on in the context of its task, or in that of the worker's caller
            _reset_thread()
        if _MARK in sys.modules:
            return self._call_with_django(work, key)
        try:
            return super().call(work, key)
        finally:
            if _MARK in sys.modules:  # it has been loaded meanwhile, so sync_to_async has used its global thread
                _close_all()
                _asgiref().SyncToAsync.single_thread_executor.submit(_close_all)

    def _call_with_django(self, work: Callable[[], object], key: Cancellation | None) -> BaseException | None:
        """Give sync_to_async a thread for this call alone, as under ASGI.

        The context is not entered on the event loop. There, a cancellation could interrupt the cleanup, and asgiref
        before 3.12 would block the loop until a stuck query ends.
        """
        callers = [connection for connection in _connections() if connection.in_atomic_block]  # as in a TestCase
        _each(_prepare, callers)
        context = _asgiref().ThreadSensitiveContext()
        current = _asgiref().SyncToAsync.thread_sensitive_context
        token = current.set(context)
        try:
            return super().call(work, key)
        finally:
            current.reset(token)
            _each(_keep if at_end_of_thread(_close_all) else _close, callers)
            # A cancelled job keeps its handler until its query ends, or each retry would take another connection.
            self._end_context(context, None if key and key.since else _CLOSE_TIME)

    def _end_context(self, context: object, timeout: float | None) -> None:
        executors = _asgiref().SyncToAsync.context_to_thread_executor
        executor = executors.get(context)
        executors[context] = self._for_leftovers  # for coroutines that outlive their task
        if executor:
            concurrent.futures.wait([executor.submit(_close_all)], timeout)
            executor.shutdown(wait=False)

    def _own_loop(self) -> asyncio.AbstractEventLoop:
        loop = super()._own_loop()
        with self._lock:
            if self._equipped is not loop:
                self._equipped = loop
                loop.set_default_executor(_ClosingExecutor(self._threads_max, thread_name_prefix="asyncio"))
        return loop


class _ClosingExecutor(_Executor):
    """Closes the connections after each call, as of asyncio.to_thread, because all tasks share its threads."""

    def submit(self, work: Callable[..., T], /, *args: Any, **kwargs: Any) -> concurrent.futures.Future[T]:
        def call() -> T:
            _reset_thread()
            try:
                return work(*args, **kwargs)
            finally:
                _close_all()

        return super().submit(call)


def loaded_asgiref() -> Any:
    """Return asgiref.sync if the application uses Django, or None."""
    return _asgiref() if _MARK in sys.modules else None


def _asgiref() -> Any:
    return importlib.import_module("asgiref.sync")


def _reset_thread() -> None:
    for module, name, args in _RESETS:
        reset = getattr(sys.modules.get(module), name, None)
        if reset:
            reset(*args)


def _handler() -> Any:
    """Return django.db.connections, or None if nothing has used it. The settings may not even exist then."""
    handler = getattr(sys.modules.get("django.db"), "connections", None)
    return handler if handler is not None and "settings" in vars(handler) else None


def _connections() -> Iterator[Any]:
    """Yield the connections of this thread. In Django 3.2, all() would also create the others."""
    handler = _handler()
    for alias in handler or ():
        if hasattr(handler._connections, alias):
            yield handler[alias]


def _each(treat: Callable[[Any], None], skipped: list[Any]) -> None:
    """Treat this thread's connections. An error must not change how a task ends, so it only discards a connection."""
    for connection in _connections():
        if connection in skipped:
            continue
        try:
            treat(connection)
        except Exception as e:
            log.warning("Django's connection %r is discarded: %s", connection.alias, describe(e))
            del _handler()[connection.alias]


def _prepare(connection: Any) -> None:
    connection.queries_log.clear()
    connection.close_if_unusable_or_obsolete()


def _keep(connection: Any) -> None:
    """Keep a connection for the thread's next task if CONN_MAX_AGE allows that, but never with a transaction."""
    if connection.in_atomic_block:
        _close(connection)
        return
    _prepare(connection)
    if connection.connection is not None:
        _end_transaction(connection)
    if connection.connection is None:
        del _handler()[connection.alias]  # with what the task has set in it, such as the schema of a tenant


def _end_transaction(connection: Any) -> None:
    if connection.vendor != "postgresql":
        connection.rollback()
    elif connection.connection.info.transaction_status:  # psycopg2's rollback would ignore a BEGIN in raw SQL
        connection.close()


def _close(connection: Any) -> None:
    """Close a connection, or return it to its pool."""
    is_in_block = connection.in_atomic_block
    connection.queries_log.clear()
    connection.close()
    if is_in_block:
        log.warning("a task or hook has left an atomic block of the database %r open, so it is rolled back",
                    connection.alias)
        del _handler()[connection.alias]  # it would refuse all queries until that block ends


def _close_all() -> None:
    _each(_close, [])
