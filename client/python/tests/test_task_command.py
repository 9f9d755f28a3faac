"""python -m disqo."""

import os
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from broker import Broker

import disqo

SHOP = """
import sys, disqo
app = disqo.App(disqo.Client({address!r}))

@app.task(queue="mail")
def send(order: int) -> int:
    print("started", flush=True)
    sys.stdin.readline()
    return order
"""


@contextmanager
def command(directory: Path, address: str, *words: str) -> Iterator[subprocess.Popen[str]]:
    (directory / "mailer.py").write_text(SHOP.format(address=address))
    (directory / "broken.py").write_text("import not_installed")
    environment = {**os.environ, "PYTHONPATH": str(Path(disqo.__file__).parents[1])}
    with subprocess.Popen([sys.executable, "-m", "disqo", *words], cwd=directory, env=environment, text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        try:
            yield process
        finally:
            process.kill()


def test_running_task_ends_after_sigterm(broker: Broker, tmp_path: Path) -> None:
    job = broker.run("ADDJOB", "mail", '{"task": "send", "args": {"order": 9}}', 0, "KEEP", 60)
    with command(tmp_path, broker.address, "mailer:app", "--handlers", "2") as process:
        assert "2 handlers; queues: mail; tasks: send" in process.stdout.readline()
        assert process.stdout.readline() == "started\n"
        process.terminate()
        assert "has stopped" in process.communicate("\n", 60)[0] and process.returncode == 0
    assert broker.run("WAITJOB", job, 1000, "WITHRESULT") == [b"done", b"9"]


@pytest.mark.parametrize("words, status, message", [
    ("mailer", 2, "module:app"), ("nowhere.tasks:app", 2, "no module nowhere.tasks"),
    ("mailer:ap", 2, "no attribute ap"), ("mailer:send", 2, "must be a disqo.App"),
    ("broken:app", 1, "No module named 'not_installed'"), ("mailer:app --queues a,", 2, "names of its queues"),
    ("mailer:app --handlers 0", 2, "at least 1"), ("mailer:app", 1, "worker cannot work"),
    ("mailer:app --reuse-threads", 2, "unrecognized"), ("mailer:app --re", 2, "unrecognized"),
])
def test_errors(broker: Broker, tmp_path: Path, words: str, status: int, message: str) -> None:
    broker.run("ACL", "SETUSER", "default", "-getjob")
    with command(tmp_path, broker.address, *words.split()) as process:
        assert message in process.communicate(timeout=60)[0]
        assert process.returncode == status
