"""A worker's process, as its supervisor sees it."""

import fcntl
import json
import math
import os
import signal
import socket
import sys
import time
from contextlib import ExitStack, suppress

from .._worker.watch import Status
from .culprits import Culprits
from .supervised import HURRY, LINK_VARIABLE, RETIRE, Report

_READ_SIZE = 1 << 16


class Child:
    """Starts a process in a session of its own. So Ctrl-C reaches only the supervisor, and kill() ends its children."""

    def __init__(self, command: list[str], culprits: Culprits) -> None:
        with ExitStack() as kept, ExitStack() as passed:
            self.socket, theirs = socket.socketpair()
            kept.enter_context(self.socket)
            passed.enter_context(theirs)
            lifeline, own_end = os.pipe()
            kept.callback(os.close, own_end)
            passed.callback(os.close, lifeline)
            for descriptor in theirs.fileno(), lifeline:
                os.set_inheritable(descriptor, True)
            environment = {**os.environ, LINK_VARIABLE: f"{theirs.fileno()} {culprits.descriptor}"}
            self.pid = os.posix_spawn(command[0], command, environment, setsid=True)
            _kill_at_end_of(lifeline, self.pid)
            self.close = kept.pop_all().close
        self.socket.setblocking(False)
        self.is_connected = True
        self.born = time.monotonic()
        self.ready_at: float | None = None  # when it began to take jobs
        self.report = Report()  # the latest one
        self.silence = 0.0  # seconds since then, counted only while the supervisor runs
        self.leaves = ""  # why it is replaced; then it no longer counts for --processes
        self.kill_at = math.inf
        self.is_killed = False
        self._received = b""

    def read(self) -> list[Report]:
        """Return the reports that have arrived."""
        while self.is_connected:
            try:
                data = self.socket.recv(_READ_SIZE)
            except BlockingIOError:
                break
            except ConnectionError:
                data = b""
            self._received += data
            self.is_connected = bool(data)
        *lines, self._received = self._received.split(b"\n")
        reports = [Report(status and Status(*status), *rest) for status, *rest in map(json.loads, lines)]
        for self.report in reports:
            self.silence = 0
            if self.report.status and not self.ready_at:
                self.ready_at = time.monotonic()
        return reports

    def overdue_time(self) -> float:
        """Return for how many seconds it has been silent while a task was past its time limit."""
        time_left = self.report.time_left
        return 0 if time_left is None else self.silence - max(0, time_left)

    def stop(self, within: float) -> None:
        """Send SIGTERM, and note that it must have ended in so many seconds."""
        if self.kill_at == math.inf:
            os.kill(self.pid, signal.SIGTERM)
        self.kill_at = min(self.kill_at, time.monotonic() + within)

    def retire(self) -> None:
        """Tell the process to take no more tasks."""
        with suppress(OSError):
            self.socket.send(RETIRE)

    def hurry(self, within: float) -> None:
        """Pass on a second Ctrl-C."""
        self.stop(within)
        with suppress(OSError):
            self.socket.send(HURRY)

    def kill(self) -> None:
        """End the process, and those that its tasks have started. A fork may hold the connections of its jobs."""
        self.is_killed = True
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(self.pid, signal.SIGKILL)


def _kill_at_end_of(pipe: int, group: int) -> None:
    """Let Linux kill a process group when the supervisor's end of a pipe closes, even while a task holds the GIL.

    Elsewhere, a worker ends when it notices that its socket has closed.
    """
    if sys.platform == "linux":
        with suppress(OSError):  # a sandbox may lack this, and the process may be gone
            fcntl.fcntl(pipe, fcntl.F_SETOWN, -group)
            fcntl.fcntl(pipe, fcntl.F_SETSIG, signal.SIGKILL)
            fcntl.fcntl(pipe, fcntl.F_SETFL, os.O_ASYNC)
