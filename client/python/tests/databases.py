"""Runs a real PostgreSQL, and programs that use it through Django, whose settings are global."""

import glob
import itertools
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import psycopg2
import pytest
from broker import free_port, until

import disqo

_names = itertools.count()


class Database:
    """A database whose users need no password."""

    def __init__(self, port: int, name: str) -> None:
        self.port = port
        self.name = name

    def __call__(self, statement: str) -> list[tuple[Any, ...]]:
        """Run a statement in a connection of its own, and return its rows."""
        with closing(psycopg2.connect(self.url())) as connection:
            connection.autocommit = True
            cursor = connection.cursor()
            cursor.execute(statement)
            return cursor.fetchall() if cursor.description else []

    def url(self, driver: str = "") -> str:
        return f"postgresql{driver}://root@127.0.0.1:{self.port}/{self.name}"

    def for_django(self, **more: Any) -> dict[str, Any]:
        return {"ENGINE": "django.db.backends.postgresql", "HOST": "127.0.0.1", "PORT": self.port, "USER": "root",
                "NAME": self.name, **more}

    def sessions(self, column: str = "pid") -> list[Any]:
        """Return a column of pg_stat_activity for each other client of this database."""
        return [row[0] for row in self(f"SELECT {column} FROM pg_stat_activity WHERE datname = current_database() "
                                       "AND backend_type = 'client backend' AND pid <> pg_backend_pid()")]


@pytest.fixture(scope="module")
def postgres() -> Iterator[Database]:
    """A server for all tests of a file. It refuses to run as root."""
    programs = max(glob.glob("/usr/lib/postgresql/*/bin"))
    user = "nobody" if os.getuid() == 0 else None
    with tempfile.TemporaryDirectory(dir="/tmp") as directory:  # that user may not reach TMPDIR
        if user:
            shutil.chown(directory, user)
        subprocess.run([f"{programs}/initdb", "-D", "data", "-U", "root", "-A", "trust", "-E", "UTF8", "--locale=C",
                        "--no-sync"], cwd=directory, user=user, check=True)
        address = ["-h", "127.0.0.1", "-p", str(free_port())]
        with subprocess.Popen([f"{programs}/postgres", "-D", "data", "-k", "", "-F", *address], cwd=directory,
                              user=user) as server:
            try:
                until(lambda: subprocess.call([f"{programs}/pg_isready", "-q", *address]) == 0, "PostgreSQL answers")
                yield Database(int(address[-1]), "postgres")
            finally:
                server.send_signal(signal.SIGQUIT)


@pytest.fixture
def database(postgres: Database) -> Database:
    """An empty database."""
    name = f"shop{next(_names)}"
    postgres(f"CREATE DATABASE {name}")
    return Database(postgres.port, name)


def run_django(code: str, **settings: Any) -> str:
    """Run a program after django.setup(), and return its output."""
    start = f"import django, django.conf\ndjango.conf.settings.configure(**{settings!r})\ndjango.setup()\n"
    path = os.pathsep.join([str(Path(disqo.__file__).parents[1]), *sys.path])
    done = subprocess.run([sys.executable, "-c", start + code], env={**os.environ, "PYTHONPATH": path}, text=True,
                          capture_output=True, timeout=90)
    assert done.returncode == 0, done.stderr
    return done.stdout
