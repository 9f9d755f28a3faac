"""Measures Python's supervised worker against one broker. It needs Linux and redis-py.

cores  prints the CPU-bound work of two processes as a multiple of that of one.
soak   mixes healthy tasks with ones that hang, leak, fail and crash. It fails if a healthy task does not run, if the
       probe fails, or if the processes use more memory than their limits allow.
"""

import argparse
import importlib
import os
import random
import socket
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, Callable, Iterator, List

HERE = Path(__file__).resolve().parent
PACKAGE = str(HERE.parents[1] / "client" / "python")
PAIRS = 5
PROCESSES = 2
MEMORY_MAX_MIB = 150
OVERSHOOT_MIB = 60  # the tasks that run when a process reaches its limit go on
SECONDS_BETWEEN = {"hang": 20, "leak": 2, "fail": 4, "crash": 30}  # on average
HEALTHY_PER_SECOND = 20


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return int(server.getsockname()[1])


def until(condition: Callable[[], object], what: str) -> None:
    end = time.monotonic() + 60
    while time.monotonic() < end:
        with suppress(OSError):
            if condition():
                return
        time.sleep(0.05)
    sys.exit(f"not within a minute: {what}")


@contextmanager
def started(*words: object, log: Path) -> Iterator["subprocess.Popen[bytes]"]:
    with open(log, "ab") as file, subprocess.Popen(list(map(str, words)), cwd=log.parent, stderr=file) as process:
        try:
            yield process
        finally:
            process.terminate()


class Worker:
    """A supervisor, and its monitor."""

    def __init__(self, pid: int, port: int) -> None:
        self._pid = pid
        self._port = port

    def get(self, path: str) -> str:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://127.0.0.1:{self._port}{path}", timeout=10) as reply:
            return str(reply.read().decode())

    def memory_mib(self) -> int:
        """Return the resident memory of the supervisor's children."""
        pages = 0
        for stat in Path("/proc").glob("[0-9]*/stat"):
            with suppress(OSError):
                fields = stat.read_text().rpartition(")")[2].split()
                pages += int(fields[21]) if int(fields[1]) == self._pid else 0
        return pages * os.sysconf("SC_PAGE_SIZE") >> 20


@contextmanager
def working(directory: Path, processes: int, *flags: str) -> Iterator[Worker]:
    port = free_port()
    with started(sys.executable, "-m", "disqo", "tasks:app", "--processes", processes, "--http", f"127.0.0.1:{port}",
                 *flags, log=directory / "worker.log") as process:
        worker = Worker(process.pid, port)
        until(lambda: f"disqo_worker_handlers {10 * processes}\n" in worker.get("/metrics"), "the worker starts")
        yield worker


def cores(tasks: Any, directory: Path) -> None:
    def seconds(processes: int) -> float:
        with working(directory, processes):
            start = time.monotonic()
            for handle in [tasks.compute.enqueue(500_000) for _ in range(200)]:
                handle.result(600)
            return time.monotonic() - start

    ratios = sorted(seconds(1) / seconds(2) for _ in range(PAIRS))
    print(f"two processes against one: {statistics.median(ratios):.2f} ({ratios[0]:.2f} to {ratios[-1]:.2f})")


def soak(tasks: Any, directory: Path, minutes: float) -> None:
    chance = random.Random(1)
    healthy: List[Any] = []
    peaks: List[int] = []  # of each minute
    with working(directory, PROCESSES, "--max-memory", f"{MEMORY_MAX_MIB}mb") as worker:
        start = time.monotonic()
        for second in range(int(60 * minutes)):
            for _ in range(HEALTHY_PER_SECOND // 2):
                healthy += [tasks.compute.enqueue(10_000), tasks.fetch.enqueue()]
            for name, between in SECONDS_BETWEEN.items():
                if chance.random() < 1 / between:
                    getattr(tasks, name).enqueue()
            worker.get("/healthz")
            peaks += [0] * (second % 60 == 0)
            peaks[-1] = max(peaks[-1], worker.memory_mib())
            time.sleep(max(0, start + second + 1 - time.monotonic()))
        for handle in healthy:
            handle.result(60)
        lag = time.monotonic() - start - 60 * minutes
        print(f"all {len(healthy)} healthy tasks are done, {lag:.0f} s after the last was enqueued")
        print("MiB of all processes, at most, in each minute:", *peaks)
        print(*(line for line in worker.get("/metrics").splitlines() if "restarts_total{" in line), sep="\n")
    if max(peaks) > 2 * PROCESSES * (MEMORY_MAX_MIB + OVERSHOOT_MIB):
        sys.exit("the processes have used too much memory")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("what", choices=["cores", "soak"])
    parser.add_argument("--server", default="bin/disqo", help="the broker's program")
    parser.add_argument("--minutes", type=float, default=10, help="of the soak")
    args = parser.parse_args()
    port = free_port()
    os.environ.update(DISQO_ADDRESS=f"127.0.0.1:{port}", PYTHONPATH=f"{PACKAGE}:{HERE}")
    sys.path.insert(0, PACKAGE)
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        with started(Path(args.server).resolve(), "--bind", "127.0.0.1", "--port", port,
                     "--cluster-port", free_port(), log=directory / "broker.log"):
            until(lambda: socket.create_connection(("127.0.0.1", port)).close() is None, "the broker starts")
            tasks = importlib.import_module("tasks")
            if args.what == "cores":
                cores(tasks, directory)
            else:
                soak(tasks, directory, args.minutes)


if __name__ == "__main__":
    main()
