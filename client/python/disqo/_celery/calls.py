"""Why Celery publishes a message. It does not tell the transport, so this module reads the call stack."""

import sys
import traceback
from collections.abc import Iterator
from types import FrameType
from typing import Any

_TRACER = ("celery.app.trace", "trace_task")  # runs a task, and then sends its callbacks and the next step of its chain
_RETRY = ("celery.app.task", "retry")
_GIVING_UP = ("disqo._celery.maxtries", "retry_or_give_up")
_RESULT = ("celery.backends.rpc", "store_result")
_CHORD = ("celery.canvas", "run")

# Whatever these functions send belongs to a task that the broker has accepted.
_CONTINUING = {
    _RETRY,
    ("celery.app.task", "replace"),
    ("celery.app.task", "add_to_chord"),
    *(("celery.app.builtins", name) for name in ("unlock_chord", "chord", "chunks", "group")),
    *(("celery.backends.base", name) for name in ("mark_as_done", "mark_as_failure", "mark_as_revoked")),
    _RESULT,
}


def _calls() -> Iterator[tuple[tuple[str, str], FrameType]]:
    """Yield the module and function of each caller with its frame, from the innermost one to the task's tracer."""
    frame: FrameType | None = sys._getframe(1).f_back
    while frame:
        name = (frame.f_globals.get("__name__", ""), frame.f_code.co_name)
        yield name, frame
        frame = None if name == _TRACER else frame.f_back


def continues_work() -> bool:
    """Whether Celery itself sends the message, to continue accepted work. What a task's own code sends is new work."""
    for name, frame in _calls():
        if name in _CONTINUING:
            return True
        if name == _TRACER:  # it sets the runtime T before it calls the application's handlers
            return frame.f_locals.get("state") == "SUCCESS" and frame.f_locals.get("T") is None
    return False


def sends_result() -> bool:
    """Whether the message is a result of rpc://."""
    return any(name == _RESULT for name, _ in _calls())


def sends_retry() -> bool:
    """Whether the message is a retry, in any of Celery's protocols."""
    return any(name == _RETRY for name, _ in _calls())


def ignores_size() -> bool:
    """Whether kombu declares a queue in passing, as before a publish, and does not use its size."""
    return any(name == ("kombu.entity", "declare") for name, _ in _calls())


def retry_error() -> Any:
    """Return the error that causes a retry: the argument exc, or else the one that the task is handling, or None."""
    given, (_, handled, trace) = _retry_argument("exc"), sys.exc_info()
    if given is not None:
        return given
    return handled if trace and any(frame is trace.tb_frame for _, frame in _calls()) else None


def retry_stack() -> str:
    """Return the calls that have led to retry(), in the format of a traceback."""
    return next(("".join(traceback.format_stack(frame.f_back)) for name, frame in _calls() if name == _RETRY), "")


def retry_is_bounded() -> bool:
    """Whether max_retries limits how often the task is retried."""
    return _retry_argument("max_retries") is not None


def retry_can_give_up() -> bool:
    """Whether retry() understands Exhausted. It does not at first in a process that was spawned instead of forked."""
    return any(name == _GIVING_UP for name, _ in _calls())


def retry_call() -> tuple[Any, Any]:
    """Return the argument exc of retry(), and the signature that it sends."""
    return _retry_argument("exc"), _retry_argument("S")


def _retry_argument(argument: str) -> Any:
    return next((frame.f_locals.get(argument) for name, frame in _calls() if name == _RETRY), None)


def is_last_publish() -> bool:
    """Whether it is certain that kombu gives up if this attempt to publish fails."""
    for name, frame in _calls():
        if name == ("kombu.connection", "_ensured"):
            most = frame.f_locals.get("max_retries")
            return most is not None and frame.f_locals.get("retries", -1) >= most
        if name == ("kombu.messaging", "publish"):
            return not frame.f_locals.get("retry", True)
    return False


def chords() -> list[Any]:
    """Return the signatures that are being sent part by part, from the innermost one."""
    return [frame.f_locals["self"] for name, frame in _calls() if name == _CHORD]
