"""Runs the worker of python -m disqo in this process."""

import argparse
import os
import sys
import threading
import time
from contextlib import suppress

from .._tasks.worker import TaskWorker
from .._worker.job_log import listing, log, printable
from .._worker.process import stop_on_signals
from .._worker.reasons import describe
from .._worker.shift import Shift
from ..app import App
from ..errors import DisqoError
from .console import UsageError, say_failure, set_up_logging, signal_name
from .metrics import Tally, render
from .monitor import serving
from .supervised import Link

_TICK_TIME = 0.1  # seconds
_FAREWELL_TIME = 1.0  # for the log and the output of a process that is ended by force


def run_worker(app: App, args: argparse.Namespace, link: Link | None, exits: bool) -> int:
    """Return the exit status.

    link leads to the supervisor, if there is one. exits says that the process ends next, if need be by force.
    """
    set_up_logging(args, names_process=link is not None)
    worker = _worker_of(app, args, is_supervised=link is not None)
    tally = Tally()
    if link or args.http:
        worker._endings.count = lambda job, *run: tally.add(job.queue, worker._label_of(job), *run)
    exit = _Exit(worker._shift)
    if exits:
        exit.enforce()
    status = worker._watch.status
    observer = link.serving(worker, tally) if link else serving(args.http, status, lambda: render(status(), tally))
    # A process manager may send its signal as soon as it sees the next line.
    with stop_on_signals(worker._shift.on_signal), observer:
        log.info("worker starts with %d handlers; queues: %s; tasks: %s", status().handlers,
                 printable(", ".join(worker._queues)), printable(", ".join(app._registry.functions)) or "none")
        exit.status = _run(worker, is_supervised=link is not None)
        worker._shift.ended = worker._shift.ended or time.monotonic()
    return exit.status


def _worker_of(app: App, args: argparse.Namespace, is_supervised: bool) -> TaskWorker:
    try:
        worker = app.worker(
            args.queues, handlers=min(args.handlers, args.max_tasks or args.handlers),
            round_robin=args.round_robin or not args.queues, held=args.held or is_supervised,
            time_limit=args.time_limit, stop_time=args.stop_time, log_outcomes=args.log_outcomes)
    except DisqoError as e:
        raise UsageError(str(e)) from None
    assert isinstance(worker, TaskWorker)
    return worker


def _run(worker: TaskWorker, is_supervised: bool) -> int:
    try:
        worker.run()
    except DisqoError as e:
        say_failure(f"worker cannot work: {e}")
        return 1
    except BaseException as e:  # also the SystemExit of a hook
        say_failure(f"worker cannot work: {describe(e)}", e)
        return 1
    number = None if is_supervised else worker._shift.signal
    log.info("worker has stopped%s", f" after {signal_name(number)}" if number else "")
    return 0


class _Exit:
    """Ends the process when its time is over. Python would wait for all threads that tasks have left behind."""

    def __init__(self, shift: Shift) -> None:
        self.status = 0
        self._shift = shift

    def enforce(self) -> None:
        """Start a thread that lasts as long as the process."""
        threading.Thread(target=self._wait, name="disqo-exit", daemon=True).start()

    def _wait(self) -> None:
        while time.monotonic() < self._shift.exit_by():
            time.sleep(_TICK_TIME)
        if self._shift.pid != os.getpid():  # under gevent, a fork copies this thread
            return
        with suppress(RuntimeError):  # Python 3.12 starts no thread while it exits
            threading.Timer(_FAREWELL_TIME, os._exit, [self.status]).start()  # a stuck thread may hold a lock
        try:
            log.warning("worker exits without waiting longer for %s", self._awaited())
            sys.stdout.flush()
            sys.stderr.flush()
        finally:
            os._exit(self.status)

    def _awaited(self) -> str:
        if self._shift.running:
            return "the broker"
        if not self._shift.closed:
            return "on_stop" if self._shift.ended else "on_start"
        threads = [thread.name for thread in threading.enumerate() if thread.is_alive() and not thread.daemon]
        return f"these threads: {listing(threads)}" if threads else "the interpreter"
