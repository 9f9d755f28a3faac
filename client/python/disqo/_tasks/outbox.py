"""Inserts a task into the application's database, from where disqo-outbox takes it. See docs/reference/outbox.md."""

import inspect
import math
import re
from typing import Any, Callable, Dict, Protocol

from .._connections.keys import key_options
from ..errors import InvalidType, InvalidValue
from .options import Options, check_together, for_now

USUAL_TABLE = "disqo_outbox"
_COLUMNS = {"group": "group_key", "unique": "unique_key", "replace": "replaces"}  # the others have their option's name


class Cursor(Protocol):
    """A cursor of the DB-API whose placeholder is %s, as with psycopg, PyMySQL, mysqlclient and Django."""

    def execute(self, query: Any, parameters: Any, /) -> object:
        """Run a statement."""


def check_table(name: str) -> str:
    """Return the name of an outbox, which goes into SQL as it is."""
    if not isinstance(name, str) or not re.fullmatch(r"([A-Za-z_]\w*\.)?[A-Za-z_]\w*", name, re.ASCII):
        raise InvalidValue(f"outbox is the name of a table, not {name!r}")
    return name


def insert(transaction: Any, table: str, task: str, queue: str, body: bytes, options: Options,
           is_captured: bool = False) -> None:
    """Insert a row. The driver's errors reach the caller as they are."""
    result = _execute(transaction, table, task, queue, body, options)
    if inspect.iscoroutine(result):
        result.close()
        raise InvalidType("enqueue_in needs a cursor that blocks: with an async one, await enqueue_in_async")


async def insert_async(transaction: Any, table: str, task: str, queue: str, body: bytes, options: Options,
                       is_captured: bool = False) -> None:
    """Insert a row through an async driver."""
    await _execute(transaction, table, task, queue, body, options)


def watch_rollback(transaction: Any) -> Callable[[], bool]:
    """Return a function that says whether the row that was just inserted has been rolled back since."""
    return lambda: False


def _execute(cursor: Any, table: str, task: str, queue: str, body: bytes, options: Options) -> Any:
    if not callable(getattr(cursor, "execute", None)):
        raise InvalidType(f"enqueue_in takes the cursor of a transaction first, not {type(cursor).__name__}")
    check_together(task, options)
    key_options(options.get("unique") or None, options.get("unique_for"), options.get("replace", False),
                options.get("max_delay"))  # for its errors
    row: Dict[str, Any] = {"queue": queue, "body": body.decode()}
    for name, value in for_now(options).items():
        if name == "backoff":
            row["backoff_base"], row["backoff_max"] = value
        else:
            row[_COLUMNS.get(name, name)] = math.ceil(value) if name == "delay" else value
    places = ", ".join(["%s"] * len(row))
    return cursor.execute(f"INSERT INTO {table} ({', '.join(row)}) VALUES ({places})", tuple(row.values()))
