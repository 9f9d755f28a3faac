"""What Django loads for "disqo.django" in INSTALLED_APPS."""

from typing import Any

from django.apps import AppConfig
from django.core import checks
from django.core.exceptions import ImproperlyConfigured

from .._worker.reasons import describe
from ._app import DjangoApp, project_app
from ._framework import backends


def check_project(**_: Any) -> list[Any]:
    """Report a wrong DISQO, and tasks that a worker could not load. That does not connect to the broker."""
    try:
        DjangoApp()
    except ImproperlyConfigured as e:
        return [checks.Error(str(e), id="disqo.E001")]
    try:
        project_app()._discover()
    except Exception as e:  # an error would also stop commands that need no tasks, such as migrate
        return [checks.Warning(f"disqo_worker cannot load the tasks: {describe(e)}", id="disqo.W001")]
    return []


class DisqoConfig(AppConfig):
    """The label is not the default one, which would be django."""

    name = "disqo.django"
    label = "disqo"
    verbose_name = "Disqo"

    def ready(self) -> None:
        checks.register(check_project)
        backends()  # Django 6 registers the checks of its backends only when django.tasks is imported
