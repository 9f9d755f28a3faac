"""Tasks with Celery's rate_limit, which wait for their turn in the worker after they were fetched.

Such a task must not count as work of the pool. Where a lost worker would cost it a try, it waits in the broker instead.
"""

import time
from dataclasses import dataclass
from typing import Any

from .._kombu.held import Held
from .._kombu.message import seconds_until
from .._worker.leases import repeats
from ..job import Job
from . import process, tasks

_SHORT_WAIT = 1.0  # seconds; the broker has no shorter delay
_DELAY_MAX = 60.0  # seconds; another worker may have a turn for the task sooner


@dataclass
class _Turns:
    """The turns of one kind of task, as values of time.monotonic()."""

    bucket: Any  # Celery makes a new one when the limit changes
    free: float = 0  # the first one that no task in the worker has
    promised: float = 0  # the first one for which no task comes back, so that they do not all come at once


class Rates:
    """Follows the token buckets of a worker, each of which has room for one token. The thread that fetches uses it."""

    def __init__(self) -> None:
        self._turns: dict[str, _Turns] = {}

    def admit(self, held: Held, job: Job, message: dict[str, Any], may_wait: bool) -> bool:
        """Return whether the worker gets a task. If not, its job has gone back until about its turn."""
        consumer = process.consumer()
        if not consumer or consumer.disable_rate_limits or not tasks.is_task(message):
            return True
        name = str(message["headers"]["task"])
        bucket = consumer.task_buckets.get(name)
        if not bucket or str(message["headers"]["id"]) in consumer.controller.state.revoked:
            return True
        if name not in self._turns or self._turns[name].bucket is not bucket:
            self._turns[name] = _Turns(bucket)
        turns, now = self._turns[name], time.monotonic()
        if seconds_until(message["headers"].get("eta")) > _SHORT_WAIT:
            return True  # it waits for that first, and takes no turn until then
        turn = max(turns.free, now)
        if may_wait or turn - now <= _SHORT_WAIT or not repeats(job.id):
            turns.free = turn + 1 / bucket.fill_rate
            held.set_due(job.delivery, turn - now)
            return True
        turn = min(max(turn, turns.promised), now + _DELAY_MAX)
        turns.promised = turn + 1 / bucket.fill_rate
        held.finish(job.delivery, "NACK", "DELAY", int(turn - now), "FREE")
        return False
