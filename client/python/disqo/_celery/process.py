"""The worker of Celery that this process belongs to. kombu can be used without Celery, so nothing here imports it."""

import hashlib
import mmap
import os
import struct
import time
from typing import Any

_consumers: dict[int, Any] = {}  # by process id, so that a child has none
_GRACE_TIME = 10.0  # seconds for which a stopping worker still waits for the broker
_TIME = struct.Struct("d")
_stop_time = mmap.mmap(-1, _TIME.size)  # time.monotonic(), or 0. The pool's processes inherit this shared memory.
_PID = struct.Struct("q")
_pool_owner = mmap.mmap(-1, _PID.size)  # the main process, if the pool has processes
_joins = mmap.mmap(-1, 1)  # 1 if a task has waited for a result
_broker = mmap.mmap(-1, hashlib.sha256().digest_size)


def register(ready: Any) -> None:
    """Note that this is the main process of a worker, whose consumer is ready."""
    _consumers[os.getpid()] = ready
    _TIME.pack_into(_stop_time, 0, 0)
    _PID.pack_into(_pool_owner, 0, os.getpid() if has_process_pool() else -1)


def consumer() -> Any:
    """Return the worker's consumer in its main process, and None elsewhere."""
    return _consumers.get(os.getpid())


def has_process_pool() -> bool:
    """Whether this is the main process of a worker whose tasks run in its children."""
    ready = consumer()
    return ready is not None and type(ready.pool).__module__ == "celery.concurrency.prefork"


def is_in_pool() -> bool:
    """Whether this is a process of the pool, and the main process is still there."""
    return _PID.unpack_from(_pool_owner) == (os.getppid(),)


def note_broker(identity: bytes) -> None:
    """Note where the worker gets its tasks. identity is that of a Transport."""
    _broker[:] = identity


def is_broker(identity: bytes) -> bool:
    """Whether the worker's main process can add jobs for a Transport."""
    return _broker[:] == identity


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
