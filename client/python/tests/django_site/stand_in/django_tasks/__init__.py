"""A stand-in for the documented interface of django.tasks, for Django 3.2. The tests prefer the real one."""

from django.utils.connection import BaseConnectionHandler, ConnectionProxy
from django.utils.module_loading import import_string

from .base import Task, TaskResultStatus

__all__ = ["TaskResultStatus", "default_task_backend", "task", "task_backends"]


class Backends(BaseConnectionHandler):
    settings_name = "TASKS"

    def create_connection(self, alias):
        return import_string(self.settings[alias]["BACKEND"])(alias, self.settings[alias])


task_backends = Backends()
default_task_backend = ConnectionProxy(task_backends, "default")


def task(function=None, **options):
    return Task(function, **options) if function else lambda function: Task(function, **options)
