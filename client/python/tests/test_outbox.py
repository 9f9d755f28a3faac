"""What enqueue_in refuses, and what a test sees of it. cmd/disqo-outbox tests each driver with the relay."""

import asyncio
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from typing import Any

import asyncpg
import databases
import psycopg
import psycopg2.pool
import pytest
from databases import Database, run_django
from sqlalchemy import create_engine, text
from sqlalchemy.ext.asyncio import AsyncSession, async_scoped_session, create_async_engine
from sqlalchemy.orm import Session, scoped_session, sessionmaker

import disqo
import disqo.testing

postgres = databases.postgres
database = databases.database
app = disqo.App(disqo.Client("127.0.0.1:1"))


@app.task
def note(number: int) -> None: ...


@pytest.fixture
def outbox(database: Database) -> Database:
    database("CREATE TABLE disqo_outbox (queue text, body text, keep bigint)")
    return database


@pytest.fixture
def tasks() -> Iterator[disqo.testing.Capture]:
    with disqo.testing.capture(app) as captured:
        yield captured


def numbers(tasks: disqo.testing.Capture) -> list[int]:
    return [args["number"] for args in tasks.enqueued(note)]


def test_no_library_is_imported() -> None:
    program = """if True:
        import disqo, sys
        class Cursor:
            def execute(self, *words): print(words)
        disqo.App(disqo.Client()).task(lambda: None, name="é").enqueue_in(Cursor())
        assert not {"django", "asgiref", "sqlalchemy", "psycopg", "asyncpg"} & set(sys.modules)"""
    output = subprocess.check_output([sys.executable, "-c", program], text=True)
    assert output.startswith("""('INSERT INTO disqo_outbox (queue, body""") and '"task":"é"' in output


def test_what_is_no_transaction(outbox: Database) -> None:
    engine = create_engine(outbox.url())
    for source in engine, engine.pool, sessionmaker(engine), psycopg2.pool.SimpleConnectionPool(0, 1, outbox.url()):
        with pytest.raises(TypeError, match="which is not a transaction: take a connection or a session"):
            note.enqueue_in(source, 1)
    with pytest.raises(TypeError, match="takes the cursor of a transaction first.* not int"):
        note.enqueue_in(7, 1)

    async def check() -> None:
        async with asyncpg.create_pool(outbox.url(), min_size=0) as pool:
            for source in pool, create_async_engine(outbox.url("+asyncpg")), engine:
                with pytest.raises(TypeError, match="which is not a transaction"):
                    await note.enqueue_in_async(source, 1)

    asyncio.run(check())
    assert outbox("SELECT * FROM disqo_outbox") == []


def test_wrong_method_names_the_other(outbox: Database) -> None:
    async def check() -> None:
        engine = create_async_engine(outbox.url("+asyncpg"))
        async with await psycopg.AsyncConnection.connect(outbox.url(), autocommit=True) as connection, \
                asyncpg.create_pool(outbox.url(), min_size=0) as pool, pool.acquire() as pooled:
            for transaction in connection, connection.cursor(), pooled, AsyncSession(engine), engine.connect():
                with pytest.raises(TypeError, match="is async: await enqueue_in_async"):
                    note.enqueue_in(transaction, 1)
        with psycopg.connect(outbox.url(), autocommit=True) as own, closing(psycopg2.connect(outbox.url())) as old:
            for transaction in own, own.cursor(), old, old.cursor(), Session(create_engine(outbox.url())):
                with pytest.raises(TypeError, match="which blocks: call enqueue_in$"):
                    await note.enqueue_in_async(transaction, 1)

    asyncio.run(check())
    assert outbox("SELECT * FROM disqo_outbox") == []


def test_sqlalchemy_with_sqlite_is_refused() -> None:
    with pytest.raises(ValueError, match="needs PostgreSQL, MySQL or MariaDB, not sqlite"):
        note.enqueue_in(Session(create_engine("sqlite://")), 1)


@pytest.mark.parametrize("is_sqlite", [False, True])
@pytest.mark.parametrize("form", ["session", "scoped", "connection"])
def test_capture_follows_sqlalchemy(outbox: Database, tasks: disqo.testing.Capture, form: str, is_sqlite: bool) -> None:
    engine = create_engine("sqlite://" if is_sqlite else outbox.url(), future=True)
    makers: Any = {"session": sessionmaker(engine), "scoped": lambda: scoped_session(sessionmaker(engine)),
                   "connection": engine.connect}
    with closing(makers[form]()) as transaction:
        note.enqueue_in(transaction, 1)
        assert numbers(tasks) == [1]
        transaction.rollback()
        note.enqueue_in(transaction, 2)
        outer = transaction.begin_nested()
        with transaction.begin_nested():
            note.enqueue_in(transaction, 3)
        outer.rollback()
        with transaction.begin_nested():
            note.enqueue_in(transaction, 4)
        later = transaction.begin_nested()
        transaction.execute(text("SELECT 1"))
        later.rollback()
        transaction.commit()
        note.enqueue_in(transaction, 5)
    assert numbers(tasks) == [2, 4]
    assert outbox("SELECT body::json #>> '{args,number}' FROM disqo_outbox") == ([] if is_sqlite else [("2",), ("4",)])


def test_capture_follows_async_sqlalchemy(outbox: Database, tasks: disqo.testing.Capture) -> None:
    async def enqueue() -> None:
        engine = create_async_engine(outbox.url("+asyncpg"))
        scoped = async_scoped_session(sessionmaker(engine, class_=AsyncSession), asyncio.current_task)
        for transaction in AsyncSession(engine), scoped, await engine.connect():
            await note.enqueue_in_async(transaction, 1)
            await transaction.commit()
            await note.enqueue_in_async(transaction, 2)
            await transaction.rollback()
            await transaction.close()
        await engine.dispose()

    asyncio.run(enqueue())
    assert numbers(tasks) == [1, 1, 1]


DJANGO = """
import asyncio, disqo, disqo.testing
from django.db import connection, connections, transaction
app = disqo.App(disqo.Client("127.0.0.1:1"))
note = app.task(lambda number: None, name="note")

def scenario(target):
    with disqo.testing.capture(app) as tasks:
        note.enqueue_in(target, 1)
        with transaction.atomic():
            note.enqueue_in(target, 2)
            with transaction.atomic():
                with transaction.atomic():
                    note.enqueue_in(target, 3)
                transaction.set_rollback(True)
        with transaction.atomic():
            note.enqueue_in(target, 4)
            transaction.set_rollback(True)
        print(*[args["number"] for args in tasks.enqueued(note)])

for target in [connection, connections["default"]] + [connection.cursor()] * (connection.vendor != "sqlite"):
    scenario(target)
    with transaction.atomic():  # as in a TestCase
        scenario(target)
for call in lambda: asyncio.run(note.enqueue_in_async(connection, 5)), lambda: note.enqueue_in(connection, 6):
    try:
        call()
    except disqo.DisqoError as e:
        print(e)
"""
BLOCKS = ("enqueue_in_async cannot use ConnectionProxy, which blocks: call enqueue_in, "
          "inside the function that has the atomic block")


def test_capture_follows_django(outbox: Database) -> None:
    assert run_django(DJANGO, DATABASES={"default": outbox.for_django()}).splitlines() == ["1 2"] * 6 + [BLOCKS]
    assert outbox("SELECT count(*) FROM disqo_outbox") == [(13,)]


def test_django_with_sqlite_works_only_in_capture() -> None:
    sqlite = {"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}
    *lines, refusal = run_django(DJANGO, DATABASES={"default": sqlite}).splitlines()
    assert lines == ["1 2"] * 4 + [BLOCKS]
    assert "needs PostgreSQL, MySQL or MariaDB, not sqlite" in refusal


QUERIES = """
import disqo
from asgiref.sync import async_to_sync, sync_to_async
from django.db import connection, transaction
app = disqo.App(disqo.Client("127.0.0.1:1"))

@app.task
def count() -> int:
    with connection.cursor() as cursor:
        cursor.execute("SELECT count(*) FROM uncommitted")
        return cursor.fetchone()[0]

@app.task
async def count_async() -> int:
    return await sync_to_async(count)()

async def async_test():
    return [await task.enqueue() for task in (count, count_async)]

with transaction.atomic(), disqo.testing.capture(app):
    connection.cursor().execute("CREATE TABLE uncommitted AS SELECT 1 AS one")
    print(count.enqueue().result(), count_async.enqueue().result(), *async_to_sync(async_test)())
"""


def test_captured_tasks_see_the_transaction_of_a_django_test(outbox: Database) -> None:
    assert run_django(QUERIES, DATABASES={"default": outbox.for_django()}) == "1 1 1 1\n"
