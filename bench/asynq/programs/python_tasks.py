"""Measures the Python package, or redis-py with BLMOVE and LREM, and prints the jobs per second.

    python3 python_tasks.py tasks|jobs HOST:PORT add|work COUNT
    python3 python_tasks.py disqo|redis HOST:PORT work COUNT

tasks and jobs compare an empty task with a plain job. disqo and redis compare Worker with a Redis list, with bodies of
512 bytes. Each worker has ten handlers, and otherwise the defaults.
"""

import argparse
import importlib
import itertools
import signal
import sys
import threading
import time
import uuid
from pathlib import Path
from typing import Any, Callable, Iterator, List

import redis

TIME_LIMIT = 300  # seconds
HANDLERS = 10
BATCH = 1000  # jobs in one round trip, when a backlog is added
BODY = "x" * 512
QUEUE = f"bench-{uuid.uuid4().hex}"

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "client" / "python"))
disqo = importlib.import_module("disqo")


class Clock:
    """Counts the jobs of a backlog, and calls stop after the last one."""

    def __init__(self, count: int, stop: Callable[[], None]) -> None:
        self.count = count
        self.stop = stop
        self.numbers = itertools.count(1)
        self.times: List[float] = []  # when the first and the last job ran

    def note(self) -> None:
        number = next(self.numbers)
        if number in (1, self.count):
            self.times.append(time.monotonic())
        if number == self.count:
            self.stop()

    def rate(self) -> float:
        """Return the jobs per second."""
        if len(self.times) < 2:
            sys.exit("the worker has ended early")
        return (self.count - 1) / (max(self.times) - min(self.times))


class Run:
    """A queue, with a producer and a worker for tasks or for plain jobs."""

    def __init__(self, kind: str, address: str, count: int) -> None:
        self.count = count
        self.clock = Clock(count, lambda: self.worker.stop())
        client = disqo.Client(address)
        self.enqueue: Callable[[int], Any]
        if kind == "tasks":
            app = disqo.App(client)

            @app.task(queue=QUEUE)
            def empty(number: int) -> None:
                self.clock.note()

            self.enqueue = empty.enqueue
            self.worker = app.worker([QUEUE], handlers=HANDLERS)
        else:
            self.enqueue = lambda number: client.add(QUEUE, str(number))
            self.worker = disqo.Worker(client, [QUEUE], lambda job: self.clock.note(), handlers=HANDLERS)

    def add(self) -> float:
        """Enqueue one by one, and return how many per second."""
        start = time.monotonic()
        for number in range(self.count):
            self.enqueue(number)
        return self.count / (time.monotonic() - start)

    def work(self) -> float:
        """Let the worker run a backlog, and return how many per second."""
        self.add()
        self.worker.run()
        return self.clock.rate()


def batches(count: int) -> Iterator[List[str]]:
    """Yield the bodies of a backlog."""
    for start in range(0, count, BATCH):
        yield [BODY] * min(BATCH, count - start)


def work_on_disqo(address: str, count: int) -> float:
    """Let a Worker run a backlog, and return how many jobs per second."""
    client = disqo.Client(address)
    for bodies in batches(count):
        client.add_many(QUEUE, bodies)
    clock = Clock(count, lambda: worker.stop())
    worker = disqo.Worker(client, [QUEUE], lambda job: clock.note(), handlers=HANDLERS)
    worker.run()
    return clock.rate()


def work_on_redis(address: str, count: int) -> float:
    """Let threads run a backlog in a list, and return how many jobs per second."""
    client = redis.Redis.from_url(f"redis://{address}")
    for bodies in batches(count):
        client.lpush(QUEUE, *bodies)
    ended = threading.Event()
    clock = Clock(count, ended.set)
    active = f"{QUEUE}:active"

    def loop() -> None:
        try:
            while True:
                body = client.blmove(QUEUE, active, 0, "RIGHT", "LEFT")
                clock.note()
                client.lrem(active, 1, body)
        finally:
            ended.set()

    for _ in range(HANDLERS):
        threading.Thread(target=loop, daemon=True).start()
    ended.wait()
    return clock.rate()


def main() -> None:
    modes = {"tasks": ["add", "work"], "jobs": ["add", "work"], "disqo": ["work"], "redis": ["work"]}
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("kind", choices=modes)
    parser.add_argument("address")
    parser.add_argument("mode")
    parser.add_argument("count", type=int)
    args = parser.parse_args()
    if args.count < 2:
        parser.error("count must be at least 2")
    if args.mode not in modes[args.kind]:
        parser.error(f"the modes of {args.kind} are {' and '.join(modes[args.kind])}")
    signal.signal(signal.SIGALRM, lambda *_: sys.exit(f"not finished within {TIME_LIMIT} s"))
    signal.alarm(TIME_LIMIT)
    if args.kind == "disqo":
        rate = work_on_disqo(args.address, args.count)
    elif args.kind == "redis":
        rate = work_on_redis(args.address, args.count)
    else:
        run = Run(args.kind, args.address, args.count)
        rate = run.add() if args.mode == "add" else run.work()
    print(round(rate))


if __name__ == "__main__":
    main()
