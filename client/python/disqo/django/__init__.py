"""Disqo in a Django project. DJANGO.md is the introduction.

app is the project's disqo.App, as the setting DISQO describes it. DisqoBackend is a backend for django.tasks.
"""

from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from ..app import App
    from ._backend import DisqoBackend

    app: App

__all__ = ["DisqoBackend", "app"]


def __getattr__(name: str) -> Any:
    """Both are made on first use: a system check must be able to report the settings, and django.tasks is optional."""
    if name == "app":
        from ._app import project_app
        return project_app()
    if name == "DisqoBackend":
        from ._backend import DisqoBackend
        return DisqoBackend
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
