"""Tasks and their results."""

import dataclasses
import enum
from datetime import datetime
from importlib import import_module
from typing import Any

from asgiref.sync import sync_to_async
from django.utils.module_loading import import_string

from .exceptions import TaskResultMismatch

frozen = dataclasses.dataclass(frozen=True)
TaskResultStatus = enum.Enum("TaskResultStatus", {n: n for n in ("READY", "RUNNING", "FAILED", "SUCCESSFUL")}, type=str)


def normalize_json(value):
    if isinstance(value, (list, tuple)):
        return list(map(normalize_json, value))
    if isinstance(value, dict):
        return dict(zip(value, map(normalize_json, value.values())))
    if value is None or isinstance(value, (str, int, float)):
        return value
    raise TypeError(f"JSON has no {type(value)}")


@frozen
class Task:
    func: Any
    priority: int = 0
    backend: str = "default"
    queue_name: str = "default"
    run_after: datetime | None = None
    takes_context: bool = False

    def __post_init__(self):
        self.get_backend().validate_task(self)

    @property
    def module_path(self):
        return ".".join([self.func.__module__, self.func.__qualname__])

    def get_backend(self):
        return import_module(__package__).task_backends[self.backend]

    def using(self, **changes):
        return dataclasses.replace(self, **{name: value for name, value in changes.items() if value is not None})

    def enqueue(self, *args, **kwargs):
        return self.get_backend().enqueue(self, args, kwargs)

    def get_result(self, id):
        found = self.get_backend().get_result(id)
        if found.task.func is self.func:
            return found
        raise TaskResultMismatch(id)

    async def aenqueue(self, *args, **kwargs):
        return await sync_to_async(self.enqueue)(*args, **kwargs)

    async def aget_result(self, id):
        return await sync_to_async(self.get_result)(id)


@frozen
class TaskError:
    exception_class_path: str
    traceback: str
    exception_class = property(lambda self: import_string(self.exception_class_path))


@frozen
class TaskResult:
    task: Task
    id: str
    status: TaskResultStatus
    backend: str
    args: list
    kwargs: dict
    errors: list
    worker_ids: list
    enqueued_at: datetime | None
    started_at: datetime | None
    last_attempted_at: datetime | None
    finished_at: datetime | None
    attempts = property(lambda self: len(self.worker_ids))
    is_finished = property(lambda self: self.status in ("FAILED", "SUCCESSFUL"))

    @property
    def return_value(self):
        if self.status != "SUCCESSFUL":
            raise ValueError(self.status)
        return self._return_value

    def refresh(self):
        vars(self).update(vars(self.task.get_backend().get_result(self.id)))

    async def arefresh(self):
        await sync_to_async(self.refresh)()


@frozen
class TaskContext:
    task_result: TaskResult
    attempt = property(lambda self: self.task_result.attempts)
