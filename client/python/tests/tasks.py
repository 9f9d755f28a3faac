"""Ordinary tasks of Celery. Only the settings know about Disqo."""

import os
import signal
import time
from typing import Any

from celery import Celery

app = Celery("tasks")
app.conf.update(
    broker_url=os.environ.get("BROKER", "disqo://127.0.0.1:7711"),
    broker_transport_options={
        "retry": int(os.environ.get("RETRY", "60")), "held": "HELD" in os.environ, "spread": "SPREAD" in os.environ},
    result_backend="rpc://",
    worker_cancel_long_running_tasks_on_connection_loss="CANCEL" in os.environ,
    worker_prefetch_multiplier=1,
)


def note(text: object) -> None:
    """Write a line to the file that the test reads."""
    with open(os.environ["NOTES"], "a", encoding="utf-8") as f:
        f.write(f"{text}\n")


@app.task
def add(x: int, y: int) -> int:
    return x + y


@app.task
def say(text: object) -> None:
    note(text)


@app.task(bind=True)
def again(self: Any) -> str:
    note(self.request.retries)
    if self.request.retries < 2:
        raise self.retry(countdown=1)
    return "third"


@app.task(acks_late=True, bind=True)
def postponed(self: Any, seconds: int) -> None:
    raise self.retry(countdown=seconds)


@app.task(autoretry_for=(ValueError,), max_retries=2, default_retry_delay=0, bind=True)
def fails(self: Any) -> None:
    note(self.request.retries)
    raise ValueError("no")


@app.task(acks_late=True, bind=True)
def late(self: Any, seconds: float) -> None:
    note(f"begin {self.request.delivery_info['redelivered']}")
    time.sleep(seconds)
    note("end")


@app.task(acks_late=True, bind=True)
def endless_at_first(self: Any) -> None:
    first = os.path.getsize(os.environ["NOTES"]) == 0
    note(f"begin {self.request.delivery_info['redelivered']}")
    if first:
        signal.pause()  # until the test kills the worker
    note("end")
