"""What a worker does with a batch that it follows: add, count, and then finish or pause.

Workers in other languages take turns on the same job, so the steps are exactly those in docs/reference/tasks.md.
"""

import random
import time
from collections.abc import Callable
from typing import Any

from .._connections.node import ANSWER_TIME, Command
from .._worker.job_log import log
from ..client import USUAL_TTL, Client
from ..errors import DisqoError, code, temporary
from ..job import Job
from ..task_format import COUNTS, to_json
from .batch_adding import Adder
from .batch_count import PROBES, Count
from .batch_keys import KeyBudget
from .batch_state import PART_MAX, State, write_state

PARK_TIME = 15  # seconds after which a batch comes again if its worker is lost
_TASKS_PER_SECOND = 5000  # of pause: a large state is expensive to save
_IDLE_PAUSE = 3  # seconds
_BATCHES_PER_SECOND = 100  # of further pause
_TASK_WEIGHT = 100  # bytes


def is_ordered(client: Client, queue: str) -> bool:
    """Return whether a parked job would block a queue, unless it yields its place."""
    return bool(client.settings(queue).get("ordered"))


def _passes(error: Exception) -> bool:
    return temporary(error) or code(error) in ("PAUSED", "MAXLEN")


class Batch:
    """One delivery of a batch's job. Only one thread at a time may run its rounds."""

    def __init__(self, client: Client, keys: KeyBudget, job: Job, state: State, headers: dict[str, str]) -> None:
        self.id = job.id
        self.weight = _TASK_WEIGHT * state.total + sum(len(body) for part in state.parts for body in part.bodies)
        self.is_over = False  # for this worker
        self.is_idle = False  # whether its latest count has found nothing, and nothing was added before it
        self._client = client
        self._keys = keys
        self._delivery = job.delivery
        self._queue = job.queue
        self._state = state
        self._headers = headers
        self._adder = Adder(client, keys, job.id, state)
        self._is_saved = bool(state.changed)
        self._changed_at = time.monotonic()
        self._has_added = False  # since the latest count
        self._turn = random.randrange(PROBES)  # another worker may have had only one count
        self._spent: list[str] = []  # the tasks that can be deleted at the end

    def park_command(self, seconds: int = PARK_TIME) -> Command:
        """Return the command that delays the batch's job, and keeps it from expiring."""
        place = ["YIELD"] if is_ordered(self._client, self._queue) else []
        return ("NACK", self._delivery, "FREE", "DELAY", seconds, "TTL", USUAL_TTL, *place)

    def note_parked(self, reply: Any) -> bool:
        """Take the reply to park_command, and return whether the batch is parked."""
        if isinstance(reply, Exception) and not temporary(reply):
            log.error("batch %s could not be saved, so it comes again: %s", self.id, reply, exc_info=reply)
        if reply != 1 and not temporary(reply):
            self.is_over = True
        return bool(reply == 1)

    def run_round(self, followed: int, is_wanted: Callable[[], bool]) -> float:
        """Add some tasks or count them, and return the seconds until the next round."""
        try:
            return self._advance(followed, is_wanted)
        except Exception as e:  # such as options that no producer of ours has written
            self._fail(e)
            return 0

    def _advance(self, followed: int, is_wanted: Callable[[], bool]) -> float:
        if self._state.changed and not self._is_saved and not self._park():
            return 1
        if self._adder.has_step():
            if self._adder.add_step():
                self._has_added = True
                self._note_change()
            self._save()
            return 0
        has_counted = self._count(followed, is_wanted)
        if self._state.remaining():
            self._save()
        else:
            self._finish(is_wanted)
        refusal = next((error for error in self._adder.errors if not _passes(error)), None)
        if refusal:
            self._fail(refusal)
        self._adder.begin_pass()
        if has_counted:
            return max(1, len(self._state.waiting) / _TASKS_PER_SECOND)
        idle = time.monotonic() - self._changed_at
        return min(max(1, idle / 2), _IDLE_PAUSE + followed / _BATCHES_PER_SECOND)

    def _note_change(self) -> None:
        self._state.changed = int(time.time())
        self._changed_at = time.monotonic()
        self._is_saved = False

    def _save(self) -> None:
        if not self._is_saved:
            self._park()

    def _park(self, seconds: int = PARK_TIME) -> bool:
        """Park the batch with its latest state, and return whether this worker still has it."""
        self._state.changed = self._state.changed or int(time.time())
        body: Command = [] if self._is_saved else ["BODY", write_state(self._state, self._headers)]
        [reply] = self._client._tell_each([(*self.park_command(seconds), *body)], ANSWER_TIME)
        is_parked = self.note_parked(reply)
        self._is_saved |= is_parked
        return is_parked

    def _count(self, followed: int, is_wanted: Callable[[], bool]) -> bool:
        """Return whether any task has ended."""
        probes = max(1, PROBES // followed) if self.is_idle and not self._has_added else PROBES
        count = Count(self._client, is_wanted)
        self._turn += 1
        try:
            count.run(self._state.waiting, probes, self._turn)
        except DisqoError as e:
            self._adder.errors.append(e)
        self._spent += count.without_result & self._adder.unkept
        self.is_idle = not count.statuses and not self._has_added
        self._has_added = False
        if count.statuses:
            self._state.count(count.statuses)
            self._note_change()
        return bool(count.statuses)

    def _finish(self, is_wanted: Callable[[], bool]) -> None:
        # Cancelling deletes the batch and then its tasks. If that is why they have ended, it cannot be parked.
        if not self._park() or not self._adder.add_final_task():
            return
        [reply] = self._client._tell("ACKJOB", [self.id], "RESULT", to_json(COUNTS.encode(self._state.counts())))
        if isinstance(reply, Exception):
            self._adder.errors.append(reply)
            return
        self.is_over = True
        is_deleted = reply and self._spent and self._is_cluster_whole() and self._delete_spent(is_wanted)
        self._keys.leave(self._state.total - (len(self._spent) if is_deleted else 0))

    def _is_cluster_whole(self) -> bool:
        """The nodes remember only so many deletions for one that is down, and the application may need those."""
        [shown] = self._client._tell("SHOW", [self.id], "CLUSTER")
        return isinstance(shown, list) and len(shown) % 2 == 0

    def _delete_spent(self, is_wanted: Callable[[], bool]) -> bool:
        """Return whether all are deleted. Otherwise the broker drops the rest when it needs memory."""
        for start in range(0, len(self._spent), PART_MAX):
            command = ("DELJOB", *self._spent[start:start + PART_MAX])
            # Only the plain form frees keys, but without command-scope cluster it reaches only one node.
            replies = self._client._tell_each([command, (*command, "CLUSTER")], ANSWER_TIME)
            if any(isinstance(reply, Exception) for reply in replies) or not is_wanted():
                return False
        return True

    def _fail(self, error: Exception) -> None:
        """Only a delivery can use up a try, so the next one fails with the error."""
        if not self.is_over:
            self._state.error = str(error) or repr(error)
            self._is_saved = False
            self._park(0)
            self.is_over = True
