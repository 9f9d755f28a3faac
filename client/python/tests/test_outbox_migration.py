"""Django's migration for the outbox. cmd/disqo-outbox compares it with the relay's schema, also for MariaDB."""

from typing import Any

import databases
from databases import Database, run_django

postgres = databases.postgres
database = databases.database

ROUTER = """
class Router:
    def allow_migrate(self, db, app_label, **hints):
        return app_label != "disqo"
"""


def manage(database: Any, *commands: str, first: str = "", **settings: Any) -> str:
    program = f"""{first}
import django.core.exceptions, django.core.management
try:
    for command in {commands!r}:
        django.core.management.call_command(*command.split())
except django.core.exceptions.ImproperlyConfigured as e:
    print(e)
"""
    return run_django(program, INSTALLED_APPS=["disqo.django"], DATABASES={"default": database}, **settings)


def tables(database: Database) -> list[str]:
    return [name for name, in database("SELECT schemaname || '.' || tablename FROM pg_tables "
                                       "WHERE tableowner = 'root' AND tablename LIKE '%outbox%' ORDER BY 1")]


def test_rows_survive_the_reverse_and_a_flush(database: Database) -> None:
    assert "No changes" in manage(database.for_django(), "migrate", "makemigrations --check")
    assert tables(database) == ["public.disqo_outbox", "public.disqo_outbox_lease"]
    database("INSERT INTO disqo_outbox (queue, body) VALUES ('mail', 'unsent')")
    manage(database.for_django(), "migrate disqo zero", "migrate", "flush --noinput")
    assert database("SELECT body FROM disqo_outbox") == [("unsent",)]


def test_tables_of_another_user(database: Database) -> None:
    database("CREATE SCHEMA jobs")
    named = {"OUTBOX": "jobs.outbox"}
    database(manage(database.for_django(), "sqlmigrate disqo 0001", DISQO=named))
    assert tables(database) == ["jobs.outbox", "jobs.outbox_lease"]
    database("CREATE USER ann; GRANT CREATE ON SCHEMA public TO ann; GRANT USAGE ON SCHEMA jobs TO ann")
    assert "0001_initial... OK" in manage(database.for_django(USER="ann"), "migrate", DISQO=named)


def test_router_can_refuse(database: Database) -> None:
    output = manage(database.for_django(), "sqlmigrate disqo 0001", "migrate", first=ROUTER,
                    DATABASE_ROUTERS=["__main__.Router"])
    assert "0001_initial... OK" in output and "CREATE" not in output
    assert tables(database) == []


def test_sqlite_gets_no_table() -> None:
    output = manage({"ENGINE": "django.db.backends.sqlite3", "NAME": ":memory:"}, "sqlmigrate disqo 0001", "migrate")
    assert "0001_initial... OK" in output and "CREATE" not in output


def test_name_that_the_relay_would_refuse(database: Database) -> None:
    assert "has up to 48 letters" in manage(database.for_django(), "migrate", DISQO={"OUTBOX": "outbox" * 9})
    assert tables(database) == []
