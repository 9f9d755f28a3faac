"""Keeps a number of worker processes running. It never imports the application."""

import argparse
import os
import selectors
import signal
import time

from .._worker.job_log import listing, log
from .._worker.process import stop_on_signals
from .._worker.shift import Shift
from .._worker.watch import Status
from .child import Child
from .console import set_up_logging, signal_name
from .culprits import Culprits
from .metrics import Tally, gauge, metric, render
from .monitor import serving
from .reloading import Sources

# All times are seconds.
_TICK_TIME = 0.05
_TICK_TIME_MAX = 1.0  # a longer turn of the loop means that all processes were frozen, which is no silence
_START_TIME = 300.0  # for importing the application, and for its hooks
_PROBATION_TIME = 10.0  # a process that ends so soon after it was ready, and before its first task, has failed to start
_FIRST_PAUSE = 1.0  # after a failed start. It doubles.
_FAILED_STARTS_MAX = 5
_CROWDED_TIME = 5.0  # for which a replacement waits before the log says so
_GIL_TIME = 10.0  # of silence after a task's time limit, at which a process is killed
_SILENT_TIME = 60.0  # without a report, at which a process is replaced. The probe fails if none works so long.
_KILL_TIME = 19.0  # after the stop time. A process ends by itself before that, unless a task holds the GIL.
_HURRIED_KILL_TIME = 8.0

_REASONS = ("crash", "stuck", "tasks", "memory", "reload")


def supervise(command: list[str], args: argparse.Namespace) -> int:
    """Run the command in as many processes as args says, until a signal comes. Return the exit status."""
    set_up_logging(args, names_process=True)
    supervisor = _Supervisor(command, args)
    if signal.getsignal(signal.SIGHUP) == signal.SIG_DFL:  # a closed terminal would kill all tasks
        signal.signal(signal.SIGHUP, lambda number, _: supervisor.shift.on_signal(number))
    with stop_on_signals(supervisor.shift.on_signal), serving(args.http, supervisor.status, supervisor.metrics):
        return supervisor.run()


class _Supervisor:
    """Only the main thread changes it. The threads of the monitor read it.

    A process that leaves is replaced at once, while it finishes its tasks. There are at most twice as many processes
    as were asked for, so a replacement may have to wait.
    """

    def __init__(self, command: list[str], args: argparse.Namespace) -> None:
        self.shift = Shift(args.stop_time)
        self._command = command
        self._wanted: int = args.processes or 1
        self._sources = Sources() if args.reload else None
        self._children: dict[int, Child] = {}
        self._culprits = Culprits.create()
        self._tally = Tally()
        self._restarts = dict.fromkeys(_REASONS, 0)
        self._exit_status = 0
        self._worked_at: float | None = None  # when a process that could work has last reported
        self._can_start = False  # whether the latest code has started. Until then, one process at a time tries it.
        self._failed_starts = 0  # in a row
        self._failed_at = 0.0
        self._start_at: float | None = 0.0  # None: when the code changes
        self._is_stopping = False
        self._is_hurried = False
        self._warn_at: float | None = None  # when the log says that a replacement has to wait

    def run(self) -> int:
        """Return the exit status when the last process has ended."""
        log.info("supervisor starts; processes: %d", self._wanted)
        try:
            while self._children or not self._is_stopping:
                self._turn()
        finally:
            for child in self._children.values():
                child.kill()
        if self.shift.signal:
            log.info("supervisor has stopped after %s", signal_name(self.shift.signal))
        return self._exit_status

    def _turn(self) -> None:
        start = time.monotonic()
        if self.shift.stopping:
            self._stop_all()
        else:
            self._reload_if_changed()
            self._start_missing()
        with selectors.PollSelector() as selector:
            for child in self._children.values():
                if child.is_connected:
                    selector.register(child.socket, selectors.EVENT_READ)
            selector.select(_TICK_TIME)
        elapsed = min(time.monotonic() - start, _TICK_TIME_MAX)
        for child in self._children.values():
            child.silence += elapsed
            self._hear(child)
            self._replace_if_silent(child)
            self._kill_if_late(child)
        self._reap()

    def _start_missing(self) -> None:
        staying = [child for child in self._children.values() if not child.leaves]
        is_trying = not self._can_start and any(not child.ready_at for child in staying)
        if len(staying) >= self._wanted or is_trying or self._start_at is None or time.monotonic() < self._start_at:
            return
        if len(self._children) >= 2 * self._wanted:
            self._note_crowd()
            return
        self._warn_at = None
        try:
            child = Child(self._command, self._culprits)
        except OSError as e:
            self._note_failed_start(f"no process can be started: {e}", 1)
        else:
            self._children = {**self._children, child.pid: child}

    def _note_crowd(self) -> None:
        if self._warn_at is None:
            self._warn_at = time.monotonic() + _CROWDED_TIME
        elif time.monotonic() > self._warn_at:
            self._warn_at = time.monotonic() + _SILENT_TIME
            log.warning("the next process starts when an old one has finished its tasks; running: %s",
                        listing(self.status().busy))

    def _hear(self, child: Child) -> None:
        was_ready = child.ready_at
        for report in child.read():
            self._tally.merge(report.runs)
            if self._sources:
                self._sources.include(report.files)
            if report.status and not report.status.error:
                self._worked_at = time.monotonic()
            if report.leaves:
                self._replace(child, report.leaves)
        if child.ready_at and not was_ready and not child.leaves:
            self._can_start = True
        if child.born > self._failed_at and _has_proven_itself(child):
            self._failed_starts = 0

    def _replace(self, child: Child, reason: str) -> None:
        if child.leaves:
            return
        child.leaves = reason
        if self._is_stopping:
            return
        if reason in self._restarts:
            self._restarts[reason] += 1
        log.info("process %d is replaced (reason: %s)", child.pid, reason)

    def _replace_if_silent(self, child: Child) -> None:
        """Its task has no time limit, so it may be at work, and is not killed."""
        if child.ready_at and child.silence > _SILENT_TIME and not child.leaves:
            log.error("process %d has not responded for %.0f s%s", child.pid, child.silence, _last_tasks(child))
            child.retire()
            self._replace(child, "stuck")

    def _kill_if_late(self, child: Child) -> None:
        if child.is_killed:
            return
        if child.overdue_time() > _GIL_TIME:
            problem = "does not respond, and a task is past its time limit"
            self._replace(child, "stuck")
        elif time.monotonic() > child.kill_at:
            problem = "has not stopped in time"
        elif not child.ready_at and time.monotonic() > child.born + _START_TIME:
            problem = f"has not started within {_START_TIME:.0f} s"
        else:
            return
        log.error("process %d is killed, because it %s%s", child.pid, problem, _last_tasks(child))
        child.kill()

    def _reap(self) -> None:
        """Collect all processes that have ended. As the first process of a container, this one inherits orphans too."""
        while True:
            try:
                pid, status = os.waitpid(-1, os.WNOHANG)
            except ChildProcessError:
                return
            if not pid:
                return
            child = self._children.get(pid)
            if child:
                child.kill()
                self._hear(child)
                child.close()
                self._children = {other: c for other, c in self._children.items() if other != pid}
                self._note_end(child, status)

    def _note_end(self, child: Child, status: int) -> None:
        code = os.WEXITSTATUS(status) if os.WIFEXITED(status) else None
        how = f"exit status {code}" if code is not None else signal_name(os.WTERMSIG(status))
        if child.leaves or self._is_stopping:
            if code != 0 and child.ready_at:
                log.error("process %d has ended with %s%s", child.pid, how, _last_tasks(child))
        elif _has_proven_itself(child):
            log.error("process %d has crashed with %s%s", child.pid, how, _last_tasks(child))
            self._replace(child, "crash")
        elif child.born > self._failed_at:  # those that were started together count once
            self._note_failed_start(f"process {child.pid} has failed to start, with {how}", 2 if code == 2 else 1)

    def _note_failed_start(self, problem: str, exit_status: int) -> None:
        self._can_start = False
        self._failed_starts += 1
        self._failed_at = time.monotonic()
        is_hopeless = self._worked_at is None or self._failed_starts >= _FAILED_STARTS_MAX
        if self._sources:
            self._start_at = None
            log.error("%s; the next one starts when the code changes", problem)
        elif is_hopeless:
            self._exit_status = exit_status
            self.shift.stop()
            log.error("%s; the supervisor gives up (failed starts in a row: %d)", problem, self._failed_starts)
        else:
            pause = _FIRST_PAUSE * 2 ** (self._failed_starts - 1)
            self._start_at = self._failed_at + pause
            log.error("%s; the next one starts in %g s", problem, pause)

    def _reload_if_changed(self) -> None:
        file = self._sources.changed() if self._sources else None
        if file:
            log.info("worker restarts, because %s has changed", listing([file]))
            self._can_start = False
            self._start_at = 0
            for child in self._children.values():
                if child.leaves == "reload":  # or the new code would wait for it
                    child.hurry(_HURRIED_KILL_TIME)
                self._replace(child, "reload")
                child.stop(self.shift.stop_time + _KILL_TIME)

    def _stop_all(self) -> None:
        if not self._is_stopping:
            self._is_stopping = True
            self._log_stop()
            for child in self._children.values():
                child.stop(self.shift.stop_time + _KILL_TIME)
        if self.shift.hurried and not self._is_hurried:
            self._is_hurried = True
            for child in self._children.values():
                child.hurry(_HURRIED_KILL_TIME)

    def _log_stop(self) -> None:
        busy = self.status().busy
        if busy:
            hint = self.shift.hint()
            log.warning("supervisor stops, and waits up to %g s for: %s%s", self.shift.stop_time, listing(busy), hint)

    def status(self) -> Status:
        """Return the sum of all processes. The worker is healthy while any of them works, or has until recently."""
        children = [(child.report.status, child.leaves) for child in self._children.values()]
        statuses = [status for status, _ in children if status]
        handlers = sum(len(status.busy) if leaves else status.handlers for status, leaves in children if status)
        if self._worked_at is None:
            error = "no process has started yet"
        else:
            error = "no process works" if time.monotonic() > self._worked_at + _SILENT_TIME else ""
        busy = [name for status in statuses for name in status.busy]
        stuck = [name for status in statuses for name in status.stuck]
        return Status(handlers, busy, stuck, max((status.longest_run for status in statuses), default=0.0), error)

    def metrics(self) -> str:
        """Return the metrics of all processes together."""
        restarts = [("", {"reason": reason}, count) for reason, count in self._restarts.items()]
        return (render(self.status(), self._tally)
                + gauge("processes", "Processes, including old ones that finish their tasks.", len(self._children))
                + metric("restarts_total", "counter", "Processes that were replaced, by the reason.", restarts))


def _has_proven_itself(child: Child) -> bool:
    return child.report.has_started_task or bool(child.ready_at and time.monotonic() > child.ready_at + _PROBATION_TIME)


def _last_tasks(child: Child) -> str:
    status = child.report.status
    return f"; at its last report it ran: {listing(status.busy)}" if status and status.busy else ""
