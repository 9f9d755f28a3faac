"""A worker's signal handlers, and the child processes that the application forks."""

import os
import signal
import sys
import threading
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

_SIGNALS = (signal.SIGTERM, signal.SIGINT)

_restorers: list[Callable[[], None]] = []  # of the handlers that are installed now
_forking = threading.local()  # mask is the thread's signal mask before its fork


@contextmanager
def stop_on_signals(stop: Callable[[int], None]) -> Iterator[None]:
    """Let SIGTERM and SIGINT call stop with their number, in this process. It has no effect outside the main thread."""
    if threading.current_thread() is not threading.main_thread():
        yield
        return
    pid = os.getpid()
    stops = [stop]
    previous = {number: signal.getsignal(number) for number in _SIGNALS}

    def restore() -> None:
        for number, handler in previous.items():
            if signal.getsignal(number) is handle:
                signal.signal(number, signal.SIG_DFL if handler is None else handler)

    def handle(number: int, _: Any) -> None:
        if os.getpid() == pid:
            for stop in stops:
                stop(number)
        else:  # the fork has run no hooks
            restore()
            signal.raise_signal(number)

    _restorers.append(restore)
    try:
        for number in _SIGNALS:
            signal.signal(number, handle)
        yield
    finally:
        restore()
        _restorers.remove(restore)
        stops.clear()  # restore and handle refer to each other, which would keep the worker and its client alive


def _block_signals() -> None:
    """Python drops a signal that reaches a child before its hooks have run. A blocked signal waits instead."""
    _forking.mask = signal.pthread_sigmask(signal.SIG_BLOCK, _SIGNALS) if _restorers else None


def _unblock_signals() -> None:
    mask = vars(_forking).pop("mask", None)
    if mask is not None:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)


def _restore_signals() -> None:
    try:
        for restore in reversed(_restorers):
            restore()
    finally:
        _unblock_signals()


os.register_at_fork(before=_block_signals, after_in_parent=_unblock_signals, after_in_child=_restore_signals)


def exit_if_child(worker_pid: int, error: BaseException | None) -> None:
    """End this process as Python would, if it is a fork that has left its handler. The job is its parent's."""
    if os.getpid() == worker_pid:
        return
    status = 1
    try:
        if error is None:
            status = 0
        elif not isinstance(error, SystemExit):
            traceback.print_exception(error)
        elif error.code is None or isinstance(error.code, int):
            status = (error.code or 0) & 0xFF
        else:
            print(error.code, file=sys.stderr)
        sys.stdout.flush()
        sys.stderr.flush()
    finally:
        os._exit(status)
