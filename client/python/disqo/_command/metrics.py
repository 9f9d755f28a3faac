"""Counts the runs of tasks, and writes a worker's metrics in the text format of Prometheus."""

import bisect
import itertools
import threading
from collections.abc import Iterable, Iterator, Sequence
from typing import Any

from .._worker.endings import OUTCOMES
from .._worker.watch import Status

_BOUNDS = (0.005, 0.025, 0.1, 0.5, 1, 5, 30, 120, 600, 3600)  # seconds

# A row has a count for each outcome, a count for each bucket and one beyond them, and the sum of the seconds.
_FIRST_BUCKET = len(OUTCOMES)
_ROW_SIZE = _FIRST_BUCKET + len(_BOUNDS) + 2

Rows = list[tuple[str, str, list[float]]]
"""Each with its queue and task. They can travel as JSON."""

Sample = tuple[str, dict[str, str], float]
"""The suffix of a metric's name, the labels, and the value."""


class Tally:
    """The runs of each task. Threads can share it."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._rows: dict[tuple[str, str], list[float]] = {}

    def add(self, queue: str, task: str, outcome: str, seconds: float) -> None:
        """Count one run."""
        with self._lock:
            row = self._row(queue, task)
            row[OUTCOMES.index(outcome)] += 1
            row[_FIRST_BUCKET + bisect.bisect_left(_BOUNDS, seconds)] += 1
            row[-1] += seconds

    def merge(self, rows: Rows) -> None:
        """Add what take() has returned in another process."""
        with self._lock:
            for queue, task, more in rows:
                row = self._row(queue, task)
                row[:] = [a + b for a, b in zip(row, more)]

    def _row(self, queue: str, task: str) -> list[float]:
        return self._rows.get((queue, task)) or self._rows.setdefault((queue, task), [0] * _ROW_SIZE)

    def rows(self) -> Rows:
        """Return a copy of the counts."""
        with self._lock:
            return sorted((queue, task, row.copy()) for (queue, task), row in self._rows.items())

    def take(self) -> Rows:
        """Return the counts, and begin again at zero."""
        with self._lock:
            rows = [(queue, task, row) for (queue, task), row in self._rows.items()]
            self._rows = {}
            return rows


def render(status: Status, tally: Tally) -> str:
    """Return the metrics that all workers have."""
    rows = tally.rows()
    return "".join([
        gauge("handlers", "How many jobs the worker can run at once.", status.handlers),
        gauge("handlers_busy", "Handlers that run a job, including the stuck ones.", len(status.busy)),
        gauge("handlers_stuck", "Handlers that still run 5 seconds after their time limit.", len(status.stuck)),
        gauge("longest_run_seconds", "How long the oldest running handler has run.", round(status.longest_run, 3)),
        metric("tasks_total", "counter", "Runs by their outcome.", _outcomes(rows)),
        metric("task_duration_seconds", "histogram", "How long runs have taken.", _durations(rows)),
    ])


def _outcomes(rows: Rows) -> Iterator[Sample]:
    for queue, task, row in rows:
        for outcome, count in zip(OUTCOMES, row):
            yield "", {"queue": queue, "task": task, "outcome": outcome}, count


def _durations(rows: Rows) -> Iterator[Sample]:
    bounds: Sequence[Any] = (*_BOUNDS, "+Inf")
    for queue, task, row in rows:
        labels = {"queue": queue, "task": task}
        for bound, count in zip(bounds, itertools.accumulate(row[_FIRST_BUCKET:-1])):
            yield "_bucket", {**labels, "le": str(bound)}, count
        yield "_sum", labels, row[-1]
        yield "_count", labels, sum(row[:_FIRST_BUCKET])


def gauge(name: str, meaning: str, value: float) -> str:
    """Return a gauge without labels."""
    return metric(name, "gauge", meaning, [("", {}, value)])


def metric(name: str, kind: str, meaning: str, samples: Iterable[Sample]) -> str:
    """Return the lines of the metric disqo_worker_<name>."""
    name = f"disqo_worker_{name}"
    lines = [f"# HELP {name} {meaning}\n# TYPE {name} {kind}\n"]
    for suffix, labels, value in samples:
        pairs = ",".join(f'{label}="{_escape(text)}"' for label, text in labels.items())
        lines.append(f"{name}{suffix}{{{pairs}}} {value}\n" if pairs else f"{name}{suffix} {value}\n")
    return "".join(lines)


def _escape(text: str) -> str:
    valid = text.encode(errors="backslashreplace").decode()
    return valid.replace("\\", r"\\").replace('"', r"\"").replace("\n", r"\n")
