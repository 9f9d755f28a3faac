"""Where an app's tasks go: to a broker, or in a unit test to disqo.testing."""

import time
from collections.abc import Callable, Sequence
from typing import Any, Literal, Protocol

import redis

from .._connections.keys import cancel
from .._connections.replies import fields
from .._steps.state import end_of_sleep, entries_in
from ..client import Client
from ..errors import InvalidValue, Unanswered, UnreadableTask, code, own_errors, temporary
from ..results import Outcome
from ..task_format import Body, Counts, FailedTask, read_body
from .batch_count import Count, show_each
from .batch_state import BATCH_TASK, State, read_state
from .declarations import Declarations, Schedule, send_schedule
from .offload import in_turns
from .options import Options, for_now

TaskState = Literal["queued", "delayed", "running", "retrying", "done", "dead", "gone"]

_CANCEL_MAX = 500  # ids in one command
_WAKE_TIME = 2  # seconds by which a task may outsleep its time, because a DELAY is rounded up
_STATES: dict[bytes, TaskState] = {
    b"wait-repl": "queued", b"queued": "queued", b"delayed": "delayed", b"active": "running", b"dead": "dead"}
_OUTCOMES: dict[bytes, TaskState] = {b"done": "done", b"failed": "dead"}


def repaired_id(id: str) -> str:
    """Return an id as it was before a query string made a space of each +. The broker would call such a job gone."""
    return id.replace(" ", "+") if isinstance(id, str) else id


class Store(Protocol):
    """The methods without a description are those of Client."""

    is_captured: bool
    """Whether this is the store of a unit test."""

    def add(self, queue: str, body: bytes, options: Options) -> str:
        ...

    def find(self, queue: str, key: str) -> str | None:
        ...

    def cancel(self, job: str) -> bool:
        ...

    def cancel_key(self, queue: str, key: str) -> bool:
        ...

    def wait(self, job: str, timeout: float | None) -> Outcome:
        ...

    def progress(self, job: str) -> str | None:
        ...

    async def wait_async(self, job: str) -> Outcome:
        """Wait without a timeout, and without blocking the event loop."""

    def state(self, job: str) -> TaskState:
        """Return the state of a task or a batch."""

    def keep_of(self, queue: str, use: Literal["wait", "add", "outbox"] = "wait") -> int:
        """Return a queue's KEEP, or 0. For an add, it may be a minute old. An outbox does not depend on the broker."""

    def note_outbox(self, queue: str, body: bytes, options: Options, watch: Callable[[], Callable[[], bool]]) -> None:
        """Learn of a row in the outbox. watch returns a function that says whether the row was rolled back."""

    def schedule(self, name: str, schedule: Schedule) -> None:
        """Create or replace a schedule."""

    def apply(self, declarations: Declarations, app: str) -> list[str]:
        """Apply the declarations of an app, and return the names of the schedules that were removed."""

    def unschedule(self, name: str) -> bool:
        """Delete a schedule, and return whether it existed."""

    def batch_counts(self, job: str) -> Counts | None:
        """Return the current counts of a batch, or None if it has finished or is gone."""

    def cancel_batch(self, job: str) -> bool:
        """Cancel a batch and its unfinished tasks, and return whether the batch was unfinished."""

    def failed_tasks(self, jobs: Sequence[str]) -> list[FailedTask]:
        """Return what is known about the dead tasks of a batch."""


class BrokerStore:
    """The Store of a real broker."""

    is_captured = False

    def __init__(self, client: Client) -> None:
        self._client = client

    def add(self, queue: str, body: bytes, options: Options) -> str:
        return self._client.add_many(queue, [body], **for_now(options))[0]

    def find(self, queue: str, key: str) -> str | None:
        return self._client.find(queue, key)

    def cancel(self, job: str) -> bool:
        return self._client.cancel(job)

    def cancel_key(self, queue: str, key: str) -> bool:
        return self._client.cancel_key(queue, key)

    def wait(self, job: str, timeout: float | None) -> Outcome:
        return self._client.wait(job, timeout)

    def progress(self, job: str) -> str | None:
        return self._client.progress(job)

    async def wait_async(self, job: str) -> Outcome:
        return await in_turns(lambda seconds: self._client.wait(job, seconds))

    @own_errors()
    def state(self, job: str) -> TaskState:
        try:
            shown = self._client._show_at_owner(job)
        except redis.ResponseError as e:
            if code(e) == "BADID":
                raise InvalidValue(f"{job[:80]!r} is not the id of a job; in a URL, percent-encode the id") from e
            if temporary(e):
                raise Unanswered(f"the state of job {job} is not known now: {e}") from e
            raise
        if shown.get("state") not in _STATES:
            return _OUTCOMES.get(shown.get("outcome", b""), "gone")
        state = _STATES[shown["state"]]
        if state in ("queued", "delayed") and _is_batch_under_way(shown):
            return "running"
        is_retrying = state == "delayed" and shown.get("backing-off") and not self._is_asleep(shown)
        return "retrying" if is_retrying else state

    def _is_asleep(self, shown: dict[str, Any]) -> bool:
        """Whether a task that was given back with a delay sleeps, or waits for the batch of a step."""
        failed_at = shown.get("failed-at", 0) / 1000
        until = end_of_sleep(shown["body"])
        if failed_at < until and time.time() < until + _WAKE_TIME:
            return True
        awaited = [entry for entry in entries_in(shown["body"], "batch") if "value" not in entry]
        return any(failed_at < entry["since"] or self._client._show_at_owner(entry["batch"]).get("state") != b"dead"
                   for entry in awaited)

    def keep_of(self, queue: str, use: Literal["wait", "add", "outbox"] = "wait") -> int:
        settings = self._client._settings
        read = {"wait": settings.of, "add": settings.for_add, "outbox": settings.without_broker}[use]
        return int(read(queue).get("keep", 0))

    def note_outbox(self, queue: str, body: bytes, options: Options, watch: Callable[[], Callable[[], bool]]) -> None:
        """The relay takes it from there."""

    def schedule(self, name: str, schedule: Schedule) -> None:
        send_schedule(self._client, name, schedule)

    def apply(self, declarations: Declarations, app: str) -> list[str]:
        return declarations.apply(self._client, app)

    def unschedule(self, name: str) -> bool:
        return bool(self._client.execute("UNSCHEDULE", name))

    def batch_counts(self, job: str) -> Counts | None:
        state = self._batch_state(job)
        if state is None:
            return None
        count = Count(self._client)
        count.run(state.waiting)
        if "gone" in count.statuses.values() and self._batch_state(job) is None:  # it deletes its tasks at its end
            return None
        state.count(count.statuses)
        return state.counts()

    @own_errors()
    def cancel_batch(self, job: str) -> bool:
        earlier = self._batch_state(job, even_deleted=True)
        if earlier is None:
            return False
        is_cancelled = self._client.cancel(job)  # first, or it would count its tasks as unknown and finish
        last = self._batch_state(job, even_deleted=True)  # its worker may have added more tasks meanwhile
        if not is_cancelled and last is None:
            return False
        tasks = list(dict.fromkeys(earlier.waiting + (last.waiting if last else [])))
        for start in range(0, len(tasks), _CANCEL_MAX):
            cancel(self._client._nodes, tasks[start:start + _CANCEL_MAX])
        return is_cancelled

    @own_errors()
    def _batch_state(self, job: str, even_deleted: bool = False) -> State | None:
        """Return the state of a batch that has not ended."""
        shown = self._client._show_at_owner(job)
        is_wanted = even_deleted and shown.get("outcome") == b"deleted" and _batch_in(shown)
        if not shown or (shown["state"] in (b"acked", b"finished") and not is_wanted):
            return None
        body = read_body(shown["body"])
        if body.task != BATCH_TASK:
            raise InvalidValue(f"job {job} is not a batch, but the task {body.task}")
        return read_state(body.args)

    def failed_tasks(self, jobs: Sequence[str]) -> list[FailedTask]:
        return [_failed_task(job, reply) for job, reply in zip(jobs, show_each(self._client, jobs, "CLUSTER"))]


def _failed_task(job: str, reply: Any) -> FailedTask:
    if isinstance(reply, Exception):
        raise reply
    shown = fields(reply or [])
    try:
        body = read_body(shown.get("body") or b"")
    except UnreadableTask:
        return FailedTask(job)
    number = shown.get("unique", b"").rpartition(b":")[2]
    reason = (shown.get("reason") or b"").decode(errors="replace")
    return FailedTask(job, int(number) if number.isdigit() else None, body.task, body.args, reason)


def _batch_in(shown: dict[str, Any]) -> Body | None:
    """Return the body of a job if it is a batch."""
    try:
        body = read_body(shown["body"])
    except UnreadableTask:
        return None
    return body if body.task == BATCH_TASK else None


def _is_batch_under_way(shown: dict[str, Any]) -> bool:
    """Its worker postpones a batch before it first saves the state."""
    body = _batch_in(shown)
    return body is not None and bool(body.args.get("changed") or (shown.get("backing-off") and not shown["tries"]))
