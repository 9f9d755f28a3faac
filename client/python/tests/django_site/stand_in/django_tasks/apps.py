"""Runs the system checks of the backends."""

from django.apps import AppConfig
from django.core import checks

from . import task_backends


def check_backends(**_):
    return [message for backend in task_backends.all() for message in backend.check()]


class Config(AppConfig):
    name = "django_tasks"

    def ready(self):
        checks.register(check_backends)
