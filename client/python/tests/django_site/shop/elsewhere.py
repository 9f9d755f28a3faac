"""Tasks that tasks.py does not import."""

import threading

from .framework import task


@task
def late(text):
    return text


@task
def hang():
    threading.Event().wait()
