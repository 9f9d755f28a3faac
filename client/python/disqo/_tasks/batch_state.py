"""The state of a batch, which is the arguments of its job. See docs/reference/tasks.md."""

import math
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any

from ..errors import UnreadableTask
from ..task_format import Counts, write_body
from .codec import Mismatch
from .options import KEY_OPTIONS, Options
from .values import codec_for

BATCH_TASK = "disqo.batch"
TASKS_MAX = 10_000
PART_MAX = 500  # bodies
KEEP_TIME = 86400  # seconds for which the broker keeps a finished batch, and at least each of its tasks
USUAL_PRIORITY = 1024
FAILED_MAX = 1000  # ids

_OPTIONAL = ("failed", "error", "clean_up")
_JOB_OPTIONS = ("delay", "at", "retry", "ttl", "keep", "priority", "maxtries", "backoff", "group")


@dataclass
class Part:
    """Consecutive tasks with the same queue and options. first is the number of the first one in its batch."""

    queue: str
    options: dict[str, Any] | None = None
    first: int = 0
    bodies: list[str] = field(default_factory=list)

    def job_options(self) -> Options:
        """Return the options that this version knows."""
        return {name: value for name, value in (self.options or {}).items() if name in _JOB_OPTIONS}


@dataclass
class State:
    """The fields are in the order of the body."""

    total: int
    done: int = 0
    dead: int = 0
    unknown: int = 0
    changed: int = 0
    then: Part | None = None
    parts: list[Part] = field(default_factory=list)
    waiting: list[str] = field(default_factory=list)
    failed: list[str] = field(default_factory=list)
    error: str = ""
    clean_up: bool = False

    def counts(self) -> Counts:
        """Return the counts so far."""
        return Counts(self.total, self.done, self.dead, self.unknown)

    def remaining(self) -> int:
        """Return how many tasks are not counted yet."""
        return len(self.waiting) + sum(len(part.bodies) for part in self.parts)

    def count(self, statuses: dict[str, str]) -> None:
        """Count the waiting tasks that have these replies of WAITJOB, by their ids."""
        ended = [job for job in self.waiting if job in statuses]
        dead = [job for job in ended if statuses[job] == "dead"]
        done = sum(statuses[job] == "done" for job in ended)
        self.done += done
        self.dead += len(dead)
        self.unknown += len(ended) - done - len(dead)
        self.failed = (self.failed + dead)[:FAILED_MAX]
        self.waiting = [job for job in self.waiting if job not in statuses]

    def priority_in(self, queue: str, own: int | None) -> int | None:
        """Return the priority of the batch's job, with which it cannot get behind its own tasks."""
        parts = [part for part in (*self.parts, self.then) if part and part.queue == queue]
        first = USUAL_PRIORITY if own is None else own
        priority: int = min([first, *(part.job_options().get("priority", first) for part in parts)])
        return own if priority == first else priority


_STATE = codec_for(State)


def parts_of(tasks: Iterable[tuple[str, Options, bytes]]) -> list[Part]:
    """Return the parts for tasks, each of which is a queue, options and a body."""
    parts: list[Part] = []
    for number, (queue, given, body) in enumerate(tasks):
        options = {name: math.ceil(value) if name == "at" else value
                   for name, value in given.items() if name not in KEY_OPTIONS and value != ""}
        fits = parts and len(parts[-1].bodies) < PART_MAX and (parts[-1].queue, parts[-1].options) == (queue, options)
        if not fits:
            parts.append(Part(queue, options, number))
        parts[-1].bodies.append(body.decode())
    return parts


def write_state(state: State, headers: dict[str, str]) -> bytes:
    """Return the body of a batch's job."""
    args = {name: value for name, value in _STATE.encode(state).items() if value or name not in _OPTIONAL}
    return write_body(BATCH_TASK, args, headers)


def read_state(args: dict[str, Any]) -> State:
    """Return the state in a batch's arguments, or raise UnreadableTask. Go writes an empty list as null."""
    try:
        state: State = _STATE.decode({name: value for name, value in args.items() if value is not None})
    except (Mismatch, RecursionError) as e:
        raise UnreadableTask(f"cannot read the arguments of {BATCH_TASK}: {e}") from None
    if state.then and len(state.then.bodies) != 1:
        raise UnreadableTask(f"cannot read the arguments of {BATCH_TASK}: then must have one body")
    return state
