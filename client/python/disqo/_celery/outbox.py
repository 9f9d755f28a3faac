"""Follow-ups that wait in memory for room in the broker, while the worker runs other tasks.

These belong to tasks that have no job any more. The worker's main process keeps them if it can, because the pool ends
its processes: after max_tasks_per_child, or at a time limit.
"""

import logging
import os
import socket
import threading
import time
from collections import deque
from typing import Any, NamedTuple

from kombu.utils.json import dumps, loads

from .._connections.pauses import pauses
from ..errors import code, temporary
from . import process

log = logging.getLogger("disqo")

_MESSAGES_MAX = 10_000  # beyond that, tasks wait
_PACKET_MAX = 200_000  # bytes; a larger step stays in the process of its task
_PASS_TIME = 1.0  # seconds that a task waits for the main process to take a step


class Step(NamedTuple):
    """A message that continues accepted work."""

    queue: str
    message: dict[str, Any]
    key: str

    def add(self, channel: Any) -> str:
        """Add its job, and return the id. That is safe to repeat."""
        return str(channel._add(self.queue, self.message, self.key, followup=True))


def may_pass(error: Exception) -> bool:
    """Whether a follow-up should be repeated after an error."""
    return temporary(error) or code(error) in ("PAUSED", "MAXLEN")


class _Outbox:
    """Keeps the steps of each queue in order. A queue that stays paused does not hold up the others."""

    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._lanes: dict[str, deque[tuple[Any, Step, bool]]] = {}  # a thread runs while there are any
        self._size = 0

    def put(self, channel: Any, step: Step, delays_stop: bool) -> None:
        with self._changed:
            self._changed.wait_for(lambda: self._size < _MESSAGES_MAX)
            if not self._lanes:
                threading.Thread(target=self._run, name="disqo-outbox", daemon=True).start()
            self._lanes.setdefault(step.queue, deque()).append((channel, step, delays_stop))
            self._size += 1

    def flush(self) -> None:
        with self._changed:
            self._changed.wait_for(lambda: not self._size)

    def _run(self) -> None:
        for wait in pauses():
            for lane in self._lanes.copy().values():
                while lane and _is_over(*lane[0]):
                    with self._changed:
                        lane.popleft()
                        self._size -= 1
                        self._changed.notify_all()
            with self._changed:
                self._lanes = {queue: lane for queue, lane in self._lanes.items() if lane}
                if not self._lanes:
                    return
            time.sleep(wait)


def _is_over(channel: Any, step: Step, delays_stop: bool) -> bool:
    """Try to add a step, and return False if that should be repeated."""
    try:
        step.add(channel)
    except Exception as e:  # the thread must go on with the other messages
        stops = process.is_overdue() and not delays_stop
        if may_pass(e) and not stops:
            return False
        log.error("the next step or the result of a task is lost: %s", e, exc_info=e)
    return True


_outboxes: dict[int, _Outbox] = {}  # by process id, so that a child starts with none
_receivers: dict[int, threading.Thread] = {}  # the same
_pipe: list[socket.socket] = []  # the end of the main process, and that of the pool


def put(channel: Any, step: Step, delays_stop: bool) -> None:
    """Repeat a step in the background until it is added. Without delays_stop, a worker that stops gives up on it."""
    _outboxes.setdefault(os.getpid(), _Outbox()).put(channel, step, delays_stop)


def prepare_pool() -> None:
    """Open the way from the pool's processes to the main one. Call it before the pool forks."""
    if not _pipe and hasattr(socket, "AF_UNIX"):
        _pipe.extend(socket.socketpair(socket.AF_UNIX, socket.SOCK_DGRAM))
        _pipe[0].settimeout(None)
        _pipe[1].settimeout(_PASS_TIME)


def serve_pool(channel: Any) -> None:
    """Take the steps of the pool's processes, until flush()."""
    def receive() -> None:
        for packet in iter(lambda: _pipe[0].recv(_PACKET_MAX), b""):
            put(channel, Step(*loads(packet)), delays_stop=True)

    if _pipe and process.has_process_pool() and os.getpid() not in _receivers:
        _receivers[os.getpid()] = threading.Thread(target=receive, name="disqo-steps", daemon=True)
        _receivers[os.getpid()].start()


def pass_to_main_process(channel: Any, step: Step) -> bool:
    """In a process of the pool, give a step to the main process. Return whether that has worked."""
    packet = dumps(step).encode()
    is_served = bool(_pipe) and process.is_in_pool() and process.is_broker(channel.identity)
    return is_served and len(packet) <= _PACKET_MAX and _send(packet)


def _send(packet: bytes) -> bool:
    try:
        _pipe[1].send(packet)
    except OSError:
        return False
    return True


def flush(**_: Any) -> None:
    """Wait until the outbox is empty. A process calls this before it exits, and the main one after its pool."""
    receiver = _receivers.pop(os.getpid(), None)
    if receiver:
        while not _send(b""):  # the receiver may be waiting for room
            time.sleep(_PASS_TIME)
        receiver.join()
    outbox = _outboxes.get(os.getpid())
    if outbox:
        outbox.flush()
