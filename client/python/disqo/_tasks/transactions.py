"""Recognizes what an application passes as its transaction. It goes by the names of classes, to import no library."""

import enum
import inspect
from typing import Any

from ..errors import InvalidType


class Kind(enum.Enum):
    """How to run a statement."""

    CURSOR = enum.auto()  # execute(query, parameters), with %s
    CONNECTION = enum.auto()  # cursor() returns such a cursor
    DJANGO = enum.auto()  # the same, but it may lead to any database
    ASYNCPG = enum.auto()
    SQLALCHEMY_SESSION = enum.auto()
    SQLALCHEMY_CONNECTION = enum.auto()


_BLOCKING = {
    "django.BaseDatabaseWrapper": Kind.DJANGO, "django.ConnectionProxy": Kind.DJANGO,
    "sqlalchemy.Session": Kind.SQLALCHEMY_SESSION, "sqlalchemy.scoped_session": Kind.SQLALCHEMY_SESSION,
    "sqlalchemy.Connection": Kind.SQLALCHEMY_CONNECTION,
    "psycopg2.connection": Kind.CONNECTION, "pymysql.Connection": Kind.CONNECTION,
    "MySQLdb.Connection": Kind.CONNECTION,
}
_ASYNC = {
    "sqlalchemy.AsyncSession": Kind.SQLALCHEMY_SESSION, "sqlalchemy.async_scoped_session": Kind.SQLALCHEMY_SESSION,
    "sqlalchemy.AsyncConnection": Kind.SQLALCHEMY_CONNECTION,
    "asyncpg.Connection": Kind.ASYNCPG, "asyncpg.PoolConnectionProxy": Kind.ASYNCPG,
    "aiomysql.Connection": Kind.CONNECTION,
}
_SOURCES = {  # of connections. Some have an execute, which would commit the row by itself.
    "sqlalchemy.Engine", "sqlalchemy.AsyncEngine", "sqlalchemy.Pool", "sqlalchemy.sessionmaker",
    "sqlalchemy.async_sessionmaker", "asyncpg.Pool", "aiomysql.Pool", "psycopg_pool.BasePool",
    "psycopg2.AbstractConnectionPool", "django.ConnectionHandler",
}
_MYSQL_DRIVERS = ("pymysql.", "MySQLdb.", "aiomysql.", "asyncmy.", "mysql.")


def classes_of(value: Any) -> set[str]:
    """Return the classes of a value as "package.Class". Unlike type(), __class__ sees through a tracer's proxy."""
    return {f"{str(base.__module__).partition('.')[0]}.{base.__name__}" for base in value.__class__.__mro__}


def kind_of(transaction: Any, is_async: bool) -> Kind:
    """Return the kind of the first argument of enqueue_in or enqueue_in_async, or raise InvalidType."""
    method = "enqueue_in_async" if is_async else "enqueue_in"
    name = type(transaction).__name__
    classes = classes_of(transaction)
    if classes & _SOURCES:
        raise InvalidType(f"{method} cannot use {name}, which is not a transaction: "
                          "take a connection or a session from it, and pass the one that makes your other changes")
    known = next(iter(classes & (_BLOCKING.keys() | _ASYNC.keys())), "")
    execute = getattr(transaction, "execute", None)
    if not known and not callable(execute):
        raise InvalidType(f"{method} takes the cursor of a transaction first, or its connection or session, not {name}")
    kind = _BLOCKING.get(known) or _ASYNC.get(known) or Kind.CURSOR
    awaits = known in _ASYNC if known else inspect.iscoroutinefunction(execute)
    if awaits and not is_async:
        raise needs_await(transaction)
    if is_async and not awaits:
        place = ", inside the function that has the atomic block" if kind is Kind.DJANGO else ""
        raise InvalidType(f"enqueue_in_async cannot use {name}, which blocks: call enqueue_in{place}")
    return kind


def needs_await(transaction: Any) -> InvalidType:
    """Return the error for something async that was given to enqueue_in."""
    return InvalidType(f"enqueue_in needs a cursor that blocks, but {type(transaction).__name__} is async: "
                       "await enqueue_in_async")


def is_mysql(cursor: Any) -> bool:
    """Return whether a cursor is known to lead to MySQL or MariaDB."""
    classes = classes_of(cursor)
    if "django.CursorWrapper" in classes:
        return bool(cursor.db.vendor == "mysql")
    return any(name.startswith(_MYSQL_DRIVERS) for name in classes)
