"""Whether a worker takes jobs, and when it must have ended."""

import math
import os
import signal
import time

_ECHO_TIME = 0.05  # seconds in which a second signal is taken for the first. Wrappers such as uv forward Ctrl-C.
_EXIT_TIME = 5.0  # seconds after the last job, for hooks and for the interpreter's exit
_HURRIED_EXIT_TIME = 2.0
_OVERTIME = 13.0  # seconds after stop_time at which a worker's process ends if it still waits for the broker
_HURRIED_OVERTIME = 5.0


class Shift:
    """The phases of a worker: it takes jobs, may retire, stops, and has ended. Times are time.monotonic().

    It is apart from Worker, so that the roster keeps no dropped worker alive. It has no lock, because a signal handler
    may interrupt its owner.
    """

    def __init__(self, stop_time: float) -> None:
        self.stop_time = stop_time
        self.pid = os.getpid()  # of the process that runs the worker
        self.running = False
        self.error: Exception | None = None  # of a fetch that went with a report
        self.starts = 0
        self.starts_max = math.inf
        self.retiring = ""  # why it takes no more jobs. Those that run have no deadline until it stops.
        self.stopping: float | None = None  # since when
        self.failed: float | None = None  # when an error has ended its fetches. Unlike a stop, that ends one run.
        self.signal: int | None = None  # that has stopped it
        self.hurried: float | None = None  # when Ctrl-C has ended the wait for the running jobs
        self.ended: float | None = None  # when its last job has ended or gone back
        self.closed: float | None = None  # when its last hook has returned

    def begin(self) -> None:
        """Note that this process runs the worker, and forget the end of an earlier run."""
        self.pid = os.getpid()
        self.failed = self.ended = self.closed = None

    def is_open(self) -> bool:
        """Return whether the worker takes jobs."""
        is_ending = self.stopping or self.retiring or self.failed or self.error
        return self.running and not is_ending and self.pid == os.getpid()

    def count_start(self) -> None:
        """Note that a handler is called."""
        self.starts += 1
        if self.starts >= self.starts_max:
            self.retire("tasks")

    def retire(self, reason: str) -> None:
        """Take no more jobs, and end when the running ones have."""
        self.retiring = self.retiring or reason

    def stop(self) -> None:
        """Take no more jobs, and give the running ones stop_time."""
        self.stopping = self.stopping or time.monotonic()

    def hurry(self) -> None:
        """Stop without waiting for the running jobs."""
        self.stop()
        self.hurried = self.hurried or time.monotonic()

    def on_signal(self, number: int) -> None:
        """Stop, or hurry after a further SIGINT. Process managers may send SIGTERM more than once."""
        if self.stopping is None:
            self.signal = number
            self.stop()
        elif number == signal.SIGINT and time.monotonic() > self.stopping + _ECHO_TIME:
            self.hurry()

    def hint(self) -> str:
        """Return the end of a line that says what a stop waits for."""
        return "; press Ctrl-C again to stop now" if self.signal == signal.SIGINT else ""

    def cut(self) -> float:
        """Return when the running jobs are cancelled."""
        since = min(self.stopping or math.inf, self.failed or math.inf)
        return min(since + self.stop_time, self.hurried or math.inf)

    def exit_by(self) -> float:
        """Return when the process should be gone."""
        if self.ended is None:
            return min(self.cut() + _OVERTIME, (self.hurried or math.inf) + _HURRIED_OVERTIME)
        if self.hurried:
            return self.ended + _HURRIED_EXIT_TIME
        if self.stopping:
            return max(self.ended + _EXIT_TIME, self.cut())
        return self.closed + _EXIT_TIME if self.closed else self.ended + max(_EXIT_TIME, self.stop_time)
