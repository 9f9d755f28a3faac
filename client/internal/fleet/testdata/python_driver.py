"""Lets the suite add jobs and run a worker with the Python package."""

import asyncio
import json
import os
import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Any, Dict

sys.dont_write_bytecode = True
sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "python"))

import disqo  # noqa: E402

FLEET = json.loads(os.environ["FLEET"])
QUEUE = FLEET["queues"][0]
TLS = {"ssl": True, "ssl_ca_certs": FLEET["ca"]} if FLEET["ca"] else {}

client = disqo.Client(
    *FLEET["nodes"], username=FLEET["user"], password=FLEET["password"] or None, discover=FLEET["discover"],
    spread=FLEET["spread"], **TLS)


def add(body: str, key: str = "", **options: Any) -> None:
    client.add(QUEUE, body, unique=key or None, retry=FLEET["retry"], maxtries=FLEET["maxtries"] or None, **options)


def add_at_once(callers: int, **request: Any) -> None:
    with ThreadPoolExecutor(callers) as threads:
        calls = [threads.submit(add, **request) for _ in range(callers)]
    for ended in calls:
        ended.result()


def call(request: Dict[str, Any]) -> object:
    if request["call"] == "state":
        shown = client.show(request["id"])
        return shown and shown["state"].decode()
    method = getattr(client, request["call"])
    return method(request["id"]) if "id" in request else method(QUEUE, request["key"])


def produce() -> None:
    for line in sys.stdin:
        request = json.loads(line)
        try:
            if "call" in request:
                print("ok", json.dumps(call(request)), flush=True)
            elif "callers" in request:
                add_at_once(**request)
                print("ok", flush=True)
            else:
                add(**request)
                print("ok", flush=True)
        except Exception as e:
            print("unanswered" if isinstance(e, disqo.Unanswered) else "error", repr(e), flush=True)


def note(event: str, name: str) -> None:
    with open("notes", "a") as notes:
        notes.write(f"{event} {name}\n")


def gate(name: str) -> None:
    while not os.path.exists(f"open-{name}"):
        time.sleep(0.02)


def fork(name: str) -> None:
    if os.fork() == 0:
        add(f"ok {name}-child")
        sys.exit()
    sleeper = os.fork()
    while sleeper == 0:
        time.sleep(60)
    os.kill(sleeper, signal.SIGTERM)
    with suppress(ChildProcessError):
        while True:
            os.wait()


async def finish_later(name: str) -> None:
    await asyncio.sleep(0.01)
    note("done", name)


def handle(job: disqo.Job) -> object:
    action, name = job.body.decode().split(" ", 1)
    note("start", name)
    if action in ("hold", "holdfail", "kill"):
        gate(name)
    if action == "sleep":
        time.sleep(0.02)
    elif action == "holdfail":
        note("fail", name)
        raise RuntimeError("failed on purpose")
    elif action == "fail":
        raise RuntimeError("failed on purpose")
    elif action == "kill":
        os.kill(0, signal.SIGKILL)
    elif action == "postpone":
        raise disqo.Postpone(48 * 3600)
    elif action == "cancel":
        return job.cancelled.wait()
    elif action == "progress":
        job.progress("1%")
        gate(f"{name}-more")
        job.progress("€" * 200)
        gate(name)
    elif action == "fork":
        fork(name)
    elif action == "async":
        return finish_later(name)
    note("done", name)
    return None


if sys.argv[1] == "add":
    produce()
else:
    disqo.Worker(client, FLEET["queues"], handle, handlers=FLEET["handlers"], stop_time=FLEET["stop_time"],
                 round_robin=FLEET["round_robin"], time_limit=FLEET["time_limit"] or None).run()
