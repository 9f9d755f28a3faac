"""A worker's side of the link to its supervisor: it reports its status, and retires when it reaches a limit."""

import argparse
import faulthandler
import json
import math
import os
import resource
import socket
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import NamedTuple

from .._tasks.worker import TaskWorker
from .._worker.job_log import listing, log
from .._worker.roster import Entry
from .._worker.watch import Status
from ..app import App
from ..errors import InvalidValue
from .culprits import Culprits
from .metrics import Rows, Tally
from .reloading import own_files

LINK_VARIABLE = "DISQO_SUPERVISOR_LINK"  # the file descriptors of a socket and of the Culprits

# A supervisor sends only these bytes.
HURRY = b"h"  # after a second Ctrl-C
RETIRE = b"r"  # the process was silent, and has been replaced

_BEAT_TIME = 0.25  # seconds between two reports
_DEADLINE_ERROR = 1.0  # seconds by which the time limit that the supervisor knows may be wrong
_MIB = 1 << 20


class Report(NamedTuple):
    """What a worker tells its supervisor, as one line of JSON."""

    status: Status | None = None
    """None until the worker takes jobs."""
    has_started_task: bool = False
    leaves: str = ""
    """Why the worker wants to be replaced: "stuck", "tasks", "memory" or "stop"."""
    time_left: float | None = None
    """Seconds until the first time limit of a running task, which may be past."""
    runs: Rows = []
    """Since the last report."""
    files: list[str] = []
    """For --reload."""


def resident_bytes() -> int:
    """Return how much memory this process uses, or has used at most where the system does not tell that."""
    try:
        with open("/proc/self/statm", "rb") as file:
            return int(file.read().split()[1]) * resource.getpagesize()
    except OSError:
        return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * (1 if sys.platform == "darwin" else 1024)


class Link:
    """The socket to the supervisor. The process ends at once if the supervisor does, and its held jobs return."""

    _worker: TaskWorker
    _tally: Tally

    def __init__(self, descriptor: int, culprits: int, args: argparse.Namespace) -> None:
        os.set_inheritable(culprits, False)
        self._culprits = Culprits(culprits)
        self._socket = socket.socket(fileno=descriptor)
        self._socket.set_inheritable(False)
        self._socket.settimeout(_BEAT_TIME)
        self._args = args
        self._lock = threading.Lock()  # guards the following fields
        self._unsent = b""
        self._told_deadline = math.inf
        self._told_of_task = False
        self._modules = 0  # how many were loaded at the last report

    @classmethod
    def inherited(cls, args: argparse.Namespace) -> "Link | None":
        """Return the link to the supervisor that has started this process, or None."""
        descriptors = os.environ.pop(LINK_VARIABLE, None)
        if descriptors is None:
            return None
        descriptor, culprits = map(int, descriptors.split())
        link = cls(descriptor, culprits, args)
        if not faulthandler.is_enabled():
            faulthandler.enable()  # a crash shows which task has caused it
        return link

    def load(self, load: Callable[[], App]) -> App:
        """Load the app. If that fails, the supervisor learns which files can mend it."""
        try:
            return load()
        except BaseException as e:
            self._send(Report(files=own_files(e) if self._args.reload else []))
            raise

    @contextmanager
    def serving(self, worker: TaskWorker, tally: Tally) -> Iterator[None]:
        """Report on a worker from another thread, and apply the limits of its process."""
        self._worker = worker
        self._tally = tally
        worker._registry.on_start.append(self._check_first_memory)
        worker._culprits = self._culprits
        worker._roster.offers_suspects = True
        worker._shift.starts_max = self._args.max_tasks or math.inf
        worker._on_start = self._on_start
        worker._on_end = self._on_end
        closed = threading.Event()
        threading.Thread(target=self._beat, args=[closed], name="disqo-supervised", daemon=True).start()
        try:
            yield
        finally:
            closed.set()
            if worker._shift.pid == os.getpid():
                self._report()

    def _beat(self, closed: threading.Event) -> None:
        while not closed.is_set() and self._worker._shift.pid == os.getpid():  # gevent's fork copies this thread
            self._check_memory()
            self._check_handlers()
            self._report()
            orders = self._listen()
            if HURRY in orders:
                self._worker._shift.hurry()
            if RETIRE in orders:
                self._worker._shift.retire("stuck")

    def _listen(self) -> bytes:
        """Return what the supervisor sends until the next report is due."""
        try:
            orders = self._socket.recv(64)
        except TimeoutError:
            return b""
        except ConnectionError:
            orders = b""
        return orders or os._exit(1)

    def _on_start(self, entry: Entry) -> None:
        """Report in advance what the supervisor must know if this task crashes, or holds the GIL for ever."""
        if not self._told_of_task or entry.deadline < self._told_deadline - _DEADLINE_ERROR:
            self._report()
        else:
            self._correct_deadline()

    def _on_end(self) -> None:
        self._check_memory()
        if self._worker._roster.running():
            self._correct_deadline()

    def _correct_deadline(self) -> None:
        """Keep the supervisor from killing a task because of the time limit of one that has ended."""
        told = self._told_deadline
        if told < math.inf and self._worker._watch.first_deadline() > told + _DEADLINE_ERROR:
            self._report()

    def _check_first_memory(self) -> None:
        used = resident_bytes()
        if used > (self._args.max_memory or math.inf):
            raise InvalidValue(f"a process uses {used // _MIB} MiB before its first task: raise --max-memory")

    def _check_memory(self) -> None:
        shift = self._worker._shift
        used = resident_bytes() if self._args.max_memory and shift.starts and shift.is_open() else 0
        if used and used > self._args.max_memory:
            shift.retire("memory")
            log.warning("this process uses %d MiB, so it finishes its tasks and is replaced", used // _MIB)

    def _check_handlers(self) -> None:
        shift = self._worker._shift
        status = self._worker._watch.status()
        if status.stuck and shift.is_open():
            log.error("this process finishes its other tasks and is replaced, because of: %s", listing(status.stuck))
            shift.retire("stuck")

    def _report(self) -> None:
        shift = self._worker._shift
        with self._lock:
            if self._unsent and not self._flush():
                return
            status = self._worker._watch.status()
            self._told_deadline = self._worker._watch.first_deadline()
            self._told_of_task = shift.starts > 0
            # A replacement for a process whose handlers are all at work would run more tasks than the user allows.
            is_full = len(status.busy) - len(status.stuck) == status.handlers
            leaves = shift.retiring or ("stop" if shift.stopping and shift.signal else "")
            self._send(Report(
                status if shift.running else None, self._told_of_task, "" if is_full else leaves,
                self._told_deadline - time.monotonic() if self._told_deadline < math.inf else None,
                self._tally.take(), self._new_files()))

    def _new_files(self) -> list[str]:
        if not self._args.reload or len(sys.modules) == self._modules:
            return []
        self._modules = len(sys.modules)
        return own_files()

    def _send(self, report: Report) -> None:
        self._unsent = json.dumps(report).encode() + b"\n"
        self._flush()

    def _flush(self) -> bool:
        """Send what the socket takes soon, and return whether that was all."""
        with suppress(OSError):  # the supervisor is slow, or _listen finds out that it has ended
            while self._unsent:
                self._unsent = self._unsent[self._socket.send(self._unsent):]
        return not self._unsent
