"""Runs programs in the Django project in django_site. A process can set up Django only once, so each has its own."""

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from broker import Broker
from workers import Command

import disqo

SITE = Path(__file__).parent / "django_site"


class Site:
    """The project, with further settings. Its directory is on the path too, for modules of a test's own."""

    def __init__(self, broker: Broker, directory: Path, **settings: Any) -> None:
        self.settings = settings
        self.variables = {"DISQO_URL": f"disqo://{broker.address}", "DJANGO_SETTINGS_MODULE": "settings"}
        self.cwd = SITE
        self._broker = broker
        self._directory = directory

    def _environment(self) -> dict[str, str]:
        """The stand-in comes after PYTHONPATH, which may have the real backport."""
        given = [os.path.abspath(path) for path in os.environ.get("PYTHONPATH", "").split(os.pathsep) if path]
        paths = [Path(disqo.__file__).parents[1], self._directory, SITE, SITE.parent, *given, SITE / "stand_in"]
        variables = {**os.environ, **self.variables, "PYTHONPATH": os.pathsep.join(map(str, paths)),
                     "SITE_SETTINGS": json.dumps(self.settings), "PYTHONDONTWRITEBYTECODE": "1"}
        return {name: value for name, value in variables.items() if value}

    def write(self, path: str, text: str) -> None:
        file = self._directory / path
        file.parent.mkdir(exist_ok=True)
        file.write_text(text)

    def run(self, *words: str, status: int = 0) -> str:
        """Run Python with these arguments, and return its output."""
        done = subprocess.run([sys.executable, *words], cwd=self.cwd, env=self._environment(), text=True, timeout=110,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        assert done.returncode == status, done.stdout
        return done.stdout

    @contextmanager
    def start(self, *words: str) -> Iterator[Command]:
        with open(self._directory / "output", "wb") as output, subprocess.Popen(
                [sys.executable, *words], cwd=self.cwd, env=self._environment(), stdout=output,
                stderr=output) as process:
            try:
                yield Command(process, self._broker, self._directory)
            finally:
                process.kill()
