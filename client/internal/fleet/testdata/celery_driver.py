"""Celery in the scenarios of the client contract: `celery_driver.py add` or `celery_driver.py work`."""

import importlib
import json
import os
import signal
import sys
import time
from contextlib import suppress
from pathlib import Path

from celery import Celery, Task

sys.path.insert(0, str(Path(__file__).resolve().parents[3] / "python"))
transport = importlib.import_module("disqo.celery")

FLEET = json.loads(os.environ["FLEET"])
LOGIN = f"{FLEET['user']}:{FLEET['password']}@" if FLEET["user"] or FLEET["password"] else ""

app = Celery("fleet", broker=";".join(f"disqo://{LOGIN}{node}" for node in FLEET["nodes"]))
app.conf.update(
    task_default_queue=FLEET["queues"][0],
    broker_use_ssl={"ssl_ca_certs": FLEET["ca"]} if FLEET["ca"] else False,
    broker_transport_options={
        "retry": FLEET["retry"], "discover": FLEET["discover"], "spread": FLEET["spread"],
        "queue_order_strategy": "round_robin" if FLEET["round_robin"] else "priority"})


def note(event: str, name: str) -> None:
    with open("notes", "a", encoding="utf-8") as notes:
        notes.write(f"{event} {name}\n")


def gate(name: str) -> None:
    while not os.path.exists(f"open-{name}"):
        time.sleep(0.02)


def fork(name: str) -> None:
    """Start a child that adds a task and one that is terminated, and wait until no child is left."""
    if os.fork() == 0:
        try:
            act.delay(f"ok {name}-child")
        finally:
            os._exit(0)
    reader, writer = os.pipe()
    sleeper = os.fork()
    if sleeper == 0:
        try:
            os.write(writer, b"x")
            while True:
                time.sleep(0.02)
        finally:
            os._exit(0)  # the pool's own handler of SIGTERM raises SystemExit
    os.read(reader, 1)
    os.kill(sleeper, signal.SIGTERM)
    with suppress(ChildProcessError):
        while True:
            os.wait()


@app.task(name="act", bind=True, acks_late=True)
def act(self: Task, body: str) -> None:
    action, name = body.split(" ", 1)
    if action == "retry" and self.request.retries:
        action = "ok"
    note("start", name)
    if action in ("hold", "holdfail", "kill", "retry"):
        gate(name)
    if action in ("holdfail", "retry"):
        note("fail", name)
    if action in ("fail", "holdfail"):
        raise RuntimeError("failed on purpose")
    elif action == "retry":
        raise self.retry(countdown=0)
    elif action == "sleep":
        time.sleep(0.02)
    elif action == "kill":
        os.kill(0, signal.SIGKILL)
    elif action == "progress":
        transport.progress("1%")
        gate(f"{name}-more")
        transport.progress("€" * 200)
        gate(name)
    elif action == "cancel":
        while True:
            transport.raise_if_cancelled()
            time.sleep(0.02)
    elif action == "fork":
        fork(name)
    note("done", name)


def add() -> None:
    if FLEET["maxtries"]:  # a task gets it only from its queue
        with app.connection_for_write() as connection:
            connection.transport.disqo.execute("QSET", FLEET["queues"][0], "MAXTRIES", FLEET["maxtries"])
    for line in sys.stdin:
        request = json.loads(line)
        action, _, name = request["body"].partition(" ")
        task = act.si(f"hold {name}" if action == "chain" else request["body"])
        if request["key"]:
            task.set(disqo_unique=request["key"], disqo_replace=request.get("replace"),
                     disqo_max_delay=request.get("max_delay"))
        if action == "chain":
            task |= act.si(f"ok {name}-next")
        try:
            task.delay()
        except Exception as e:
            print("error", repr(e), flush=True)
        else:
            print("ok", flush=True)


def work() -> None:
    app.worker_main([
        "worker", "--concurrency", str(FLEET["handlers"]), "--queues", ",".join(FLEET["queues"]),
        "--pool", os.environ.get("FLEET_CELERY_POOL", "prefork"), "--without-mingle"])


if __name__ == "__main__":
    {"add": add, "work": work}[sys.argv[1]]()
