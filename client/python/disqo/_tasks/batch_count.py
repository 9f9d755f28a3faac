"""Finds the tasks of a batch that have ended, without looking at all of them. See docs/reference/tasks.md."""

import math
from collections.abc import Callable, Sequence
from typing import Any

from .._connections.replies import fields
from ..client import Client

PROBES = 500  # tasks that a count looks at if none has ended
_RUN_MAX = 50  # tasks for which one probe stands
_PIPELINE = 50  # SHOWs, each of which may return a large result
_WAIT_MS = 100
_TIMEOUTS_MAX = 5
_UNFINISHED = (b"wait-repl", b"queued", b"active", b"delayed")
_STATUSES = {b"done": "done", b"failed": "dead"}


def show_each(client: Client, jobs: Sequence[str], scope: str) -> list[Any]:
    """Return the reply to SHOW FULL for each job. It may be an error."""
    replies: list[Any] = []
    for start in range(0, len(jobs), _PIPELINE):
        replies += client._tell("SHOW", jobs[start:start + _PIPELINE], "FULL", scope)
    return replies


class Count:
    """One count. What it has found stays valid if it raises an error."""

    def __init__(self, client: Client, is_wanted: Callable[[], bool] = lambda: True) -> None:
        self.statuses: dict[str, str] = {}  # as WAITJOB names them, by the ids of the tasks that have ended
        self.without_result: set[str] = set()  # of those that are done
        self._client = client
        self._is_wanted = is_wanted
        self._timeouts = 0

    def run(self, waiting: Sequence[str], probes: int = PROBES, turn: int = 0) -> None:
        """Look at the first task and at one of each run, and then at the runs in which these have ended."""
        if not waiting:
            return
        length = min(_RUN_MAX, math.ceil(len(waiting) / probes))
        runs = [waiting[start:start + length] for start in range(0, len(waiting), length)]
        probed = dict.fromkeys([waiting[0], *(run[turn % len(run)] for run in runs)])
        self._look(list(probed))
        ending = [run for run in runs if not self.statuses.keys().isdisjoint(run)]
        self._look([job for run in ending for job in run if job not in probed])

    def _look(self, jobs: list[str]) -> None:
        for start in range(0, len(jobs), _PIPELINE):
            if not self._is_wanted():
                return
            some = jobs[start:start + _PIPELINE]
            replies = dict(zip(some, show_each(self._client, some, "LOCAL")))
            elsewhere = [job for job in some if replies[job] is None]
            replies.update(zip(elsewhere, show_each(self._client, elsewhere, "CLUSTER")))
            for job in [job for job in some if not self._read(job, replies[job])]:
                self._wait(job)

    def _read(self, job: str, reply: Any) -> bool:
        """Note what SHOW has replied, and return whether it says how the task is doing."""
        shown = fields(reply) if isinstance(reply, list) else {}
        if shown.get("state") == b"dead":
            self.statuses[job] = "dead"
        elif "outcome" in shown:
            self.statuses[job] = _STATUSES.get(shown["outcome"], "gone")
            if shown["outcome"] == b"done" and shown.get("result") is None:
                self.without_result.add(job)
        return job in self.statuses or shown.get("state") in _UNFINISHED

    def _wait(self, job: str) -> None:
        """Only WAITJOB is sure that a task is gone, and not on its way between two nodes."""
        if self._timeouts >= _TIMEOUTS_MAX:
            return
        [reply] = self._client._tell("WAITJOB", [job], _WAIT_MS)
        if isinstance(reply, Exception):
            raise reply
        if reply:
            self.statuses[job] = reply.decode()
        else:
            self._timeouts += 1
