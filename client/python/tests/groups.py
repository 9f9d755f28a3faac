"""Tasks of Celery with groups. The settings are Celery's defaults, so tasks are acknowledged early."""

import os
import time
from typing import Any

from celery import Celery

from tasks import note

app = Celery("groups", broker=os.environ["BROKER"])
app.conf.task_routes = [lambda name, args, *_, **__: {"MessageGroupId": args[0]} if name == "groups.routed" else None]


@app.task(bind=True, max_retries=2)
def step(self: Any, name: str, failures: int = 0) -> None:
    note(f"{self.request.properties.get('MessageGroupId')} {name} try {self.request.retries}")
    time.sleep(0.05)  # the work, during which no other task of an ordered group may begin
    if self.request.retries < failures:
        self.retry(countdown=1)
    else:
        note(f"{self.request.properties.get('MessageGroupId')} {name} done")


@app.task
def routed(account: str) -> None:
    note(account)


@app.task(MessageGroupId="reports")
def declared() -> None:
    note("declared")
