"""Adds the tasks of a batch, a few hundred at a time. See docs/reference/tasks.md."""

import itertools
from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from .._connections.node import ANSWER_TIME, Command
from ..client import Client
from ..errors import NODE_FAILURES
from ..task_format import with_counts
from .batch_keys import KeyBudget
from .batch_state import KEEP_TIME, PART_MAX, Part, State
from .options import Options, for_now

_FINAL_KEY_TIME = 3600  # seconds in which the final task is not added twice
_COPY_TIME = 5  # seconds for which the broker tries to get a job's copies
_USUAL_TRIES = 10  # so that a task that always fails ends


def _rest_of(part: Part, added: set[int]) -> Iterator[Part]:
    """Yield the parts that remain without the tasks that have these numbers."""
    for is_added, run in itertools.groupby(enumerate(part.bodies, part.first), lambda task: task[0] in added):
        if not is_added:
            tasks = list(run)
            yield replace(part, first=tasks[0][0], bodies=[body for _, body in tasks])


class Adder:
    """Adds the tasks of one batch. A pass ends when each queue has all its tasks, or has refused one."""

    def __init__(self, client: Client, keys: KeyBudget, batch: str, state: State) -> None:
        self.unkept: set[str] = set()  # with clean_up, the tasks that have KEEP only so that they can be counted
        self.errors: list[Exception] = []  # of this pass; one for each queue
        self._client = client
        self._keys = keys
        self._batch = batch
        self._state = state
        self._skipped: set[str] = set()  # the queues that have refused a task in this pass
        self._doubtful: set[str] = set()  # those that have refused their latest task, and get only one

    def begin_pass(self) -> None:
        """Try all queues again."""
        self._skipped.clear()
        self.errors.clear()

    def has_step(self) -> bool:
        """Return whether this pass has more tasks to add."""
        return any(part.bodies and part.queue not in self._skipped for part in self._state.parts)

    def add_step(self) -> bool:
        """Add the next tasks, move them to waiting, and return whether there were any."""
        step = self._next_step()
        commands: list[Command] = []
        tasks: list[tuple[str, int, bool]] = []
        for part in step:
            options, is_kept = self._options_of(part)
            bodies = dict(enumerate(part.bodies, part.first))
            commands += self._commands(part.queue, options, bodies, self._keys.reservation())
            tasks += [(part.queue, number, is_kept) for number in bodies]
        added: set[int] = set()
        for (queue, number, is_kept), reply in zip(tasks, self._add(commands)):
            if not isinstance(reply, Exception):
                added.add(number)
                self._state.waiting.append(reply.decode())
                if self._state.clean_up and not is_kept:
                    self.unkept.add(reply.decode())
            elif queue not in self._skipped:
                self._skipped.add(queue)
                self.errors.append(reply)
        self._doubtful = self._doubtful - {part.queue for part in step} | self._skipped
        self._state.parts = [rest for part in self._state.parts for rest in _rest_of(part, added)]
        return bool(added)

    def add_final_task(self) -> bool:
        """Return whether the final task exists now."""
        state = self._state
        if state.then is None:
            return True
        body = with_counts(state.then.bodies[0], state.counts(), state.failed)
        [reply] = self._add(self._commands(state.then.queue, state.then.job_options(), {"then": body}, _FINAL_KEY_TIME))
        if isinstance(reply, Exception):
            self.errors.append(reply)
        return not isinstance(reply, Exception)

    def _next_step(self) -> list[Part]:
        step: list[Part] = []
        closed = set(self._skipped)
        room = PART_MAX
        for part in self._state.parts:
            if not room:
                break
            if part.queue in closed:
                continue
            is_doubtful = part.queue in self._doubtful
            if is_doubtful:
                closed.add(part.queue)
            step.append(replace(part, bodies=part.bodies[:1 if is_doubtful else room]))
            room -= len(step[-1].bodies)
        return step

    def _options_of(self, part: Part) -> tuple[Options, bool]:
        """Return the options of a part's jobs, and whether the application may have asked to keep them."""
        options = part.job_options()
        settings = {} if {"keep", "maxtries"} <= options.keys() else self._client.settings(part.queue)
        keep = options.get("keep", settings.get("keep", 0))
        options["keep"] = max(keep, KEEP_TIME)
        if "maxtries" not in options and not settings.get("maxtries"):
            options["maxtries"] = _USUAL_TRIES
        return options, keep > 0 or not self._client._settings.knows(part.queue)

    def _commands(self, queue: str, options: Options, bodies: dict[Any, str], key_time: int | None) -> list[Command]:
        """Return the ADDJOBs for bodies, which are given by the ends of their keys."""
        words = self._client._job_options(queue, **for_now(options))
        reservation: Command = ["FOR", key_time] if key_time else []
        return [("ADDJOB", queue, body, _COPY_TIME * 1000, *words, "UNIQUE", f"{self._batch}:{name}", *reservation)
                for name, body in bodies.items()]

    def _add(self, commands: list[Command]) -> list[Any]:
        """Return the id of each job as bytes, or its error."""
        try:
            return self._client._add_jobs(commands, followup=True, limit=_COPY_TIME + ANSWER_TIME, repeat=True)
        except NODE_FAILURES as e:
            return [e] * len(commands)
