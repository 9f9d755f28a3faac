"""Follow-ups that wait for the broker's memory while their process runs other tasks, which frees that memory."""

import logging
import os
import queue
import threading
import time
from typing import Any, Callable, Dict, Tuple

from . import celery_process
from .errors import code, temporary
from .pauses import pauses

log = logging.getLogger("disqo")

_MESSAGES_MAX = 10_000  # beyond that, tasks wait

_Item = Tuple[Callable[[], object], bool]
_outboxes: Dict[int, "queue.Queue[_Item]"] = {}  # by process id, so that a child starts with none


def may_pass(error: Exception) -> bool:
    """Whether a follow-up should be repeated after an error."""
    return temporary(error) or code(error) in ("PAUSED", "MAXLEN")


def put(send: Callable[[], object], delays_stop: bool) -> None:
    """Repeat send in the background until it succeeds. Without delays_stop, a worker that stops gives up on it."""
    new: "queue.Queue[_Item]" = queue.Queue(_MESSAGES_MAX)
    outbox = _outboxes.setdefault(os.getpid(), new)
    if outbox is new:
        threading.Thread(target=_run, args=(outbox,), name="disqo-outbox", daemon=True).start()
    outbox.put((send, delays_stop))


def flush(**_: Any) -> None:
    """Wait until the outbox is empty. A process calls this before it exits."""
    outbox = _outboxes.get(os.getpid())
    if outbox:
        outbox.join()


def _run(outbox: "queue.Queue[_Item]") -> None:
    while True:
        _repeat(*outbox.get())
        outbox.task_done()


def _repeat(send: Callable[[], object], delays_stop: bool) -> None:
    for wait in pauses():
        try:
            send()
            return
        except Exception as e:  # the thread must go on with the other messages
            stops = celery_process.is_overdue() and not delays_stop
            if stops or not may_pass(e):
                log.error("the next step or the result of a task is lost: %s", e)
                return
        time.sleep(wait)
