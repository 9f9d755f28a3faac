"""Lets a running task report its progress, and learn that its job is cancelled.

The worker's main process has the lease, and the task may run in another process. So they talk through files, as they
do for a retry: the latest text replaces the one before it, and neither side waits for the other.
"""

import contextlib
import functools
import os
import threading
import time
from typing import Any

from .._kombu.held import Held
from .._kombu.options import warn_once
from .._worker.progress import encode
from . import retries, tasks

CANCELLED = "the job was cancelled, or another worker may have it"  # the argument of Ignore

_POLL_TIME = 0.25  # seconds
_TEXT = ".progress"  # the suffix of the file with a text that the main process has yet to take
_WRITING = ".writing"
_READING = ".reading"
_LOST = ".lost"  # the suffix of an empty file

_private = functools.partial(os.open, mode=0o600)


def progress(text: str | bytes) -> None:
    """Say how far the running task is, in up to 512 bytes. It does not wait, and does nothing outside a worker."""
    encoded = encode(text)
    path = _own_path("progress")
    if path is None:
        return
    try:
        with open(path + _WRITING, "wb", opener=_private) as file:
            file.write(encoded)
        os.replace(path + _WRITING, path + _TEXT)
    except OSError as e:
        warn_once(f"tasks show no progress: the worker cannot write to /dev/shm or TMPDIR: {e.strerror}")


def raise_if_cancelled() -> None:
    """End the running task with Celery's Ignore if its job was cancelled, or another worker may have it."""
    path = _own_path("raise_if_cancelled")
    if path is not None and os.path.exists(path + _LOST):
        from celery.exceptions import Ignore

        raise Ignore(CANCELLED)


def _own_path(function: str) -> str | None:
    request = tasks.running()
    path = retries.path_of(request.properties) if request else None
    if request and path is None:
        warn_once(f"{function} has no effect in {request.task}, whose job ends when it starts: set acks_late")
    return path


class _Watcher:
    """Serves the running tasks of a worker's main process, from a thread that ends when there are none."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._tasks: dict[str, tuple[Held, str]] = {}  # the channel and the tag, by the path of the files
        self._lost: set[str] = set()  # the paths that have the empty file
        self._polling = False

    def add(self, path: str, held: Held, tag: str) -> None:
        with self._lock:
            self._tasks[path] = (held, tag)
            if not self._polling:
                threading.Thread(target=self._run, name="disqo-running", daemon=True).start()
                self._polling = True

    def remove(self, path: str) -> None:
        with self._lock:
            if self._tasks.pop(path, None):
                self._mark(path, lost=False)
                with contextlib.suppress(OSError):
                    os.unlink(path + _TEXT)

    def _run(self) -> None:
        while True:
            time.sleep(_POLL_TIME)
            with self._lock:
                if not self._tasks:
                    self._polling = False
                    return
                for path, (held, tag) in self._tasks.items():
                    self._mark(path, held.is_lost(tag))
                    text = _take_text(path)
                    if text is not None:
                        held.set_progress(tag, text)

    def _mark(self, path: str, lost: bool) -> None:
        """Create or remove the empty file. A lease can come back after an outage."""
        if lost and path not in self._lost:
            try:
                open(path + _LOST, "wb", opener=_private).close()
                self._lost.add(path)
            except OSError as e:
                warn_once(f"tasks miss cancellations: the worker cannot write to /dev/shm or TMPDIR: {e.strerror}")
        elif not lost and path in self._lost:
            self._lost.remove(path)
            with contextlib.suppress(OSError):
                os.unlink(path + _LOST)


def _take_text(path: str) -> bytes | None:
    try:
        os.replace(path + _TEXT, path + _READING)  # a text that comes meanwhile must not be deleted
        with open(path + _READING, "rb") as file:
            os.unlink(file.name)
            return file.read()
    except OSError:
        return None


_watchers: dict[int, _Watcher] = {}  # by process id, so that a child starts with none


def watch(held: Held, tag: str, properties: dict[str, Any]) -> None:
    """Serve a task that goes to the pool, if it keeps its job."""
    path = retries.path_of(properties)
    if path is not None:
        _watcher().add(path, held, tag)


def unwatch(properties: dict[str, Any]) -> None:
    """Stop serving a task, and remove its files."""
    path = retries.path_of(properties)
    if path is not None:
        _watcher().remove(path)


def _watcher() -> _Watcher:
    return _watchers.get(os.getpid()) or _watchers.setdefault(os.getpid(), _Watcher())
