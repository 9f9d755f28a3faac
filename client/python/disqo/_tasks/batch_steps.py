"""What a worker does at each delivery of a batch: add, count, and then finish or postpone.

Workers in other languages take turns on the same job, so the steps are exactly those in docs/reference/tasks.md.
"""

import time
from typing import Any, Dict, List, Optional, Sequence, Set

from .._connections.node import ANSWER_TIME, Command
from ..client import Client
from ..errors import NODE_FAILURES, DisqoError, code, temporary
from ..task_format import COUNTS, Body, to_json, with_counts
from ..worker import Job, Postpone
from .batch_state import KEEP_TIME, PART_MAX, Part, State, read_state, write_state
from .options import Options, for_now

_KEY_TIME = 3600  # seconds for which a repeated delivery gets the same ids
_COPY_TIME = 5  # seconds for which the broker tries to get a job's copies
_USUAL_TRIES = 10  # so that a task that always fails ends
_WINDOW = 50  # WAITJOBs in one round trip, and how many may time out
_SHORT_WAIT_MS = 1
_LONG_WAIT_MS = 100
_TASKS_PER_SECOND = 2500  # of pause: a large state is expensive to save
_PAUSE_MAX = 30  # seconds


def count_ended(client: Client, state: State) -> None:
    """Count the waiting tasks that have ended. If an error is raised, those found before it are counted."""
    outcomes: Dict[str, str] = {}

    def ask(jobs: Sequence[str], ms: int) -> int:
        """Return how many of the jobs have timed out."""
        replies = client.pipeline([("WAITJOB", job, ms) for job in jobs])
        for job, reply in zip(jobs, replies):
            if isinstance(reply, Exception):
                raise reply
            if reply:
                outcomes[job] = reply.decode() if isinstance(reply, bytes) else reply
        return sum(not reply for reply in replies)

    try:
        timeouts = 0
        for start in range(0, len(state.waiting), _WINDOW):
            timeouts += ask(state.waiting[start:start + _WINDOW], _SHORT_WAIT_MS)
            if timeouts >= _WINDOW:
                break
        for job in state.waiting:  # a node without a copy needs longer to answer
            if job not in outcomes and ask([job], _LONG_WAIT_MS):
                break
    finally:
        state.count(outcomes)


class Delivery:
    """One delivery of a batch's job."""

    def __init__(self, client: Client, job: Job, body: Body) -> None:
        self._client = client
        self._job = job
        self._headers = body.headers
        self._state = read_state(body.args)
        self._refusal: Optional[Exception] = None  # the first error that waiting does not cure

    def run(self) -> None:
        """Return if the batch has finished. Otherwise save its state, and raise Postpone or an error."""
        state = self._state
        before = (len(state.parts), state.remaining())
        self._add_parts()
        try:
            count_ended(self._client, state)
        except DisqoError as e:
            self._note(e)
        if not state.remaining() and self._add_final_task():
            self._job.set_result(to_json(COUNTS.encode(state.counts())))
            return
        now = int(time.time())
        has_changed = not state.changed or before != (len(state.parts), state.remaining())
        if has_changed:
            state.changed = now
            self._job.set_body(write_state(state, self._headers))
        if self._refusal:
            raise DisqoError(f"the batch cannot go on: {self._refusal}") from self._refusal
        seconds = max(1, state.remaining() // _TASKS_PER_SECOND, (now - state.changed) // 10)
        raise Postpone(min(seconds, _PAUSE_MAX), yield_place=not has_changed)

    def _note(self, error: Exception) -> None:
        if not self._refusal and not temporary(error) and code(error) not in ("PAUSED", "MAXLEN"):
            self._refusal = error

    def _add_parts(self) -> None:
        """Add the tasks of all parts whose queues take them. Small parts share a round trip."""
        refusing: Set[str] = set()
        added: Set[int] = set()  # the id() of parts
        together: List[Part] = []
        size = 0
        for part in self._state.parts:
            if part.queue not in refusing:
                together.append(part)
                size += len(part.bodies)
            if size < PART_MAX and part is not self._state.parts[-1]:
                continue
            if not together or self._job.cancelled.is_set():
                break
            for sent, ids in zip(together, self._add_tasks(together)):
                if ids is None:
                    refusing.add(sent.queue)
                else:
                    added.add(id(sent))
                    self._state.waiting += ids
            together = []
            size = 0
        self._state.parts = [part for part in self._state.parts if id(part) not in added]

    def _add_tasks(self, parts: List[Part]) -> List[Optional[List[str]]]:
        """Return the ids of each part's tasks, or None unless all of them have one."""
        commands: List[Command] = []
        for part in parts:
            options = part.job_options()
            settings = {} if {"keep", "maxtries"} <= options.keys() else self._client.settings(part.queue)
            options["keep"] = max(options.get("keep", settings.get("keep", 0)), KEEP_TIME)
            if "maxtries" not in options and not settings.get("maxtries"):
                options["maxtries"] = _USUAL_TRIES
            bodies = {str(number): body for number, body in enumerate(part.bodies, part.first)}
            commands += self._commands(part.queue, options, bodies)
        replies = iter(self._add(commands))
        by_part = ([next(replies) for _ in part.bodies] for part in parts)
        return [ids if all(ids) else None for ids in by_part]

    def _add_final_task(self) -> bool:
        """Return whether the final task exists now."""
        then = self._state.then
        if then is None:
            return True
        # Cancelling deletes the batch and then its tasks. If that is why they have ended, the lease is lost.
        lease = self._client.tell("WORKING", [self._job.delivery])[0]
        if lease == 0 or code(lease) == "NOJOB" or temporary(lease):
            return False
        body = with_counts(then.bodies[0], self._state.counts())
        return all(self._add(self._commands(then.queue, then.job_options(), {"then": body})))

    def _commands(self, queue: str, options: Options, bodies: Dict[str, str]) -> List[Command]:
        """Return the ADDJOBs for bodies, which are given by the ends of their keys."""
        words = self._client._job_options(queue, **for_now(options))
        return [("ADDJOB", queue, body, _COPY_TIME * 1000, *words, "UNIQUE", f"{self._job.id}:{name}", "FOR", _KEY_TIME)
                for name, body in bodies.items()]

    def _add(self, commands: List[Command]) -> List[str]:
        """Return the id of each job, or "" if it has none yet."""
        replies: List[Any]
        try:
            replies = self._client._add_jobs(commands, followup=True, limit=_COPY_TIME + ANSWER_TIME, repeat=True)
        except NODE_FAILURES as e:
            replies = [e] * len(commands)
        for reply in replies:
            if isinstance(reply, Exception):
                self._note(reply)
        return [reply.decode() if isinstance(reply, bytes) else "" for reply in replies]
