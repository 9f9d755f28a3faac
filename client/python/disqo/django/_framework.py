"""Finds Django's tasks framework, its backends and its tasks. Importing this module does not need the framework."""

import functools
import importlib
import importlib.util
from types import ModuleType, SimpleNamespace
from typing import Any

from django.apps import apps
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.utils.module_loading import import_string

from .._worker.reasons import describe
from ..errors import UnreadableTask

_NEEDS = "DisqoBackend needs Django 6, or the package django-tasks 0.12 or later; @app.task works without them"


class OwnBackend:
    """Marks DisqoBackend, which cannot be imported without the framework."""


@functools.cache
def framework() -> SimpleNamespace:
    """Return the names of django.tasks, or those of its backport if the project uses that."""
    uses_backport = "django_tasks" in settings.INSTALLED_APPS or importlib.util.find_spec("django.tasks") is None
    root = "django_tasks" if uses_backport else "django.tasks"
    package = importlib.import_module(root) if importlib.util.find_spec(root) else None
    if not hasattr(getattr(package, "TaskResultStatus", None), "SUCCESSFUL"):  # older backports have other names
        raise ImproperlyConfigured(_NEEDS)
    names: dict[str, Any] = {}
    for part in ".backends.base", ".base", ".exceptions", ".signals", "":
        names.update(vars(importlib.import_module(root + part)))
    names.setdefault("InvalidTask", names.get("InvalidTaskError"))  # its name in version 0.12 of the backport
    return SimpleNamespace(**names)


def backends() -> dict[str, Any]:
    """Return the DisqoBackends in the setting TASKS by their aliases."""
    given = getattr(settings, "TASKS", None)
    if not isinstance(given, dict):  # before Django 6, a project may use this name for something else
        return {}
    classes = {alias: import_string(params["BACKEND"]) for alias, params in given.items()
               if isinstance(params, dict) and "BACKEND" in params}
    return {alias: framework().task_backends[alias] for alias in classes if issubclass(classes[alias], OwnBackend)}


def tasks_in(module: ModuleType) -> list[Any]:
    """Return the Django tasks among a module's variables. isinstance would evaluate Django's lazy objects."""
    return [value for value in list(vars(module).values()) if issubclass(type(value), framework().Task)]


def is_in_installed_app(path: str) -> bool:
    """Return whether a task's name may be imported. Anyone who can add a job chooses it, so no other code may run."""
    is_plain = all(part.isidentifier() and part != "__main__" for part in path.split("."))
    return is_plain and any(path.startswith(f"{config.name}.") for config in apps.get_app_configs())


def find_task(path: str) -> Any:
    """Return the Django task of an installed app whose function has this path, or raise UnreadableTask."""
    module_name = path.rpartition(".")[0]
    tasks = []
    try:
        if is_in_installed_app(path):
            tasks = tasks_in(importlib.import_module(module_name))
    except Exception as e:
        is_missing = isinstance(e, ModuleNotFoundError) and path.startswith(f"{e.name}.")
        if not is_missing:
            raise UnreadableTask(f"cannot import the task {path}: {describe(e)}") from e
    for task in tasks:
        if task.module_path == path:
            return task
    raise UnreadableTask(f"unknown task {path}")
