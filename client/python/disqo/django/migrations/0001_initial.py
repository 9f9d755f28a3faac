"""Creates the tables of the outbox, as disqo-outbox --schema does. They have no models."""

import re
from typing import Any

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.db import migrations, router
from django.db.migrations.operations.base import Operation

_SCHEMAS = {
    "postgresql": """
CREATE TABLE IF NOT EXISTS {table} (
    id           bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    queue        text COLLATE "C" NOT NULL,
    body         text,
    binary_body  bytea,
    run_at       timestamptz,
    delay        bigint,
    priority     bigint,
    maxtries     bigint,
    backoff_base bigint,
    backoff_max  bigint,
    retry        bigint,
    ttl          bigint,
    keep         bigint,
    replicate    bigint,
    group_key    text,
    unique_key   text,
    unique_for   bigint,
    replaces     boolean NOT NULL DEFAULT false,
    max_delay    bigint,
    token        text NOT NULL DEFAULT replace(gen_random_uuid()::text, '-', ''),
    created_at   timestamptz NOT NULL DEFAULT clock_timestamp(),
    failed       boolean NOT NULL DEFAULT false,
    error        text,
    CONSTRAINT give_either_body_or_binary_body CHECK ((body IS NULL) <> (binary_body IS NULL))
) WITH (autovacuum_vacuum_scale_factor = 0, autovacuum_vacuum_threshold = 10000);

CREATE INDEX IF NOT EXISTS {base}_next ON {table} (failed, queue, id);

CREATE TABLE IF NOT EXISTS {table}_lease (
    id         integer PRIMARY KEY,
    holder     text NOT NULL,
    expires_at timestamptz NOT NULL
)
""",
    "mysql": """
CREATE TABLE IF NOT EXISTS {table} (
    id           bigint NOT NULL AUTO_INCREMENT PRIMARY KEY,
    queue        varbinary(1024) NOT NULL,
    body         longtext,
    binary_body  longblob,
    run_at       timestamp(6) NULL DEFAULT NULL,
    delay        bigint,
    priority     bigint,
    maxtries     bigint,
    backoff_base bigint,
    backoff_max  bigint,
    retry        bigint,
    ttl          bigint,
    keep         bigint,
    replicate    bigint,
    group_key    text,
    unique_key   text,
    unique_for   bigint,
    replaces     boolean NOT NULL DEFAULT false,
    max_delay    bigint,
    token        char(32) CHARACTER SET ascii NOT NULL DEFAULT (left(sha2(concat(uuid(), rand()), 256), 32)),
    created_at   timestamp(6) NOT NULL DEFAULT current_timestamp(6),
    failed       boolean NOT NULL DEFAULT false,
    error        text,
    CONSTRAINT {base}_needs_one_body CHECK ((body IS NULL) <> (binary_body IS NULL)),
    INDEX next_rows (failed, queue, id)
) ENGINE = InnoDB ROW_FORMAT = DYNAMIC CHARACTER SET = utf8mb4 COLLATE = utf8mb4_bin;

CREATE TABLE IF NOT EXISTS {table}_lease (
    id         integer PRIMARY KEY,
    holder     varchar(255) NOT NULL,
    expires_at datetime(6) NOT NULL
) ENGINE = InnoDB CHARACTER SET = utf8mb4 COLLATE = utf8mb4_bin
""",
}


def _table() -> str:
    """Return the name of the outbox. It goes into SQL as it is, and must be one that the relay accepts."""
    name = getattr(settings, "DISQO", {}).get("OUTBOX", "disqo_outbox")
    if not isinstance(name, str) or not re.fullmatch(r"([A-Za-z_]\w*\.)?[A-Za-z_]\w{0,47}", name, re.ASCII):
        raise ImproperlyConfigured('DISQO["OUTBOX"] has up to 48 letters, digits and underscores, '
                                   f"and may follow a schema and a dot, unlike {name!r}")
    return name


def _exists(connection: Any, table: str) -> bool:
    schema, _, name = table.rpartition(".")
    with connection.cursor() as cursor:
        if connection.vendor == "postgresql":
            cursor.execute("SELECT to_regclass(%s) IS NOT NULL", [table])
        else:
            cursor.execute("SELECT count(*) FROM information_schema.tables "
                           "WHERE table_schema = coalesce(%s, database()) AND table_name = %s", [schema or None, name])
        return bool(cursor.fetchone()[0])


class CreateOutbox(Operation):
    """Does nothing in a database that the relay cannot read, such as SQLite."""

    def describe(self) -> str:
        return "Create the tables of the outbox"

    def state_forwards(self, app_label: str, state: Any) -> None:
        """There are no models."""

    def database_forwards(self, app_label: str, schema_editor: Any, from_state: Any, to_state: Any) -> None:
        connection = schema_editor.connection
        if connection.vendor not in _SCHEMAS or not router.allow_migrate(connection.alias, app_label):
            return
        table = _table()
        if not schema_editor.collect_sql and _exists(connection, table) and _exists(connection, f"{table}_lease"):
            return  # IF NOT EXISTS is not enough if they belong to another user
        schema = _SCHEMAS[connection.vendor].format(table=table, base=table.rpartition(".")[2])
        for statement in schema.split(";"):
            schema_editor.execute(statement.strip(), params=None)

    def database_backwards(self, app_label: str, schema_editor: Any, from_state: Any, to_state: Any) -> None:
        """Leave the tables: they may hold jobs that are not sent yet, and other services may use them."""


class Migration(migrations.Migration):
    initial = True
    operations = [CreateOutbox()]
