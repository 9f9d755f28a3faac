"""The worker of Celery that this process belongs to. kombu can be used without Celery, so nothing here imports it."""

import mmap
import os
import struct
import time
from typing import Any, Dict

_consumers: Dict[int, Any] = {}  # by process id, so that a child has none
_GRACE_TIME = 10.0  # seconds for which a stopping worker still waits for the broker
_TIME = struct.Struct("d")
_stop_time = mmap.mmap(-1, _TIME.size)  # time.monotonic(), or 0. The pool's processes inherit this shared memory.
_joins = mmap.mmap(-1, 1)  # 1 if a task has waited for a result


def register(ready: Any) -> None:
    """Note that this is the main process of a worker, whose consumer is ready."""
    _consumers[os.getpid()] = ready
    _TIME.pack_into(_stop_time, 0, 0)


def consumer() -> Any:
    """Return the worker's consumer in its main process, and None elsewhere."""
    return _consumers.get(os.getpid())


def note_join() -> None:
    """Note that a task waits for the result of another one."""
    _joins[0] = 1


def tasks_join() -> bool:
    """Whether a task of this worker has ever waited for a result."""
    return bool(_joins[0])


def on_shutting_down(**_: Any) -> None:
    """Note that the worker was told to stop."""
    if not stopping_for():
        _TIME.pack_into(_stop_time, 0, time.monotonic())


def is_overdue() -> bool:
    """Whether a stopping worker should no longer wait for the broker."""
    return stopping_for() > _GRACE_TIME


def stopping_for() -> float:
    """Return the seconds since the worker was told to stop, or 0."""
    since: float = _TIME.unpack_from(_stop_time)[0]
    return time.monotonic() - since if since else 0
