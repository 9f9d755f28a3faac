"""The worker of a Django project. A task of django.tasks is dead after the MAXTRIES of its backend."""

from collections.abc import Sequence
from typing import Any

from .._tasks.registry import Registry
from .._tasks.worker import TaskWorker
from .._worker.endings import Endings
from .._worker.roster import Entry
from ..client import Client
from ..job import Job
from ..verdicts import Retry
from ._framework import backends, is_in_installed_app
from ._running import runs
from ._settings import read_policy


class _Endings(Endings):
    """Reports the failures of Django's tasks with the reason and the body that _records.py describes."""

    def overrun(self, job: Job, entry: Entry, was_cancelled: bool) -> bool:
        if job in runs and entry.overrun:
            runs[job].note_failure(job, entry.overrun)
        return super().overrun(job, entry, was_cancelled)

    def _failure(self, job: Job, error: BaseException, reason: str) -> bool:
        run = runs.get(job)
        if run is None:
            return super()._failure(job, error, reason)
        run.note_failure(job, (error.__cause__ or error.__context__ or error) if isinstance(error, Retry) else error)
        if isinstance(error, Retry) and run.is_last:
            return self._fail(job, run.reason)
        return super()._failure(job, error, run.reason)

    def _fail(self, job: Job, reason: str) -> bool:
        run = runs.get(job)
        if run and run.is_last:
            return self._bury(job, run.reason)
        return super()._fail(job, run.reason if run else reason)


class DjangoWorker(TaskWorker):
    """Runs the tasks of @app.task and those of django.tasks."""

    def __init__(self, client: Client, queues: str | Sequence[str], registry: Registry, **options: Any) -> None:
        super().__init__(client, queues, registry, **options)
        for alias, backend in backends().items():
            read_policy(alias, backend.options)  # without the system checks, each task would fail instead
        self._endings = _Endings(client, self._leases, self._endings._log_outcomes)
        self._endings.runs_tasks = True
        self._endings.finds_deaths = self._on_dead is not None or bool(backends())  # for task_finished

    def _time_limit_of(self, job: Job) -> float | None:
        """The first job of a Django task outside tasks.py starts before the registry knows that task."""
        name = job._task or ""
        may_be_imported = name not in self._registry.functions and is_in_installed_app(name)
        return self._time_limit if may_be_imported else super()._time_limit_of(job)
