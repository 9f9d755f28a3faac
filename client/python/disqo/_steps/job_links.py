"""The surroundings of a task that has a job. They do not refer to it, or its body would wait for the collector."""


from .._tasks.batch_count import Count
from .._tasks.batch_making import add_batch, batch_options
from .._tasks.batch_rounds import is_ordered
from .._tasks.registry import Registry
from .._worker.handlers import Cancellation
from .._worker.job_log import log, printable, task_prefix
from .._worker.leases import repeats
from .._worker.shift import Shift
from ..client import Client
from ..errors import DisqoError, WaitTimeout, code, temporary
from ..job import Job
from ..results import Outcome
from .link import BatchOrder, Link, Saved

_RESULT_TIME = 1.0  # seconds to get the result of a batch that has ended


class JobLink(Link):
    """What a worker and disqo.testing have in common."""

    can_sleep = True

    def __init__(self, job: Job, registry: Registry) -> None:
        assert isinstance(job.cancelled, Cancellation)
        super().__init__(job.id)
        self._queue = job.queue
        self._cancellation = job.cancelled
        self._registry = registry

    def check_context(self) -> None:
        pass

    def is_cancelled(self) -> bool:
        return self._cancellation.since is not None

    def is_interrupted(self, awaited: bool) -> bool:
        return self._cancellation.seen or (awaited and self._cancellation.interrupts)

    def add_batch(self, order: BatchOrder) -> tuple[str, bool]:
        queue = self._queue if order.queue is None else order.queue
        yields = self._yields(order, queue)
        options = {**batch_options(), **order.options}
        return add_batch(self._registry, order.calls, None, queue, options, order.priority, order.clean_up), yields

    def _yields(self, order: BatchOrder, queue: str) -> bool:
        return True


class WorkerLink(JobLink):
    """A delivery of a worker."""

    def __init__(self, job: Job, registry: Registry, client: Client, shift: Shift) -> None:
        super().__init__(job, registry)
        self._delivery = job.delivery
        self._client = client
        self._shift = shift
        self._has_warned = False  # of the broker's memory

    def comes_again(self) -> bool:
        return repeats(self.job)

    def is_stopping(self) -> bool:
        return self._shift.stopping is not None

    def save(self, body: bytes) -> Saved:
        """It is not repeated at another node, because the first copy could arrive late, and undo later saves."""
        try:
            [reply] = self._client._pipeline([("WORKING", self._delivery, "BODY", body)], repeat=False)
        except DisqoError as e:
            reply = e
        if not isinstance(reply, Exception):
            return Saved.YES if reply else Saved.LOST
        if code(reply) == "NOJOB":
            return Saved.LOST
        if "exceeds max-job-size" in str(reply):
            return Saved.TOO_LARGE
        if code(reply) == "OOM":
            if not self._has_warned:
                self._has_warned = True
                self._warn("goes on without saving its steps, so a crash would repeat them", reply)
            return Saved.NO_MEMORY
        self._warn("has got no confirmation that its steps are saved", reply)
        return Saved.UNCONFIRMED

    def _warn(self, text: str, error: Exception) -> None:
        log.warning("%sjob %s %s: %s", task_prefix(self._delivery), self.job, text, printable(error))

    def _yields(self, order: BatchOrder, queue: str) -> bool:
        """In an ORDERED queue, the task keeps its place unless its own batch would wait behind it."""
        if not is_ordered(self._client, self._queue):
            return True
        group = (self._client._show_copy(self.job) or {}).get("group", b"").decode(errors="surrogateescape")
        places = {(queue, ""), *((call._queue, call._options.get("group", "")) for call in order.calls)}
        return (self._queue, group) in places

    def batch_outcome(self, batch: str) -> Outcome | None:
        count = Count(self._client)
        try:
            count.run([batch])
            return self._client.wait(batch, _RESULT_TIME) if count.statuses else None
        except DisqoError as e:
            if isinstance(e, WaitTimeout) or temporary(e):
                return None
            raise
