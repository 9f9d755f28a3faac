"""Runs tasks of Celery in the queues plain, ordered and full, and prints what they have received."""

import queue
import sys
from typing import Any

import disqo.celery  # noqa: F401
from celery import Celery
from celery.contrib.testing.worker import start_worker

app = Celery("program", broker=f"disqo://{sys.argv[1]}")
app.conf.task_acks_late = True
runs: "queue.Queue[str]" = queue.Queue()


@app.task(bind=True, max_retries=2)
def step(self: Any, name: str, failures: int) -> None:
    runs.put(f"{name} {self.request.retries}")
    if self.request.retries < failures:
        self.retry(exc=ValueError("no"), countdown=0)


def show(name: str, canvas: Any, count: int) -> None:
    canvas.delay()
    print(f"{name}:", ", ".join(runs.get(timeout=120) for _ in range(count)), file=sys.__stdout__)


with start_worker(app, perform_ping_check=False, queues=["plain", "ordered", "full"], shutdown_timeout=120):
    for name in "plain", "ordered":
        show(name, step.si("first", 1).set(queue=name) | step.si("fails", 9).set(queue=name), 5)
    show("full", step.si("fails", 9).set(queue="full"), 3)
