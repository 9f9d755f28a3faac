"""A worker treats Django's connections as Django does around a request."""

import asyncio
import gc
import json
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import databases
import django
import pytest
from asgiref.sync import sync_to_async
from broker import Broker, until
from databases import Database
from django.conf import settings
from django.db import connection, transaction
from django.urls import get_script_prefix, get_urlconf, set_script_prefix, set_urlconf
from django.utils import timezone, translation
from workers import command

import disqo

postgres = databases.postgres
pytestmark = pytest.mark.usefixtures("quick_stop")


@pytest.fixture
def database(postgres: Database) -> Iterator[Database]:
    """Django's database, with persistent connections. The garbage collector must not hide one that was left open."""
    if not settings.configured:
        settings.configure(DEBUG=True, DATABASES={"default": postgres.for_django()})
        django.setup()
    connection.settings_dict["CONN_MAX_AGE"] = None
    gc.disable()
    yield postgres
    gc.enable()
    connection.close()
    await_no_session(postgres)


@pytest.fixture
def app(broker: Broker) -> Iterator[disqo.App]:
    with disqo.Client(broker.address) as client:
        yield disqo.App(client)


@contextmanager
def working(app: disqo.App, **options: Any) -> Iterator[None]:
    worker = app.worker(**{"handlers": 3, **options})
    thread = threading.Thread(target=worker.run)
    thread.start()
    try:
        yield
    finally:
        worker.stop()
        thread.join()


def await_no_session(database: Database) -> None:
    until(lambda: not database.sessions(), "all connections are closed", 20)


def session() -> int:
    """Return the process of PostgreSQL that serves this thread."""
    with connection.cursor() as cursor:
        cursor.execute("SELECT pg_backend_pid()")
        return cursor.fetchone()[0]


def test_no_connection_is_left(app: disqo.App, database: Database, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("disqo._worker.threads._IDLE_TIME", 600)
    connection.settings_dict["CONN_MAX_AGE"] = 0

    @app.on_run
    def middleware(message: disqo.Message) -> Iterator[None]:
        yield
        session()

    @app.task
    def plain() -> int:
        return session()

    @app.task
    async def awaiting() -> int:
        first = await sync_to_async(session)()
        assert await sync_to_async(session)() == first
        await sync_to_async(session, thread_sensitive=False)()
        return await asyncio.to_thread(session)

    with working(app):
        handles = [task.enqueue() for task in [plain, awaiting] * 5]
        assert len({handle.result(60) for handle in handles}) == 10
        await_no_session(database)


def test_reused_threads_keep_working_connections(app: disqo.App, database: Database,
                                                 monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("disqo._worker.threads._IDLE_TIME", 600)

    @app.task(maxtries=20, backoff=(1, 1))
    def look_up() -> list[int]:
        return [len(connection.queries), session()]

    with working(app, handlers=1):
        logged, sessions = zip(*[look_up.enqueue().result(60) for _ in range(20)])
        assert set(logged) == {0}
        assert len(set(sessions)) < 10
        database.sessions("pg_terminate_backend(pid, 10000)")
        assert look_up.enqueue().result(60)[1] not in sessions


@pytest.mark.parametrize("kind", ["plain", "awaiting", "in_sync_to_async", "in_thread"])
def test_a_task_does_not_see_what_another_has_activated(app: disqo.App, database: Database, kind: str) -> None:
    connection.settings_dict["CONN_MAX_AGE"] = 0

    def active() -> list[Any]:
        return [translation.get_language(), timezone.get_current_timezone_name(), get_urlconf(), get_script_prefix()]

    def plain() -> list[Any]:
        found = active()
        translation.activate("de")
        timezone.activate("Asia/Tokyo")
        set_urlconf("tenant.urls")
        set_script_prefix("/tenant")
        assert active() == ["de", "Asia/Tokyo", "tenant.urls", "/tenant/"]
        return found

    async def awaiting() -> list[Any]:
        return plain()

    async def in_sync_to_async() -> list[Any]:
        return await sync_to_async(plain)()

    async def in_thread() -> list[Any]:
        return await asyncio.to_thread(plain)

    task = app.task(maxtries=1)(locals()[kind])
    with working(app, handlers=1):
        assert [task.enqueue().result(60) for _ in range(10)] == [active()] * 10


def test_a_task_does_not_see_what_another_has_set_in_a_closed_connection(app: disqo.App, database: Database) -> None:
    connection.settings_dict["CONN_MAX_AGE"] = 0

    @app.task(maxtries=1)
    def for_tenant() -> bool:
        found = hasattr(connection, "tenant")
        connection.tenant = session()
        return found

    with working(app, handlers=1):
        assert not any(for_tenant.enqueue().result(60) for _ in range(10))


@pytest.mark.parametrize("begin", [
    lambda: transaction.atomic().__enter__(),
    lambda: transaction.set_autocommit(False),
    lambda: connection.cursor().execute("BEGIN"),
], ids=["atomic", "autocommit", "sql"])
def test_open_transaction_is_rolled_back(app: disqo.App, database: Database, begin: Any) -> None:
    @app.task(maxtries=1)
    def careless() -> bool:
        was_in_block = connection.in_atomic_block
        begin()
        connection.cursor().execute("CREATE TABLE left_open ()")
        return was_in_block

    with working(app, handlers=1):
        assert not any(careless.enqueue().result(60) for _ in range(6))
        await_no_session(database)


def test_async_tasks_have_threads_of_their_own(app: disqo.App, database: Database) -> None:
    both = threading.Barrier(2)

    @app.task(maxtries=1)
    async def meet() -> int:
        return await sync_to_async(both.wait)(60)

    with working(app):
        assert {handle.result(60) for handle in [meet.enqueue(), meet.enqueue()]} == {0, 1}


@pytest.mark.parametrize("ending", ["error", "time limit", "cancel"])
def test_async_task_that_ends_early(app: disqo.App, database: Database, ending: str) -> None:
    has_begun, may_end = threading.Event(), threading.Event()

    def slow() -> None:
        session()
        has_begun.set()
        if ending == "error":
            raise ValueError("no")
        may_end.wait(60)
        session()

    @app.task(maxtries=1, keep=600, retry=4, timeout=0.3 if ending == "time limit" else None)
    async def early() -> None:
        await sync_to_async(slow)()

    @app.task
    async def other() -> int:
        return await sync_to_async(session)()

    with working(app):
        handle = early.enqueue()
        assert has_begun.wait(60)
        if ending == "cancel":
            handle.cancel()
        with pytest.raises((disqo.TaskDead, disqo.TaskGone)):
            handle.result(60)
        assert other.enqueue().result(30), "a stuck query does not block the event loop"
        may_end.set()
        await_no_session(database)


def test_coroutine_that_outlives_its_task(app: disqo.App, database: Database) -> None:
    may_begin, has_ended = threading.Event(), threading.Event()
    leftovers = []

    async def later() -> None:
        await asyncio.to_thread(may_begin.wait, 60)
        await sync_to_async(session)()
        has_ended.set()

    @app.task
    async def spawn() -> int:
        leftovers.append(asyncio.create_task(later()))
        return await sync_to_async(session)()

    with working(app):
        spawn.enqueue().result(60)
        may_begin.set()
        assert has_ended.wait(60)
        await_no_session(database)


@pytest.mark.parametrize("is_async", [False, True])
def test_hooks(app: disqo.App, database: Database, is_async: bool) -> None:
    sessions = []

    def hook(*_: object) -> Any:
        return sync_to_async(note)() if is_async else note()

    def note() -> None:
        sessions.append(session())

    for register in app.on_start, app.on_dead, app.on_stop:
        register(hook)

    @app.task(maxtries=1)
    def fail() -> None:
        raise ValueError("no")

    with working(app):
        fail.enqueue()
        until(lambda: len(sessions) == 2, "on_start and on_dead have run")
        await_no_session(database)
    assert len(set(sessions)) == 3


def test_transaction_of_a_test_stays_open(app: disqo.App, database: Database) -> None:
    worker = app.worker(queues=["default"])
    app.on_start(worker.stop)
    look_up = app.task(session)
    with transaction.atomic():
        own = session()
        worker.run()
        assert session() == own
    with disqo.testing.capture(app) as tasks:
        handle = look_up.enqueue()
        tasks.run()
        assert handle.result() == session() == own


LATE = """
import gc, sys
gc.disable()

@app.task
def has_django() -> bool:
    return "django" in sys.modules or "asgiref" in sys.modules

@app.task
def imports_only() -> bool:
    import django.db
    return True

@app.task
async def loads() -> bool:
    import django.conf, django.db
    from asgiref.sync import sync_to_async
    if not django.conf.settings.configured:
        django.conf.settings.configure(DATABASES={"default": %s})
    await sync_to_async(lambda: django.db.connection.ensure_connection())()
    return True
"""


@pytest.mark.parametrize("tasks", ["loads", "imports_only imports_only loads"])
def test_django_is_loaded_by_a_task(broker: Broker, database: Database, tmp_path: Path, tasks: str) -> None:
    with command(broker, tmp_path, "", LATE % json.dumps(database.for_django(CONN_MAX_AGE=600))) as worker:
        assert [worker.result(worker.add("has_django")) for _ in range(2)] == [False, False]
        for task in tasks.split():
            assert worker.result(worker.add(task))
        await_no_session(database)
        assert "WARNING" not in worker.output()
