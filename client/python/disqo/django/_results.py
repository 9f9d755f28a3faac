"""Makes Django's TaskResult."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import Any

from django.conf import settings
from django.utils.timezone import get_default_timezone, make_naive

from ..errors import DisqoError, UnreadableTask
from ._framework import backends, framework
from ._records import Attempt, Extras, read_reason, read_result

_UNKNOWN_WORKER = "unknown"


@dataclass(frozen=True)
class Enqueued:
    """A task with its arguments, and the ID of its job."""

    id: str
    task: Any
    kwargs: dict[str, Any]
    extras: Extras

    def result(self, status: str, last: Attempt | None = None, finished: datetime | None = None,
               value: Any = None) -> Any:
        """Return a TaskResult. last is the attempt after the failures in the extras."""
        names = framework()
        by_number = {attempt.number: attempt for attempt in [*self.extras.failures, *([last] if last else [])]}
        attempts = list(by_number.values())
        starts = [_for_django(attempt.started) for attempt in attempts if attempt.started]
        result = names.TaskResult(
            task=self.task, id=self.id, status=names.TaskResultStatus[status], backend=self.task.backend,
            args=self.extras.args, kwargs=self.kwargs, enqueued_at=_for_django(self.extras.enqueued_at),
            started_at=starts[0] if starts else None, last_attempted_at=starts[-1] if starts else None,
            finished_at=_for_django(finished), worker_ids=_workers_of(attempts),
            errors=[names.TaskError(exception_class_path=attempt.error, traceback=attempt.traceback)
                    for attempt in attempts if attempt.error])
        object.__setattr__(result, "_return_value", value)  # as Django's own backends do
        return result


def _workers_of(attempts: Sequence[Attempt]) -> Sequence[str]:
    """Django counts the attempts by their workers, so a lost one needs a name too."""
    workers = {attempt.number: attempt.worker for attempt in attempts}
    return [workers.get(number) or _UNKNOWN_WORKER for number in range(1, max(workers, default=0) + 1)]


def _for_django(time: datetime | None) -> datetime | None:
    if time is None or settings.USE_TZ:
        return time
    naive: datetime = make_naive(time, get_default_timezone())
    return naive


def as_enqueued(task: Any, queue: str, extras: Extras) -> Any:
    """Return a task with the options of one of its jobs, or raise UnreadableTask."""
    own = backends()
    alias = extras.backend or (task.backend if task.backend in own else next(iter(own), None))
    if alias not in own:
        raise UnreadableTask(f"{task.module_path} needs the DisqoBackend {alias!r}, which is not in the setting TASKS")
    try:
        return task.using(backend=alias, queue_name=queue, priority=extras.priority,
                          run_after=_for_django(extras.run_after))
    except framework().InvalidTask as e:
        raise UnreadableTask(f"{task.module_path} does not fit the setting TASKS: {e}") from None


def result_of(call: Enqueued, shown: dict[str, Any]) -> Any:
    """Return the TaskResult for the fields of SHOW FULL CLUSTER of a job that is not gone."""
    ended = shown["tries"] + shown.get("crashes", 0)  # attempts before the current or last one
    if shown["state"] == b"active":
        return call.result("RUNNING", Attempt(ended + 1, _text(shown, "worker-name"), _time(shown, "delivered-at")))
    if shown["state"] == b"dead" or shown.get("outcome") == b"failed":
        last = read_reason(_text(shown, "reason"), Attempt(ended, "", None))
        return call.result("FAILED", last, _time(shown, "ended-at") or _time(shown, "died-at"))
    if shown.get("outcome") == b"done":
        done = read_result(shown.get("result") or b"")
        if done is None:
            raise DisqoError(f"job {call.id} has ended without a result: somebody else than its worker has "
                             "acknowledged it, or the broker has refused the result; see the worker's log")
        return call.result("SUCCESSFUL", done[1], _time(shown, "ended-at"), done[0])
    is_last_lost = ended > max((failure.number for failure in call.extras.failures), default=0)
    return call.result("READY", Attempt(ended, "", None) if is_last_lost else None)


def _text(shown: dict[str, Any], name: str) -> str:
    text: bytes = shown.get(name) or b""
    return text.decode(errors="replace")


def _time(shown: dict[str, Any], name: str) -> datetime | None:
    return datetime.fromtimestamp(shown[name] / 1000, UTC) if shown.get(name) else None
