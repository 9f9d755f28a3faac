"""Creates an outbox with Django's migration, and enqueues through each kind of transaction that Python supports.

The arguments are a URL, a table and a text. Each kind has its own queue, with one rollback and one commit.
The output is JSON with the SQL of the migration and the names of the queues.
"""

import asyncio
import io
import json
import sys
from datetime import datetime, timedelta, timezone
from pathlib import Path
from urllib.parse import urlparse

import django
from django.conf import settings
from django.core.management import call_command
from django.db import connection, connections, transaction
from sqlalchemy import create_engine
from sqlalchemy.ext.asyncio import AsyncSession, async_scoped_session, create_async_engine
from sqlalchemy.orm import Session, scoped_session, sessionmaker

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "client" / "python"))

import disqo  # noqa: E402

address, table, text = sys.argv[1:]
url = urlparse(address)
is_postgres = url.scheme == "postgres"
vendor = "postgresql" if is_postgres else "mysql"
login = {"host": url.hostname, "port": url.port, "user": url.username}
database = url.path[1:]
app = disqo.App(disqo.Client("127.0.0.1:1"), outbox=table)
queues = []


@app.task(maxtries=5, backoff=(2, 60), priority=4294967295, group=text, keep=60, retry=9, ttl=86400)
def note(text: str) -> None: ...


def task_for(name):
    queues.append(f"{name} {text}")
    due = datetime.now(timezone.utc) + timedelta(hours=1)
    key = {"replace": True, "max_delay": 7200} if len(queues) % 2 else {"unique_for": 7200}
    return note.using(queue=queues[-1], unique=text, at=due, **key)


def enqueue(name, owner, target=None):
    task = task_for(name)
    for end in owner.rollback, owner.commit:
        task.enqueue_in(target or owner, text)
        end()
    owner.close()


async def enqueue_async(name, owner, target=None):
    task = task_for(name)
    for end in owner.rollback, owner.commit:
        await task.enqueue_in_async(target or owner, text)
        await end()


def migrate():
    settings.configure(INSTALLED_APPS=["disqo.django"], DISQO={"OUTBOX": table}, DATABASES={"default": {
        "ENGINE": f"django.db.backends.{vendor}", "NAME": database, **{k.upper(): v for k, v in login.items()}}})
    django.setup()
    for words in ["migrate"], ["migrate", "disqo", "zero"], ["migrate"]:
        call_command(*words, verbosity=0)
    return call_command("sqlmigrate", "disqo", "0001", stdout=io.StringIO())


def with_django():
    for name, target in ("django", connection), ("alias", connections["default"]), ("cursor", connection.cursor()):
        task = task_for(name)
        for rolls_back in True, False:
            with transaction.atomic():
                task.enqueue_in(target, text)
                transaction.set_rollback(rolls_back)


def sqlalchemy_url(driver):
    return f"{vendor}+{driver}://{url.netloc}/{database}" + ("" if is_postgres else "?charset=utf8")


def with_sqlalchemy(driver):
    engine = create_engine(sqlalchemy_url(driver), future=True)
    enqueue(f"Session {driver}", Session(engine))
    enqueue(f"scoped_session {driver}", scoped_session(sessionmaker(engine)))
    enqueue(f"Connection {driver}", engine.connect())


async def with_async_sqlalchemy(driver):
    engine = create_async_engine(sqlalchemy_url(driver))
    scoped = async_scoped_session(sessionmaker(engine, class_=AsyncSession), asyncio.current_task)
    for owner in AsyncSession(engine), scoped, await engine.connect():
        await enqueue_async(f"{type(owner).__name__} {driver}", owner)
        await owner.close()
    await engine.dispose()


async def with_postgres():
    import asyncpg
    import psycopg
    import psycopg2

    enqueue("psycopg2", psycopg2.connect(address))
    enqueue("psycopg", psycopg.connect(address))
    own = psycopg.connect(address)
    enqueue("psycopg cursor", own, own.cursor())
    with_sqlalchemy("psycopg2")
    await with_async_sqlalchemy("asyncpg")
    async with await psycopg.AsyncConnection.connect(address) as own:
        await enqueue_async("async psycopg", own)
        await enqueue_async("async psycopg cursor", own, own.cursor())
    single = await asyncpg.connect(address)
    async with asyncpg.create_pool(address, min_size=0) as pool, pool.acquire() as pooled:
        for name, own in ("asyncpg", single), ("asyncpg pool", pooled):
            task = task_for(name)
            for end in "ROLLBACK", "COMMIT":
                await own.execute("BEGIN")
                await task.enqueue_in_async(own, text)
                await own.execute(end)
    await single.close()


async def with_mysql():
    import aiomysql
    import MySQLdb
    import pymysql

    for name, driver in ("pymysql", pymysql), ("mysqldb", MySQLdb):
        enqueue(name, driver.connect(db=database, charset="latin1", **login))
        own = driver.connect(db=database, charset="utf8", **login)
        enqueue(f"{name} cursor", own, own.cursor())
        with_sqlalchemy(name)
    await with_async_sqlalchemy("aiomysql")
    async with aiomysql.connect(db=database, charset="utf8", **login) as own:
        await enqueue_async("aiomysql", own)
        await enqueue_async("aiomysql cursor", own, await own.cursor())


schema = migrate()
with_django()
asyncio.run(with_postgres() if is_postgres else with_mysql())
json.dump({"schema": schema, "queues": queues}, sys.stdout)
