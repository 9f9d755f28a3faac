"""The App of a Django project."""

import importlib
import threading
from collections.abc import Callable, Iterator, Sequence
from types import ModuleType
from typing import Any

import django
from django.apps import apps
from django.utils.module_loading import module_has_submodule

from .._worker.job_log import log
from ..app import App
from ..errors import InvalidValue
from ..worker import Worker
from ._framework import backends, is_in_installed_app, tasks_in
from ._running import DjangoRegistry
from ._settings import read_project
from ._worker import DjangoWorker

# Some reusable apps have a tasks.py for one of these, but do not require it.
_OTHER_QUEUES = ("celery", "django_q", "django_rq", "dramatiq", "huey")


class DjangoApp(App):
    """Imports the tasks of all installed apps before it needs them, and also runs those of django.tasks."""

    _registry: DjangoRegistry

    def __init__(self) -> None:
        project = read_project()
        super().__init__(project.client, outbox=project.outbox, name=project.name)
        self._registry = DjangoRegistry(self._registry.store, self._registry.outbox)
        self._is_discovered = False
        self._import_error: Exception | None = None

    def _free_name(self, given: str | None, function: Callable[..., Any]) -> str:
        name = getattr(function, "__name__", "") if given is None else given
        other = self._registry.functions.get(name) if isinstance(name, str) else None
        if other:
            raise InvalidValue(
                f"{_path_of(other._function)} and {_path_of(function)} are both the task {name}, because a task's name "
                f'has no module: give the newer one another name, as in @app.task(name="{_path_of(function)}")')
        return super()._free_name(given, function)

    def _discover(self) -> None:
        """Import the module tasks of each installed app."""
        if self._is_discovered:
            return
        if self._import_error:  # a second import would only find that the module's first tasks exist already
            raise self._import_error
        if not apps.ready and not apps.loading:
            django.setup()
        try:
            modules = list(_task_modules())  # all first: app.declare may name a Django task of an earlier app
        except Exception as e:
            self._import_error = e
            raise
        aliases = backends()
        for module in modules if aliases else []:
            for task in tasks_in(module):
                if task.backend in aliases and is_in_installed_app(task.module_path):
                    self._registry.adopt(task)
                    self._queues[task.queue_name] = None
        self._is_discovered = True

    def apply(self) -> list[str]:
        """Without all declarations, it would remove the schedules of the missing ones."""
        self._discover()
        if self._name is None:
            raise InvalidValue('the project needs a name for its schedules: set DISQO = {"NAME": "shop"}, for example')
        return super().apply()

    def worker(self, queues: str | Sequence[str] | None = None, **options: Any) -> Worker:
        """By default, it also serves the QUEUES of each DisqoBackend."""
        self._discover()
        if queues is None:
            configured = [queue for backend in backends().values() for queue in sorted(backend.queues or ["default"])]
            queues = list(dict.fromkeys([*self._queues, *configured]))
            if not queues:
                raise InvalidValue("this project has no tasks: put @app.task into the tasks.py of an installed app, "
                                   'or use "disqo.django.DisqoBackend" in the setting TASKS')
            options.setdefault("round_robin", True)
        return DjangoWorker(self._client, queues, self._registry, **options)


def _task_modules() -> Iterator[ModuleType]:
    for config in apps.get_app_configs():
        if not module_has_submodule(config.module, "tasks"):
            continue
        try:
            yield importlib.import_module(f"{config.name}.tasks")
        except ModuleNotFoundError as e:
            if e.name not in _OTHER_QUEUES:
                raise
            log.warning("%s.tasks is left out, because it needs %s, which is not installed", config.name, e.name)


def _path_of(function: Callable[..., Any]) -> str:
    return f"{getattr(function, '__module__', '?')}.{getattr(function, '__name__', '?')}"


_lock = threading.Lock()
_app: DjangoApp | None = None


def project_app() -> DjangoApp:
    """Return the one app of this process."""
    global _app
    if _app is None:
        new = DjangoApp()  # outside the lock, because it may import the settings
        with _lock:
            _app = _app or new
    return _app
