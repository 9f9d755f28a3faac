"""Tasks of Celery that note their runs, and each handler that Celery calls for them."""

import json
import os
import signal
from pathlib import Path
from typing import Any

from celery import Celery, Task
from celery.exceptions import MaxRetriesExceededError, Reject
from celery.signals import task_failure

FOLDER = Path(os.environ["FOLDER"])

app = Celery("hooks", broker=os.environ["BROKER"], backend=f"file://{FOLDER}")
app.conf.broker_transport_options = json.loads(os.environ["OPTIONS"])


def note(task_id: str, text: str) -> None:
    with open(FOLDER / f"notes of {task_id}", "a", encoding="utf-8") as file:
        file.write(text + "\n")


def notes(task_id: str) -> list[str]:
    file = FOLDER / f"notes of {task_id}"
    return file.read_text(encoding="utf-8").splitlines() if file.exists() else []


class Noting(Task):
    default_retry_delay = 0
    throws = (KeyError,)

    def on_retry(self, error: Exception, task_id: str, *_: Any) -> None:
        note(task_id, "on_retry")

    def on_failure(self, error: Exception, *_: Any) -> None:
        note(self.request.id, f"on_failure {type(error).__name__}")


@task_failure.connect
def on_signal(sender: Task, task_id: str, **_: Any) -> None:
    if isinstance(sender, Noting):
        note(task_id, "signal")


@app.task(shared=False)
def errback(request: Any, error: Exception, traceback: Any) -> None:
    note(request.id, f"errback {type(error).__name__}")


def play(self: Task, action: str) -> None:
    note(self.request.id, "run")
    if action == "raise":
        raise ValueError("no")
    elif action == "retry":
        self.retry(exc=ValueError("no"))
    elif action == "no throw":
        raise self.retry(exc=ValueError("no"), throw=False)
    elif action == "unwrapped":  # as in a process that was spawned
        Task.retry.__wrapped__(self, exc=ValueError("no"))
    elif action == "handle":
        try:
            raise ValueError("no")
        except ValueError:
            self.retry()
    elif action == "recover":
        try:
            play(self, "handle")
        except MaxRetriesExceededError:
            note(self.request.id, "recovered")
    elif action == "wait":
        self.retry(countdown=3600)
    elif action == "requeue":
        raise Reject(ValueError("no"), requeue=True)
    elif action == "reject":
        raise Reject("deleted", requeue=False)
    elif action == "expected":
        raise KeyError("deleted")
    elif action == "die":
        os.kill(os.getpid(), signal.SIGKILL)
    elif action == "hang":
        signal.pause()


for name, options in {
    "manual": {},
    "manual once": {"max_retries": 1},
    "auto": {"autoretry_for": (Exception,)},
    "auto once": {"autoretry_for": (Exception,), "max_retries": 1},
    "endless": {"max_retries": None},
    "late": {"acks_late": True, "reject_on_worker_lost": True},
}.items():
    app.task(play, name=name, base=Noting, bind=True, shared=False, **options)
