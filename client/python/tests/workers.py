"""Runs python -m disqo with tasks that behave badly."""

import json
import os
import re
import subprocess
import sys
import urllib.error
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from broker import Broker, until

import disqo

APP = """
import asyncio, concurrent.futures, ctypes, os, re, subprocess, threading, time, disqo
app = disqo.App(disqo.Client({address!r}))
disqo._worker.roster._STUCK_TIME = 0.1
disqo.worker._FETCH_TIME = disqo.worker._LAST_TIME = 0.1
leaked = []

def note(text):
    os.write(1, b"note: %s %d\\n" % (text.encode(), os.getpid()))  # print would mix the words of two threads

@app.task
def pid() -> int:
    return os.getpid()

@app.task
def wait(file: str) -> int:
    note("waits")
    while not os.path.exists(file):
        time.sleep(0.02)
    return os.getpid()

@app.task(timeout=0.1, maxtries=1)
def hang() -> None:
    threading.Event().wait()

@app.task
def hang_in_pool() -> None:
    note("hangs")
    concurrent.futures.ThreadPoolExecutor().submit(threading.Event().wait).result()

@app.task
def hold_gil() -> None:
    note("holds")
    ctypes.PyDLL(None).sleep(600)

@app.task
async def wait_async(file: str) -> int:
    note("waits")
    while not os.path.exists(file):
        await asyncio.sleep(0.02)
    return os.getpid()

@app.task(timeout=1, maxtries=1)
async def block_loop() -> None:
    threading.Event().wait()

@app.task
def run_program() -> None:
    subprocess.run(["sh", "-c", "echo note: program $$; exec sleep 600"])

@app.task
def leak() -> int:
    leaked.append(b"x" * (100 << 20))
    return os.getpid()

@app.task
def crash() -> None:
    note("crashes")
    if os.fork() == 0:
        note("forked")
        time.sleep(600)
    os.kill(os.getpid(), 9)
"""


class Command:
    """A running command, with its output in a file."""

    def __init__(self, process: subprocess.Popen[bytes], broker: Broker, directory: Path) -> None:
        self.process = process
        self._broker = broker
        self._directory = directory

    def output(self) -> str:
        return (self._directory / "output").read_text()

    def says(self, text: str, times: int = 1) -> None:
        until(lambda: self.output().count(text) >= times, f"it says {text!r}; see {self._directory}/output")

    def pids(self, note: str) -> list[int]:
        """Wait for a note of a task, and return the processes that have made it."""
        return until(lambda: [int(pid) for pid in re.findall(rf"note: {note} (\d+)", self.output())], note)

    def add(self, task: str, *options: Any, **args: Any) -> str:
        body = json.dumps({"task": task, "args": args})
        return self._broker.run("ADDJOB", "default", body, 0, "KEEP", 600, *options).decode()

    def outcome(self, job: str) -> disqo.Outcome:
        with disqo.Client(self._broker.address) as client:
            return client.wait(job, 90)

    def result(self, job: str) -> Any:
        return json.loads(self.outcome(job).result)

    def get(self, path: str) -> tuple[int, str]:
        port = until(lambda: re.search(r"on port (\d+)", self.output()), "it serves HTTP")[1]
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            with opener.open(f"http://127.0.0.1:{port}{path}", timeout=60) as reply:
                return reply.status, reply.read().decode()
        except urllib.error.HTTPError as e:
            return e.code, e.read().decode()

    def metrics(self) -> dict[str, float]:
        lines = [line.rpartition(" ") for line in self.get("/metrics")[1].splitlines() if not line.startswith("#")]
        return {name[len("disqo_worker_"):]: float(value) for name, _, value in lines}


def is_alive(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] != "Z"
    except OSError:
        return False


@contextmanager
def command(broker: Broker, directory: Path, flags: str, code: str = "", patch: str = "") -> Iterator[Command]:
    """Run the command with further code in its app. patch is run before the command, also in a supervisor."""
    (directory / "shop.py").write_text(APP.format(address=broker.address) + code)
    environment = {**os.environ, "PYTHONPATH": str(Path(disqo.__file__).parents[1])}
    environment.pop("PYTHONDONTWRITEBYTECODE", None)
    program = ["-c", f"import disqo.__main__; {patch}; exit(disqo.__main__.main())"] if patch else ["-m", "disqo"]
    with open(directory / "output", "ab") as output, subprocess.Popen(
            [sys.executable, *program, "shop:app", *flags.split()], cwd=directory, env=environment, stdout=output,
            stderr=output) as process:
        try:
            yield Command(process, broker, directory)
        finally:
            process.kill()
