"""Tasks of Celery that wait for a file, so that a test can change the broker while they run."""

import os
from pathlib import Path

from broker import until
from celery import Celery, Task

FOLDER = Path(os.environ["FOLDER"])

app = Celery("steps", broker=os.environ["BROKER"], backend=f"file://{FOLDER}")


def notes() -> list[str]:
    """Return the names of the tasks that have started."""
    return (FOLDER / "notes").read_text(encoding="utf-8").split()


def step(self: Task, name: str, retries: int = 0) -> None:
    with open(FOLDER / "notes", "a", encoding="utf-8") as file:
        file.write(name + "\n")
    until((FOLDER / "open").exists, "the test lets the task end", 100)
    if self.request.retries < retries:
        raise self.retry(countdown=0)


early = app.task(step, name="early", bind=True, shared=False)
late = app.task(step, name="late", bind=True, shared=False, acks_late=True)
limited = app.task(step, name="limited", bind=True, shared=False, rate_limit="1/h")


@app.task(acks_late=True, shared=False)
def fails() -> None:
    raise ValueError("on purpose")


@app.task(acks_late=True, shared=False)
def parent() -> None:
    late.delay("child").get(disable_sync_subtasks=False)


async def coroutine() -> None:
    """Celery never awaits it."""


coroutines = [app.task(coroutine, name=f"coroutine{i}", ignore_result=True, shared=False, **options)
              for i, options in enumerate([{}, {"acks_late": True}, {"autoretry_for": [OSError]}])]


@app.task(bind=True, acks_late=True, shared=False)
def poll(self: Task) -> None:
    for _ in range(2):
        early.apply_async(["child"], task_id="same", queue="children")
    if not self.request.retries:
        raise self.retry(countdown=0)
