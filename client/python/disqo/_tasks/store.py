"""Where an app's tasks go: to a broker, or in a unit test to disqo.testing."""

from typing import Optional, Protocol

from .._connections.keys import cancel
from ..client import Client
from ..errors import InvalidValue, own_errors
from ..results import Outcome
from ..task_format import Counts, read_body
from .batch_state import BATCH_TASK, State, read_state
from .batch_steps import count_ended
from .options import Options, for_now

_COPY_TIME_MS = 5000  # for which the broker tries to get the copies of a scheduled job
_CANCEL_MAX = 500  # ids in one command


class Store(Protocol):
    """The methods without a description are those of Client."""

    def add(self, queue: str, body: bytes, options: Options) -> str:
        ...

    def find(self, queue: str, key: str) -> Optional[str]:
        ...

    def cancel(self, job: str) -> bool:
        ...

    def cancel_key(self, queue: str, key: str) -> bool:
        ...

    def wait(self, job: str, timeout: Optional[float]) -> Outcome:
        ...

    def progress(self, job: str) -> Optional[str]:
        ...

    def keeps(self, queue: str) -> bool:
        """Whether a queue's settings keep its finished jobs."""

    def schedule(self, name: str, when: str, queue: str, body: bytes, options: Options) -> None:
        """Create or replace a schedule."""

    def unschedule(self, name: str) -> bool:
        """Delete a schedule, and return whether it existed."""

    def batch_counts(self, job: str) -> Optional[Counts]:
        """Return the current counts of a batch, or None if it has finished or is gone."""

    def cancel_batch(self, job: str) -> bool:
        """Cancel a batch and its unfinished tasks, and return whether the batch was unfinished."""


class BrokerStore:
    """The Store of a real broker."""

    def __init__(self, client: Client) -> None:
        self._client = client

    def add(self, queue: str, body: bytes, options: Options) -> str:
        return self._client.add_many(queue, [body], **for_now(options))[0]

    def find(self, queue: str, key: str) -> Optional[str]:
        return self._client.find(queue, key)

    def cancel(self, job: str) -> bool:
        return self._client.cancel(job)

    def cancel_key(self, queue: str, key: str) -> bool:
        return self._client.cancel_key(queue, key)

    def wait(self, job: str, timeout: Optional[float]) -> Outcome:
        return self._client.wait(job, timeout)

    def progress(self, job: str) -> Optional[str]:
        return self._client.progress(job)

    def keeps(self, queue: str) -> bool:
        return bool(self._client.settings(queue).get("keep"))

    def schedule(self, name: str, when: str, queue: str, body: bytes, options: Options) -> None:
        if options.get("delay"):
            self._client.settings(queue)  # a schedule keeps its TTL, so that must not come from old settings
        words = self._client._job_options(queue, **options)
        self._client.execute("SCHEDULE", name, when, queue, body, _COPY_TIME_MS, *words)

    def unschedule(self, name: str) -> bool:
        return bool(self._client.execute("UNSCHEDULE", name))

    def batch_counts(self, job: str) -> Optional[Counts]:
        state = self._state(job)
        if state is None:
            return None
        count_ended(self._client, state)
        return state.counts()

    @own_errors()
    def cancel_batch(self, job: str) -> bool:
        state = self._state(job)
        if state is None or not self._client.cancel(job):  # first, or it would count its tasks as unknown and finish
            return False
        for start in range(0, len(state.waiting), _CANCEL_MAX):
            cancel(self._client._nodes, state.waiting[start:start + _CANCEL_MAX])
        return True

    @own_errors()
    def _state(self, job: str) -> Optional[State]:
        shown = self._client._show_at_owner(job)
        if not shown or shown["state"] in (b"acked", b"finished"):
            return None
        body = read_body(shown["body"])
        if body.task != BATCH_TASK:
            raise InvalidValue(f"job {job} is not a batch, but the task {body.task}")
        return read_state(body.args)
