"""Follows the first steps of README.md and CELERY.md: saves the program, enqueues its task and starts a worker."""

import os
import re
import shlex
import signal
import subprocess
import sys
from pathlib import Path
from textwrap import dedent

import pytest
from broker import Broker, until

import disqo

PROGRAMS = {"python": [sys.executable], "celery": [sys.executable, "-m", "celery"]}


def blocks(page: str, language: str) -> list[str]:
    text = (Path(__file__).parents[1] / page).read_text()
    return [dedent(block) for block in re.findall(rf"```{language}\n(.*?) *```", text, re.DOTALL)]


def words(command: str) -> list[str]:
    program, *arguments = shlex.split(command)
    return PROGRAMS[program] + arguments


@pytest.mark.parametrize("page", ["README.md", "CELERY.md"])
def test_first_steps(page: str, broker: Broker, tmp_path: Path) -> None:
    (tmp_path / "shop.py").write_text(blocks(page, "python")[0].replace("127.0.0.1:7711", broker.address))
    enqueue, work = blocks(page, "sh")[1].splitlines()  # the first block installs the package
    environment = {**os.environ, "PYTHONPATH": str(Path(disqo.__file__).parents[1]), "PYTHONUNBUFFERED": "1"}
    subprocess.run(words(enqueue), cwd=tmp_path, env=environment, check=True)
    log = tmp_path / "log"
    with open(log, "wb") as out, subprocess.Popen(
            words(work), cwd=tmp_path, env=environment, stdout=out, stderr=out, start_new_session=True) as worker:
        try:
            until(lambda: "receipt for order 7" in log.read_text(), f"the task has run; see {log}")
        finally:
            os.killpg(worker.pid, signal.SIGKILL)
