"""Inserts a task into the application's database, from where disqo-outbox takes it. See docs/reference/outbox.md."""

import base64
import importlib
import inspect
import math
import re
from typing import Any

from .._connections.keys import key_options
from ..errors import InvalidValue
from .options import Options, check_together, for_now
from .transactions import Kind, is_mysql, kind_of, needs_await

USUAL_TABLE = "disqo_outbox"
_COLUMNS = {"group": "group_key", "unique": "unique_key", "replace": "replaces"}  # the others have their option's name
_DATABASES = ("postgresql", "mysql", "mariadb")  # that the relay reads, as Django and SQLAlchemy name them

Row = dict[str, Any]


def check_table(name: str) -> str:
    """Return the name of an outbox, which goes into SQL as it is."""
    if not isinstance(name, str) or not re.fullmatch(r"([A-Za-z_]\w*\.)?[A-Za-z_]\w*", name, re.ASCII):
        raise InvalidValue(f"outbox is the name of a table, not {name!r}")
    return name


def insert(transaction: Any, table: str, task: str, queue: str, body: bytes, options: Options,
           is_captured: bool = False) -> None:
    """Insert a row. The driver's errors reach the caller as they are.

    is_captured: whether a test keeps the task. Then a database that has no outbox, such as SQLite, gets no row.
    """
    kind = kind_of(transaction, is_async=False)
    row = _row(task, queue, body, options)
    if kind is Kind.CURSOR:
        result = transaction.execute(*_for_cursor(transaction, table, row))
        if inspect.iscoroutine(result):
            result.close()
            raise needs_await(transaction)
    elif kind in (Kind.SQLALCHEMY_SESSION, Kind.SQLALCHEMY_CONNECTION):
        connection = transaction.connection() if kind is Kind.SQLALCHEMY_SESSION else transaction
        connection.execute(*_for_sqlalchemy(connection.dialect.name, table, row, is_captured))
    elif kind is Kind.CONNECTION or _has_outbox(transaction.vendor, is_captured):
        with transaction.cursor() as cursor:
            cursor.execute(*_for_cursor(cursor, table, row))


async def insert_async(transaction: Any, table: str, task: str, queue: str, body: bytes, options: Options,
                       is_captured: bool = False) -> None:
    """Do the same as insert with an async driver."""
    kind = kind_of(transaction, is_async=True)
    row = _row(task, queue, body, options)
    if kind is Kind.CURSOR:
        await transaction.execute(*_for_cursor(transaction, table, row))
    elif kind is Kind.CONNECTION:
        async with transaction.cursor() as cursor:
            await cursor.execute(*_for_cursor(cursor, table, row))
    elif kind is Kind.ASYNCPG:
        statement, values = _statement(table, row, "${number}", for_mysql=False)
        await transaction.execute(statement, *values.values())
    else:
        connection = await transaction.connection() if kind is Kind.SQLALCHEMY_SESSION else transaction
        await connection.execute(*_for_sqlalchemy(connection.dialect.name, table, row, is_captured))


def _row(task: str, queue: str, body: bytes, options: Options) -> Row:
    check_together(task, options)
    key_options(options.get("unique") or None, options.get("unique_for"), options.get("replace", False),
                options.get("max_delay"))  # for its errors
    row: Row = {"queue": queue, "body": body.decode()}
    for name, value in for_now(options).items():
        if name == "backoff":
            row["backoff_base"], row["backoff_max"] = value
        else:
            row[_COLUMNS.get(name, name)] = math.ceil(value) if name == "delay" else value
    return row


def _has_outbox(database: str, is_captured: bool) -> bool:
    if database not in _DATABASES and not is_captured:
        raise InvalidValue(f"the outbox needs PostgreSQL, MySQL or MariaDB, not {database}: "
                           "call enqueue after the commit, or use disqo.testing.capture in a test")
    return database in _DATABASES


def _for_cursor(cursor: Any, table: str, row: Row) -> tuple[str, tuple[Any, ...]]:
    statement, values = _statement(table, row, "%s", is_mysql(cursor))
    return statement, tuple(values.values())


def _for_sqlalchemy(database: str, table: str, row: Row, is_captured: bool) -> tuple[Any, Row]:
    sqlalchemy = importlib.import_module("sqlalchemy")
    if not _has_outbox(database, is_captured):
        return sqlalchemy.select(sqlalchemy.literal(1)), {}  # it begins a transaction, as the INSERT would
    statement, values = _statement(table, row, ":{column}", database != "postgresql")
    return sqlalchemy.text(statement), values


def _statement(table: str, row: Row, placeholder: str, for_mysql: bool) -> tuple[str, Row]:
    """Return an INSERT and its parameters. placeholder is a format that may have a column or its number.

    MySQL gets only ASCII, because a connection's character set may lack emoji. Django's does before version 5.2.
    """
    places = []
    values = dict(row)
    for number, (column, value) in enumerate(row.items(), 1):
        place = placeholder.format(number=number, column=column)
        if for_mysql and isinstance(value, str) and not value.isascii():
            place = f"CONVERT(FROM_BASE64({place}) USING utf8mb4)"
            values[column] = base64.b64encode(value.encode()).decode()
        places.append(place)
    return f"INSERT INTO {table} ({', '.join(row)}) VALUES ({', '.join(places)})", values
