"""The schedules and queue settings that an app declares, and how they are applied. See docs/reference/tasks.md."""

from collections.abc import Iterator
from contextlib import contextmanager
from fnmatch import fnmatchcase
from typing import Any, NamedTuple

from .._connections.node import ANSWER_TIME
from .._connections.replies import fields
from ..client import Client, _execute
from ..errors import NODE_FAILURES, DisqoError, InvalidValue, own_errors
from ..task_format import from_json, to_json
from .options import Options

Words = list[str | int]

_COPY_TIME_MS = 5000  # for which the broker tries to get the copies of a scheduled job
_PAGE = 500  # schedules in one reply


class Schedule(NamedTuple):
    """The arguments of SCHEDULE after the name."""

    when: str
    queue: str
    body: bytes
    options: Options
    catch_up: bool | None  # None leaves it to the broker


class _Origin(NamedTuple):
    """What the body of a schedule says about it. Anything may be in these fields."""

    task: object
    declared_by: object


def _origin(body: bytes) -> _Origin:
    try:
        read = from_json(body)
        return _Origin(read.get("task"), read.get("declared_by"))
    except (ValueError, RecursionError, AttributeError):
        return _Origin(None, None)


def send_schedule(client: Client, name: str, schedule: Schedule) -> None:
    """Create or replace a schedule."""
    if schedule.options.get("delay"):
        client.settings(schedule.queue)  # a schedule keeps its TTL, so that must not come from old settings
    words = client._job_options(schedule.queue, **schedule.options)
    if schedule.catch_up is not None:
        words.append("CATCHUP" if schedule.catch_up else "NOCATCHUP")
    client.execute("SCHEDULE", name, schedule.when, schedule.queue, schedule.body, _COPY_TIME_MS, *words)


class Declarations:
    """What Task.periodic and App.queue have noted."""

    def __init__(self) -> None:
        self.schedules: dict[str, Schedule] = {}
        self.queues: dict[str, Words] = {}  # the words of QSET by pattern

    def add_schedule(self, name: str, schedule: Schedule) -> None:
        if name in self.schedules:
            raise InvalidValue(f"this app already has a periodic task named {name}: give one of them another name")
        self.schedules[name] = schedule

    def add_queue(self, pattern: str, words: Words) -> None:
        if pattern in self.queues:
            raise InvalidValue(f"this app already has settings for {pattern}: give all of them in one call")
        self.queues[pattern] = words

    def keep_of(self, queue: str) -> int:
        """Return the longest KEEP that is declared for a queue, or 0."""
        return max((int(words[words.index("KEEP") + 1]) for pattern, words in self.queues.items()
                    if "KEEP" in words and (pattern == queue or fnmatchcase(queue, pattern))), default=0)

    def apply(self, client: Client, app: str) -> list[str]:
        """Return the schedules that were removed. That is the last step, so a failure removes none."""
        with _step("list the schedules"):
            existing = _list_schedules(client)
        for name, schedule in self.schedules.items():
            _check_free(name, existing.get(name), _Origin(_origin(schedule.body).task, app))
        for pattern, words in self.queues.items():
            with _step(f"apply the settings of {pattern}"):
                client.execute("QSET" if words else "QUNSET", pattern, *words)
        client._settings.forget()
        for name, schedule in self.schedules.items():
            with _step(f"apply the schedule {name}"):
                body = b'%s,"declared_by":%s}' % (schedule.body[:-1], to_json(app))
                send_schedule(client, name, schedule._replace(body=body))
        removed = sorted({name for name, old in existing.items() if old.declared_by == app} - self.schedules.keys())
        for name in removed:
            with _step(f"remove the schedule {name}"):
                client.execute("UNSCHEDULE", name)
        return removed


@contextmanager
def _step(what: str) -> Iterator[None]:
    try:
        yield
    except DisqoError as e:
        kind = type(e) if isinstance(e, NODE_FAILURES) else DisqoError
        raise kind(f"cannot {what}: {e}") from e


@own_errors()
def _list_schedules(client: Client) -> dict[str, _Origin]:
    found: dict[str, _Origin] = {}
    after: list[Any] = []
    while True:
        page = [fields(row) for row in _execute(client._nodes, ("SCHEDULES", *after, "COUNT", _PAGE), ANSWER_TIME)]
        found.update((row["name"].decode(errors="replace"), _origin(row["job"][1])) for row in page)
        if len(page) < _PAGE:
            return found
        after = ["AFTER", page[-1]["name"]]


def _check_free(name: str, old: _Origin | None, new: _Origin) -> None:
    """An app may take over what Task.schedule has made for the same task."""
    if old is None or old.declared_by == new.declared_by or old == _Origin(new.task, None):
        return
    owner = f"belongs to the application {old.declared_by}" if old.declared_by else "exists, and adds another job"
    raise InvalidValue(f"nothing was applied, because the schedule {name} {owner}: choose another name, "
                       "or delete it with UNSCHEDULE")
