"""Django's tasks framework, or else its backport, or else the stand-in for that."""

from importlib import import_module

import django

ROOT = "django.tasks" if django.VERSION >= (6,) else "django_tasks"
api = import_module(ROOT)
exceptions = import_module(f"{ROOT}.exceptions")
signals = import_module(f"{ROOT}.signals")
task = api.task
InvalidTask = getattr(exceptions, "InvalidTask", None) or exceptions.InvalidTaskError
