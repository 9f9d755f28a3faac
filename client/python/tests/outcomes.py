"""Tasks of Celery that end in every way. The result backend has no chords of its own, so Celery polls for them."""

import os
import signal
import threading
from pathlib import Path

from celery import Celery, Task
from celery.exceptions import Ignore, Reject

import disqo

FOLDER = Path(os.environ["FOLDER"])

app = Celery("outcomes", broker=os.environ["BROKER"], backend=f"file://{FOLDER}")


class Unpicklable(Exception):
    def __init__(self, text: str) -> None:
        super().__init__(text)
        self.lock = threading.Lock()


def runs(name: str) -> list[str]:
    """Return what the tasks with a name have received."""
    file = FOLDER / f"runs of {name}"
    return file.read_text(encoding="utf-8").splitlines() if file.exists() else []


def play(self: Task, name: str, action: str = "succeed", *later: str) -> None:
    """Do an action. A retry gets the later ones as its arguments."""
    request = self.request
    queue, redelivered = request.delivery_info["routing_key"], request.delivery_info["redelivered"]
    with open(FOLDER / f"runs of {name}", "a", encoding="utf-8") as file:
        file.write(f"{action} {request.retries}{' again' * redelivered}{request.get('trace', '')}\n")
    retry = {"args": (name, *later), "countdown": 0}
    if action == "fail":
        raise ValueError("no")
    elif action == "retry":
        self.retry(exc=ValueError("no"), headers={"trace": " traced"}, **retry)
    elif action == "handle":
        try:
            raise ValueError("no")
        except ValueError:
            self.retry(**retry)
    elif action == "unpicklable":
        self.retry(exc=Unpicklable("no"), **retry)
    elif action == "wait":
        self.retry(**retry)
    elif action == "wait long":
        self.retry(args=(name,), countdown=7200, priority=3)
    elif action == "move":
        self.retry(exc=ValueError("no"), queue="plain", **retry)
    elif action == "no throw":
        self.retry(throw=False, **retry)
    elif action == "retry and die":
        self.retry(throw=False, **retry)
        os.kill(os.getpid(), signal.SIGKILL)
    elif action == "die":
        os.kill(os.getpid(), signal.SIGKILL)
    elif action == "hang":
        signal.pause()
    elif action == "ignore":
        raise Ignore()
    elif action == "reject":
        raise Reject("no", requeue=False)
    elif action == "release" and not redelivered:
        raise Reject("locked", requeue=True)
    elif action == "requeue" and not redelivered:
        raise Reject(ValueError("no"), requeue=True)
    elif action == "replace":
        self.replace(self.si(name).set(queue=queue))
    elif action == "send":
        try:
            self.apply_async((name,), queue=queue)
        except disqo.QueueFull:
            play(self, name, "refused")


early = app.task(play, name="early", bind=True, shared=False)
late = app.task(play, name="late", bind=True, shared=False, acks_late=True)
