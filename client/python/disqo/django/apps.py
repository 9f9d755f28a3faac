"""What Django loads for "disqo.django" in INSTALLED_APPS."""

from typing import Any, List

from django.apps import AppConfig
from django.core import checks
from django.core.exceptions import ImproperlyConfigured

from ._app import DjangoApp
from ._framework import backends


def check_setting(**_: Any) -> List[Any]:
    """Report a wrong DISQO. That does not connect to the broker."""
    try:
        DjangoApp()
    except ImproperlyConfigured as e:
        return [checks.Error(str(e), id="disqo.E001")]
    return []


class DisqoConfig(AppConfig):
    """The label is not the default one, which would be django."""

    name = "disqo.django"
    label = "disqo"
    verbose_name = "Disqo"

    def ready(self) -> None:
        checks.register(check_setting)
        backends()  # Django 6 registers the checks of its backends only when django.tasks is imported
