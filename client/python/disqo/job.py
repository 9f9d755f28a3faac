"""A job as its handler sees it."""

import threading
from dataclasses import dataclass, field
from typing import Any

from ._connections.replies import fields
from ._steps.journal import Journal
from ._worker.failures import show
from ._worker.handlers import Cancellation
from ._worker.job_log import printable, task_prefix, with_task
from ._worker.leases import Leases, repeats
from ._worker.progress import encode
from .client import Client, Text
from .errors import DisqoError, InvalidType


@dataclass(eq=False)
class Job:
    """A job that a worker has got."""

    id: str
    queue: str
    body: bytes
    tries: int
    """Earlier deliveries that failed or ran out. The loss of a node is no such failure."""
    token: int
    """Grows with each delivery, so that a database can refuse what a late worker writes."""
    cancelled: threading.Event = field(default_factory=Cancellation)
    """Is set when the job was cancelled, another worker may have it, or its time_limit or the time to stop is over.

    A handler that has seen it set counts as interrupted, even if it returns: its job goes back to the queue.
    """
    kicks: int = 0
    """How often the job has come back from being dead."""
    _expired_leases: int = field(default=0, init=False, repr=False)
    _crashes: int = field(default=0, init=False, repr=False)
    _max_tries: int | None = field(default=None, init=False, repr=False)  # once the broker has been asked
    _task: str | None = field(default=None, init=False, repr=False)  # the name in its body
    _is_batch: bool = field(default=False, init=False, repr=False)
    _read_body: object = field(default=None, init=False, repr=False)  # a task's body, which is parsed only once
    _next_body: bytes | None = field(default=None, init=False, repr=False)
    _journal: Journal | None = field(default=None, init=False, repr=False)  # of a task's steps
    _result: object = field(default=None, init=False, repr=False)
    _client: Client | None = field(default=None, init=False, repr=False)
    _leases: Leases | None = field(default=None, init=False, repr=False)

    def progress(self, text: Text) -> None:
        """Say how far the job is, for Client.progress and the dashboard, which shows "42%" as a bar.

        It does not wait for the broker, which gets the latest text within about a second. A text is cut to 512 bytes.
        """
        encoded = encode(text)
        if self._leases:
            self._leases.set_progress(self.delivery, encoded)

    def group(self) -> str | None:
        """Return the key of the job's group, or None. It asks the broker, so call it while the handler runs."""
        shown = self._client._show_copy(self.id) if self._client else None
        return shown["group"].decode(errors="surrogateescape") if shown and "group" in shown else None

    def is_last_try(self) -> bool:
        """Return whether the job will not run again if it fails now, because of its maxtries or a retry of 0.

        The first call asks the broker, so make it while the handler runs. The error is a DisqoError if no node knows.
        """
        if self._client is None:
            return False
        return not repeats(self.id) or 0 < self._ask_max_tries(self._client) <= self.tries + 1

    def _ask_max_tries(self, client: Client) -> int:
        if self._max_tries is None:
            shown = client._show_copy(self.id)
            if shown is None:
                raise DisqoError(f"no node knows job {self.id}: it was cancelled, or has ended")
            self._max_tries = int(shown["max-tries"])
        return self._max_tries

    def set_result(self, result: object) -> None:
        """Set what Client.wait returns if the handler raises no error. What the handler returns is not sent.

        bytes and str are sent as they are, None is no result, and other values are sent as JSON. The work is
        done even if the result cannot be encoded, has more than 1 MiB, or the broker refuses it. So the worker
        then logs an error, and acknowledges the job without a result.
        """
        self._result = result

    def set_body(self, body: Text) -> None:
        """Set the body with which the job comes again after an error or Postpone, for example to save its progress."""
        if not isinstance(body, (str, bytes)):
            raise InvalidType(f"a body is str or bytes, not {type(body).__name__}")
        self._next_body = body.encode() if isinstance(body, str) else body

    def _body_for_nack(self) -> bytes | None:
        """Return the body with which the job comes again, with the steps of a task, or None to leave it as it is."""
        if self._journal is None:
            return self._next_body
        self._journal.close()
        return self._journal.unsaved_body(self._next_body)

    def _save_before_burial(self) -> None:
        """Try to save the steps of a task, so that it goes on there if it is retried."""
        if self._journal:
            self._journal.close()
            self._journal.save_before_burial()

    @property
    def delivery(self) -> str:
        """How commands name this delivery of the job: a late worker changes nothing."""
        return with_task(f"{self.id}:{self.token}", self._task)

    @property
    def _name(self) -> str:
        """The job's task, or else its queue."""
        return self._task or self.queue

    @property
    def _subject(self) -> str:
        """How a line of the log about the job begins."""
        return f"{task_prefix(self.delivery)}job {self.id} of {printable(self.queue)}"


def jobs_of(reply: Any) -> list[Job]:
    """Return the jobs in a reply of Client._getjob."""
    jobs = []
    for queue, id, body, *rest in reply or []:
        counters = fields(rest)
        job = Job(id.decode(), queue.decode(errors="surrogateescape"), body, counters["tries"], counters["token"],
                  kicks=counters["kicks"])
        job._expired_leases = max(0, job.tries - counters["nacks"])
        job._crashes = counters.get("crashes", 0)
        jobs.append(job)
    return jobs


def is_suspect(client: Client, job: Job) -> bool:
    """Whether a job must run alone: it has lost its worker twice, or once and the next time may be its last."""
    losses = job._expired_leases + job._crashes
    if losses != 1 or job._crashes:
        return losses > 0
    shown = show(client, job.delivery)
    return shown is None or 0 < int(shown["max-tries"]) <= job.tries + 1
