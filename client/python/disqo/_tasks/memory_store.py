"""Imitates a broker in memory, with a clock that jumps to the next task."""

import asyncio
import contextvars
import heapq
import itertools
import math
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Any, cast

from .._connections.keys import key_options
from .._steps.job_links import JobLink
from .._steps.journal import Ending, Journal
from .._steps.link import Saved
from .._steps.step import running_loop
from .._worker.handlers import is_unfinished
from .._worker.progress import encode
from .._worker.reasons import describe
from ..errors import DisqoError, InvalidValue, UnreadableTask
from ..job import Job
from ..results import Outcome, result_option
from ..task_format import COUNTS, Counts, FailedTask, read_body, to_json, with_counts
from ..verdicts import Postpone, Suspended
from .batch_state import BATCH_TASK, FAILED_MAX, Part, read_state
from .declarations import Declarations, Schedule
from .django_connections import loaded_asgiref
from .options import Options, for_now
from .registry import Registry
from .store import TaskState

_RUNS_MAX = 25_000  # in one call. The largest batch fits twice.
_GONE = Outcome("gone")


@dataclass(eq=False)
class Entry:
    """A job in memory."""

    id: str
    queue: str
    body: bytes
    options: Options  # with the delay in whole seconds, and without "at"
    created: float
    reserved_until: float  # for its key, even if it has ended
    due: float = 0.0
    is_postponed: bool = False
    outcome: Outcome | None = None
    delivery: Job | None = None  # while it runs
    progress: str | None = None
    batch: "_Batch | None" = None  # of which it is a task

    def is_unfinished(self) -> bool:
        return self.outcome is None or self.outcome.status == "dead"


@dataclass
class _Batch:
    entry: Entry
    then: Part | None
    tasks: list[Entry] = field(default_factory=list)
    statuses: dict[str, str] = field(default_factory=dict)  # of the tasks that have ended, by their ids
    waiter: Entry | None = None  # the task whose step it is

    def counts(self) -> Counts:
        statuses = list(self.statuses.values())
        return Counts(len(self.tasks), statuses.count("done"), statuses.count("dead"), statuses.count("gone"))


class _Delivery(Job):
    entry: Entry

    def progress(self, text: str | bytes) -> None:
        self.entry.progress = encode(text).decode()

    def is_last_try(self) -> bool:
        return True  # nothing is retried here


class _MemoryLink(JobLink):
    def __init__(self, job: _Delivery, store: "MemoryStore") -> None:
        super().__init__(job, store._registry)
        self.tolerated_loop = running_loop()
        self._entry = job.entry
        self._store = store

    def now(self) -> float:
        return time.time() + self._store._now

    def save(self, body: bytes) -> Saved:
        self._entry.body = body
        return Saved.LOST if self._entry.outcome else Saved.YES

    def batch_outcome(self, batch: str) -> Outcome | None:
        return self._store.entries[batch].outcome


def _complete(value: Any, _: object) -> Any:
    """Run a coroutine in a new event loop. That needs its own thread if the test itself is a coroutine."""
    async def wait() -> Any:
        return await value

    if not is_unfinished(value):
        return value
    asgiref = loaded_asgiref()
    if asgiref and not running_loop():  # so that queries run in the test's thread, which has its transaction
        return asgiref.async_to_sync(wait)()
    context = contextvars.copy_context()
    with ThreadPoolExecutor(1) as thread:
        return thread.submit(lambda: context.run(asyncio.run, wait())).result()


class MemoryStore:
    """A Store that runs its tasks when it is told to. Any thread may add tasks, but only one runs them."""

    is_captured = True

    def __init__(self, registry: Registry) -> None:
        self.entries: dict[str, Entry] = {}
        self._registry = registry
        self._lock = threading.RLock()
        self._now = 0.0
        self._order = itertools.count()
        self._due: list[tuple[float, int, Entry]] = []  # a heap
        self._keys: dict[tuple[str, str], Entry] = {}
        self._batches: dict[str, _Batch] = {}
        self._schedules: set[str] = set()
        self._rows: dict[str, Callable[[], bool]] = {}  # whether the rows of these jobs have been rolled back

    def add(self, queue: str, body: bytes, options: Options) -> str:
        key = options.get("unique") or None
        replace = options.get("replace", False)
        key_options(key, options.get("unique_for"), replace, options.get("max_delay"))  # refuses what a client does
        with self._lock:
            if key:
                self.drop_rolled_back()
            old = self._keys.get((queue, key or ""))
            is_taken = old is not None and (old.is_unfinished() or self._now < old.reserved_until)
            if old and is_taken and not replace:
                return old.id
            entry = self._new(queue, body, options)
            due = self._now + for_now(options).get("delay", 0)
            if old and old.is_unfinished() and not old.delivery:
                entry.created = self._now if old.outcome else old.created
                self._end(old, _GONE)
            if "max_delay" in options:
                due = min(due, entry.created + options["max_delay"])
            if key:
                self._keys[queue, key] = entry
            if read_body(body).task == BATCH_TASK:
                self._start_batch(entry, due)
            else:
                self._queue(entry, due)
            return entry.id

    def note_outbox(self, queue: str, body: bytes, options: Options, watch: Callable[[], Callable[[], bool]]) -> None:
        with self._lock:
            known = len(self.entries)
            job = self.add(queue, body, options)
            if len(self.entries) > known:
                self._rows[job] = watch()

    def drop_rolled_back(self) -> None:
        """Cancel the tasks whose rows have left the outbox with a rollback."""
        with self._lock:
            for job in [job for job, is_rolled_back in self._rows.items() if is_rolled_back()]:
                self.cancel(job)
                del self._rows[job]

    def _new(self, queue: str, body: bytes, options: Options) -> Entry:
        options = for_now(options)
        entry = Entry(f"test-{len(self.entries) + 1}", queue, body,
                      {**options, "delay": math.ceil(options.get("delay", 0))}, self._now,
                      self._now + options.get("unique_for", 0))
        self.entries[entry.id] = entry
        return entry

    def _queue(self, entry: Entry, due: float) -> None:
        entry.due = due
        if read_body(entry.body).task not in self._registry.foreign:
            with self._lock:
                heapq.heappush(self._due, (due, next(self._order), entry))

    def _start_batch(self, entry: Entry, due: float) -> None:
        state = read_state(read_body(entry.body).args)
        batch = self._batches[entry.id] = _Batch(entry, state.then)
        entry.due = due
        for part in state.parts:
            options = for_now(part.job_options())
            start = max(due, self._now + options["delay"]) if "at" in part.job_options() else (
                due + options.get("delay", 0))
            for body in part.bodies:
                task = self._new(part.queue, body.encode(), options)
                task.batch = batch
                batch.tasks.append(task)
                self._queue(task, start)
        if not batch.tasks:
            self._queue(entry, due)

    def _end(self, entry: Entry, outcome: Outcome) -> None:
        with self._lock:
            entry.outcome = outcome
            batch = entry.batch
            if batch and entry.id not in batch.statuses:
                batch.statuses[entry.id] = outcome.status
                if len(batch.statuses) == len(batch.tasks):
                    self._queue(batch.entry, self._now)
            waiter = self._batches[entry.id].waiter if entry.id in self._batches else None
            if waiter:
                self._queue(waiter, self._now)

    def run_for(self, seconds: float) -> None:
        """Run the tasks that are due within so many seconds, and let that time pass."""
        end = self._now + seconds
        self.run(end=end)
        self._now = max(self._now, end)

    def run(self, until: Entry | None = None, end: float = math.inf) -> None:
        """Run the tasks that are due by end, or until one has ended. The error of that one is only in its outcome."""
        for _ in range(_RUNS_MAX):
            entry = None if until and until.outcome else self._next(end)
            if entry is None:
                return
            try:
                self._run(entry)
            except Exception:
                if entry is not until:
                    raise
        raise DisqoError(f"tasks have run {_RUNS_MAX:,} times: one may enqueue or postpone itself without end")

    def _next(self, end: float) -> Entry | None:
        with self._lock:
            while self._due and self._due[0][0] <= end:
                due, _, entry = heapq.heappop(self._due)
                if entry.id in self._rows and self._rows.pop(entry.id)():
                    self.cancel(entry.id)
                if entry.outcome is None:
                    self._now = max(self._now, due)
                    return entry
        return None

    def _run(self, entry: Entry) -> None:
        if entry.id in self._batches:
            self._finish_batch(self._batches[entry.id])
            return
        job = entry.delivery = _Delivery(entry.id, entry.queue, entry.body, tries=0, token=0)
        job.entry = entry
        journal = job._journal = Journal(entry.body, _MemoryLink(job, self))
        try:
            try:
                self._registry.run(job, read_body(entry.body), _complete)
            finally:
                entry.body = journal.unsaved_body(None) or entry.body
        except Suspended:
            if journal.ending is None:
                raise
            self._suspend(entry, journal.ending)
        except Postpone as e:
            entry.is_postponed = True
            self._queue(entry, self._now + max(0, e.seconds))
        except Exception as e:
            is_cancelled = entry.outcome is not None
            self._end(entry, entry.outcome or Outcome("dead", reason=describe(e)))
            if not is_cancelled and not isinstance(e, UnreadableTask):
                self._registry.call_on_dead(job, read_body(entry.body), e, lambda hook: _complete(hook(), job))
            raise
        else:
            option: list[Any] = result_option(entry.id, job._result)
            self._end(entry, entry.outcome or Outcome("done", option[1] if option else None))
        finally:
            entry.delivery = None

    def _suspend(self, entry: Entry, ending: Ending) -> None:
        """A task that waits for a batch is woken by its end, so that a long wait takes no runs."""
        with self._lock:
            entry.is_postponed = False
            batch = self._batches.get(ending.batch or "")
            if self._is_replaced(entry):
                self._end(entry, entry.outcome or _GONE)
            elif batch and batch.entry.outcome is None:
                batch.waiter = entry
                entry.due = math.inf
            else:
                self._queue(entry, self._now + ending.seconds)

    def _is_replaced(self, entry: Entry) -> bool:
        return self._keys.get((entry.queue, entry.options.get("unique", "")), entry) is not entry

    def retry(self, job: str) -> bool:
        """Queue a dead task again, and return whether it was dead."""
        with self._lock:
            entry = self.entries.get(job)
            if not entry or not entry.outcome or entry.outcome.status != "dead":
                return False
            entry.outcome = None
            self._queue(entry, self._now)
            return True

    def _finish_batch(self, batch: _Batch) -> None:
        if batch.then:
            failed = [job for job, status in batch.statuses.items() if status == "dead"]
            body = with_counts(batch.then.bodies[0], batch.counts(), failed[:FAILED_MAX])
            self.add(batch.then.queue, body.encode(), batch.then.job_options())
        self._end(batch.entry, Outcome("done", to_json(COUNTS.encode(batch.counts()))))

    def find(self, queue: str, key: str) -> str | None:
        if not key:
            raise InvalidValue(f"a key is a text of at least one byte, not {key!r}")
        self.drop_rolled_back()
        entry = self._keys.get((queue, key))
        return entry.id if entry and entry.is_unfinished() else None

    def cancel(self, job: str) -> bool:
        entry = self.entries.get(job)
        if not entry or not entry.is_unfinished():
            return False
        entry.reserved_until = 0
        if entry.delivery:
            entry.delivery.cancelled.set()
        self._end(entry, _GONE)
        return True

    def cancel_key(self, queue: str, key: str) -> bool:
        return self.cancel(self.find(queue, key) or "")

    def wait(self, job: str, timeout: float | None) -> Outcome:
        entry = self.entries.get(job)
        if entry is None:
            return _GONE
        self.run(until=entry)
        if entry.outcome is None:
            raise DisqoError(f"job {job} cannot end, because it waits for a task that another program runs, "
                             "or for the task that waits for it")
        return entry.outcome

    def progress(self, job: str) -> str | None:
        return self.entries[job].progress if job in self.entries else None

    async def wait_async(self, job: str) -> Outcome:
        asgiref = loaded_asgiref()  # Django refuses queries in the thread of an event loop
        outcome: Outcome = await asgiref.sync_to_async(self.wait)(job, None) if asgiref else self.wait(job, None)
        return outcome

    def state(self, job: str) -> TaskState:
        entry = self.entries.get(job)
        if entry is None:
            return "gone"
        if entry.outcome:
            return cast(TaskState, entry.outcome.status)
        if entry.delivery or (job in self._batches and self._batches[job].statuses):
            return "running"
        if entry.due <= self._now:
            return "queued"
        return "retrying" if entry.is_postponed else "delayed"

    def keep_of(self, queue: str, use: str = "wait") -> int:
        return self._registry.declarations.keep_of(queue)

    def schedule(self, name: str, schedule: Schedule) -> None:
        self._schedules.add(name)

    def apply(self, declarations: Declarations, app: str) -> list[str]:
        self._schedules.update(declarations.schedules)
        return []

    def unschedule(self, name: str) -> bool:
        existed = name in self._schedules
        self._schedules.discard(name)
        return existed

    def batch_counts(self, job: str) -> Counts | None:
        batch = self._batches.get(job)
        return batch.counts() if batch and batch.entry.outcome is None else None

    def cancel_batch(self, job: str) -> bool:
        if job not in self._batches or not self.cancel(job):
            return False
        for task in self._batches[job].tasks:
            if task.outcome is None:
                self.cancel(task.id)
        return True

    def failed_tasks(self, jobs: Sequence[str]) -> list[FailedTask]:
        return [_failed_task(self.entries[job]) for job in jobs]


def _failed_task(entry: Entry) -> FailedTask:
    if not entry.batch or not entry.outcome or entry.outcome.status != "dead":
        return FailedTask(entry.id)
    body = read_body(entry.body)
    return FailedTask(entry.id, entry.batch.tasks.index(entry), body.task, body.args, entry.outcome.reason)
