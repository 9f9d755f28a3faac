"""Tells disqo.testing whether a row of the outbox has been rolled back, without asking the database."""

import importlib
from collections.abc import Callable
from typing import Any

from .transactions import classes_of


def watch_rollback(transaction: Any) -> Callable[[], bool]:
    """Return a function that says whether the row that was just inserted has been rolled back since.

    Only Django and SQLAlchemy reveal that. With other drivers, the function always returns False.
    """
    classes = classes_of(transaction)
    if "django.ConnectionProxy" in classes:
        return _watch_django(importlib.import_module("django.db").connections[transaction.alias])
    if "django.CursorWrapper" in classes:
        return _watch_django(transaction.db)
    if "django.BaseDatabaseWrapper" in classes:
        return _watch_django(transaction)
    if classes & {"sqlalchemy.scoped_session", "sqlalchemy.async_scoped_session"}:
        return watch_rollback(transaction())
    if "sqlalchemy.AsyncSession" in classes:
        return watch_rollback(transaction.sync_session)
    if "sqlalchemy.Session" in classes:
        return _watch_sqlalchemy(transaction.connection())  # it has one already, so this does not block
    if "sqlalchemy.AsyncConnection" in classes:
        return _watch_sqlalchemy(transaction.sync_connection)
    if "sqlalchemy.Connection" in classes:
        return _watch_sqlalchemy(transaction)
    return lambda: False


def _watch_django(connection: Any) -> Callable[[], bool]:
    """Django forgets the callbacks of a block that it rolls back. Inside a TestCase, the others stay pending."""
    if not connection.in_atomic_block:
        return lambda: False
    is_committed = False

    def note_commit() -> None:
        nonlocal is_committed
        is_committed = True

    connection.on_commit(note_commit)
    return lambda: not is_committed and not any(entry[1] is note_commit for entry in connection.run_on_commit)


def _watch_sqlalchemy(connection: Any) -> Callable[[], bool]:
    if not connection.in_transaction():  # SQLAlchemy 1.4 has committed the row by itself
        return lambda: False
    row = _Row()
    for event in "savepoint", "release_savepoint", "rollback_savepoint", "commit", "rollback":
        importlib.import_module("sqlalchemy.event").listen(connection, event, getattr(row, event))
    return lambda: row.is_rolled_back


class _Row:
    """Follows a row through the events of SQLAlchemy's connection, whose names its methods have."""

    def __init__(self) -> None:
        self.is_rolled_back = False
        self._is_committed = False
        self._later_savepoints = 0  # that are open. Rolling back to one of them leaves the row.

    def savepoint(self, *_: object) -> None:
        self._later_savepoints += 1

    def release_savepoint(self, *_: object) -> None:
        self._later_savepoints = max(0, self._later_savepoints - 1)

    def rollback_savepoint(self, *_: object) -> None:
        if self._later_savepoints:
            self._later_savepoints -= 1
        else:
            self.rollback()

    def commit(self, *_: object) -> None:
        self._is_committed = True

    def rollback(self, *_: object) -> None:
        self.is_rolled_back |= not self._is_committed
