"""The backend for django.tasks."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Any

from django.apps import apps
from django.core import checks
from django.core.exceptions import ImproperlyConfigured

from .._tasks.options import Options
from .._tasks.store import repaired_id
from ..errors import DisqoError, InvalidType, InvalidValue, UnreadableTask, code, own_errors
from ..task_format import from_json, read_body, to_json
from ._app import project_app
from ._framework import OwnBackend, find_task, framework
from ._records import Extras, now, read_extras, with_extras
from ._results import Enqueued, as_enqueued, result_of
from ._settings import read_policy

if TYPE_CHECKING:
    from django.tasks.backends.base import BaseTaskBackend
else:
    BaseTaskBackend = framework().BaseTaskBackend

_USUAL_PRIORITY = 1024  # the broker's, which delivers lower numbers first
_YEAR = 365 * 86400
_TTL = 100 * _YEAR  # Django's tasks do not expire, but the highest TTL would give their queue to the leader
_DELAY_MAX = 99 * _YEAR


class DisqoBackend(OwnBackend, BaseTaskBackend):
    """Sends the tasks of django.tasks to the broker in the setting DISQO. manage.py disqo_worker runs them."""

    supports_defer = True
    supports_async_task = True
    supports_get_result = True
    supports_priority = True

    def enqueue(self, task: Any, args: Sequence[Any], kwargs: Mapping[str, Any]) -> Any:
        """Add the task's job, and return its TaskResult. The broker's errors are those of disqo.Client.add."""
        self.validate_task(task)
        _check_workers_find(task)
        args, values = _as_worker_reads(task, [args, kwargs])
        run_after = task.run_after and task.run_after.astimezone(UTC)
        extras = Extras(list(args), self.alias, int(task.priority), run_after, now())
        options = self._job_options(task, run_after)
        registry = project_app()._registry
        job = registry.send(task.module_path, values, values,
                            lambda body: registry.store.add(task.queue_name, with_extras(body, extras), options))
        result = Enqueued(job, task, values, extras).result("READY")
        framework().task_enqueued.send(type(self), task_result=result)
        return result

    def _job_options(self, task: Any, run_after: datetime | None) -> Options:
        """An ORDERED queue refuses DELAY and PRIORITY, so they are sent only if the task has them."""
        app = project_app()
        queue = {} if app._registry.store.is_captured else app._client._settings.for_add(task.queue_name)
        options = {"keep": read_policy(self.alias, self.options).keep_in(queue.get("keep", 0))}
        delay = math.ceil((run_after - now()).total_seconds()) if run_after else 0
        if delay > _DELAY_MAX:
            raise framework().InvalidTask("run_after must be within the next 99 years.")
        if delay > 0:
            options["delay"] = delay
        if task.priority:
            options["priority"] = _USUAL_PRIORITY - int(task.priority)
        if "ttl" not in queue:
            options["ttl"] = _TTL
        return options

    def get_result(self, result_id: str) -> Any:
        """Return a TaskResult, or raise TaskResultDoesNotExist. If the broker cannot tell, raise a DisqoError."""
        job = repaired_id(str(result_id))
        shown = _show(job)
        try:
            body = read_body(shown["body"])
            extras = read_extras(shown["body"], shown["tries"])
            task = as_enqueued(find_task(body.task), shown["queue"].decode(errors="surrogateescape"), extras)
        except UnreadableTask as e:
            raise framework().TaskResultDoesNotExist(f"job {job} is not a Django task of this project: {e}") from e
        if extras.enqueued_at is None:
            extras = replace(extras, enqueued_at=datetime.fromtimestamp(shown["ctime"] / 1e9, UTC))
        return result_of(Enqueued(shown["id"].decode(), task, body.args, extras), shown)

    def check(self, **kwargs: Any) -> list[Any]:
        """Return the messages of the system checks. That does not connect to the broker."""
        errors = []
        try:
            read_policy(self.alias, self.options)
        except ImproperlyConfigured as e:
            errors.append(checks.Error(str(e), id="disqo.E002"))
        if not apps.is_installed("disqo.django"):
            errors.append(checks.Error('DisqoBackend needs "disqo.django" in INSTALLED_APPS, for its worker',
                                       id="disqo.E003"))
        return errors


def _check_workers_find(task: Any) -> None:
    try:
        found = find_task(task.module_path)
    except UnreadableTask:
        found = None
    if found is None or found.func is not task.func or found.takes_context != task.takes_context:
        raise framework().InvalidTask(
            f"A worker cannot find {task.module_path}. Define the task once, at the top level of a module in one of "
            "the INSTALLED_APPS, with @task as its outermost decorator.")


def _as_worker_reads(task: Any, value: Any) -> Any:
    plain = framework().normalize_json(value)
    try:
        return from_json(to_json(plain))
    except (TypeError, ValueError) as e:
        raise (InvalidType if isinstance(e, TypeError) else InvalidValue)(
            f"cannot enqueue {task.module_path}: {e}") from None


def _show(job: str) -> dict[str, Any]:
    """Return the fields of a job that waits, runs or has a result."""
    app = project_app()
    missing = framework().TaskResultDoesNotExist
    if app._registry.store.is_captured:
        raise DisqoError("capture() keeps no results of django.tasks: use Django's ImmediateBackend in this test")
    try:
        with own_errors():
            shown = app._client._show_at_owner(job)
    except DisqoError as e:
        if code(e) != "BADID":
            raise
        raise missing(f"{job!r} is not the ID of a job: percent-encode an ID in a URL") from e
    has_ended = not shown or shown["state"] in (b"acked", b"finished")
    if has_ended and shown.get("outcome") not in (b"done", b"failed"):
        raise missing(f"job {job} was cancelled, has expired, or is no longer kept")
    return shown
