"""An application for the tests of batches."""

import json
from typing import Any

from apps import app_at, serving
from broker import Broker, until

import disqo


class Album:
    """An app whose batches are in the queue "final", and their tasks in "images"."""

    def __init__(self, broker: Broker, **options: Any) -> None:
        self.broker = broker
        self.app = app_at(broker, **options)
        self.resized: list[int] = []
        self.notified: list[Any] = []
        self.failed: list[disqo.FailedTask] = []

        @self.app.task(queue="images")
        def resize(image: int) -> None:
            if image < 0:
                raise disqo.Bury("no such image")
            self.resized.append(image)

        @self.app.task(queue="final")
        def notify() -> None:
            self.failed += disqo.current_task().failed_tasks()
            self.notified.append(disqo.current_task().counts)

        self.resize = resize
        self.notify = notify

    def batch(self, images: Any, **options: Any) -> disqo.BatchHandle:
        return self.app.batch([self.resize.call(i) for i in images], then=self.notify.call(), **options)

    def state(self, batch: disqo.BatchHandle) -> dict[str, Any]:
        return json.loads(self.broker.show(batch.id)[b"body"])["args"]

    def start(self, batch: disqo.BatchHandle) -> list[str]:
        """Let a worker add a batch's tasks, and return their ids."""
        with serving(self.app, "final"):
            return until(lambda: self.state(batch)["waiting"], "the tasks are added")
