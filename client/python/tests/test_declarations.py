"""Periodic tasks, queue settings and tasks that other programs run."""

import json
import threading
from datetime import timedelta
from typing import Any

import pytest
from apps import app_at, serving
from broker import Broker
from wire import Wire

import disqo

pytestmark = pytest.mark.usefixtures("quick_stop")
WEEK = 604_800


def version(broker: Broker, name: str | None, *schedules: str, **options: Any) -> disqo.App:
    app = disqo.App(disqo.Client(broker.address, **options), name=name)

    @app.task(queue="reports")
    def report(kind: str) -> None: ...

    for schedule in schedules:
        report.periodic(schedule, "0 5 * * * Europe/Amsterdam", kind=schedule)
    return app


def schedules(broker: Broker) -> dict[str, dict[bytes, Any]]:
    return {row[1].decode(): dict(zip(row[::2], row[1::2])) for row in broker.run("SCHEDULES")}


@pytest.mark.parametrize("decode", [False, True])
def test_apply_removes_only_its_own_schedules(broker: Broker, monkeypatch: pytest.MonkeyPatch, decode: bool) -> None:
    monkeypatch.setattr("disqo._tasks.declarations._PAGE", 2)
    broker.run("SCHEDULE", "binary", "@daily", "q", b"\xff", 0)
    broker.run("SCHEDULE", "list", "@daily", "q", "[]", 0)
    old = version(broker, "shop", "daily", "weekly", "zoë")
    assert len(schedules(broker)) == 2, "declaring sends nothing"
    assert old.apply() == [] and version(broker, "blog", "feeds").apply() == []

    assert version(broker, "shop", "daily", "new", decode_responses=decode).apply() == ["weekly", "zoë"]
    with serving(old):
        job = broker.run("RUNSCHEDULE", "daily").decode()
        assert disqo.Client(broker.address).wait(job, 60).status in ("done", "gone")
    assert sorted(schedules(broker)) == ["binary", "daily", "feeds", "list", "new"], "a worker applies nothing"
    assert json.loads(schedules(broker)["new"][b"job"][1]) == {
        "task": "report", "args": {"kind": "new"}, "declared_by": "shop"}
    assert version(broker, "shop").apply() == ["daily", "new"]


def test_a_taken_name_changes_nothing(broker: Broker) -> None:
    version(broker, "blog", "cleanup").apply()
    broker.run("SCHEDULE", "backup", "@daily", "q", "x", 0)
    for taken, message in ("cleanup", "belongs to the application blog"), ("backup", "adds another job"):
        app = version(broker, "shop", "first", taken)
        app.queue("mail", active=1)
        with pytest.raises(ValueError, match=message):
            app.apply()
    assert sorted(schedules(broker)) == ["backup", "cleanup"] and not broker.run("QGET")


def test_a_schedule_of_the_same_task_is_taken_over(broker: Broker) -> None:
    broker.run("SCHEDULE", "daily", "@daily", "reports", '{"task": "report"}', 0)
    version(broker, "shop", "daily").apply()
    assert version(broker, "shop").apply() == ["daily"]


def test_a_failure_removes_nothing(broker: Broker) -> None:
    version(broker, "shop", "daily").apply()
    app = version(broker, "shop")
    app.task(name="other")(lambda: None).periodic("wrong", "61 * * * *")
    with pytest.raises(disqo.DisqoError, match="cannot apply the schedule wrong: .*61"):
        app.apply()
    assert list(schedules(broker)) == ["daily"]
    broker.stop()
    with pytest.raises(disqo.Unreachable, match="cannot list the schedules"):
        version(broker, "shop").apply()


@pytest.mark.parametrize("catch_up, words", [(None, []), (True, ["CATCHUP"]), (False, ["NOCATCHUP"])])
def test_catch_up(broker: Broker, wire: Wire, catch_up: bool | None, words: list[str]) -> None:
    app = version(broker, "shop")
    task = app.task(name="sync")(lambda: None).using(catch_up=catch_up).using(priority=None)
    task.periodic("declared", "@hourly")
    task.schedule("direct", "@hourly")
    app.apply()
    assert [write[-1][6:] for write in wire.having("SCHEDULE")] == [words] * 2
    assert schedules(broker).keys() == {"declared", "direct"}


def test_catch_up_is_only_for_schedules(app: disqo.App) -> None:
    task = app.task(name="sync")(lambda: None).using(catch_up=True)
    for use in task.enqueue, task.call, lambda: task.enqueue_in(None):
        with pytest.raises(ValueError, match="only for schedules"):
            use()


def test_queue_settings(broker: Broker) -> None:
    app = version(broker, "shop")
    app.queue("api:*", ttl=timedelta(hours=1), retry=20, maxtries=3, backoff=(1, 60), keep=5, maxcrashes=2,
              onexpire="dead", maxjobs=100, maxbytes="1mb", groupmaxjobs=10, rate=(50, timedelta(minutes=1)), burst=4,
              active=8, breaker=(5, 30), fair=True, grouprate=(2, 1), groupactive=2)
    app.queue("events", ordered=True)
    app.queue("cleared")
    broker.run("QSET", "cleared", "ACTIVE", 1)
    broker.run("QSET", "foreign", "ACTIVE", 1)
    app.apply()
    settings = disqo.Client(broker.address).settings
    assert settings("api:x") == dict(
        pattern=b"api:*", ttl=3600, retry=20, maxtries=3, backoff=[1, 60], keep=5, maxcrashes=2, onexpire=b"dead",
        maxjobs=100, maxbytes=1 << 20, groupmaxjobs=10, rate=[50, 60], burst=4, active=8, breaker=[5, 30], fair=1,
        grouprate=[2, 1], groupactive=2)
    assert settings("events")["ordered"] and settings("foreign") and not settings("cleared")


@pytest.mark.parametrize("settings, message", [
    ({"rate": 50}, "a number and a time"), ({"rate": (5, 0.5)}, "whole seconds"), ({"active": "2"}, "needs an int"),
    ({"active": False}, "needs an int"), ({"fair": "no"}, "True or False"), ({"onexpire": "keep"}, "dead"),
])
def test_wrong_settings(settings: dict[str, Any], message: str) -> None:
    with pytest.raises(disqo.DisqoError, match=message):
        disqo.App(disqo.Client()).queue("mail", **settings)


def test_wrong_declarations(broker: Broker) -> None:
    with pytest.raises(ValueError, match="already has a periodic task named daily"):
        version(broker, "shop", "daily", "daily")
    app = version(broker, None, "daily")
    app.queue("mail", active=1)
    with pytest.raises(ValueError, match="already has settings for mail"):
        app.queue("mail", keep=1)
    with pytest.raises(ValueError, match='name="shop"'):
        app.apply()


def test_a_declared_task_is_left_to_its_own_workers(broker: Broker) -> None:
    app = app_at(broker)
    other = app_at(broker)

    @app.declare(queue="invoices", maxtries=2)
    def render(order: int) -> str: ...

    own = app.task(name="own")(lambda: 1)
    other.task(name="render", queue="invoices")(lambda order: f"{order}.pdf")
    handle = render.enqueue(7)
    with serving(app):
        assert own.enqueue().result(60) == 1
    assert handle.state() == "queued" and broker.show(handle.id)[b"max-tries"] == 2
    with serving(other):
        assert handle.result(60) == "7.pdf"
    with pytest.raises(TypeError, match="another program runs render"):
        render(7)
    with pytest.raises(ValueError, match="already has a task named render"):
        app.task(name="render")(lambda: None)


class Cursor:
    """Notes the last row."""

    def execute(self, query: str, parameters: list[Any]) -> None:
        self.row = dict(zip(query.split("(")[1].split(")")[0].split(", "), parameters))


@pytest.mark.parametrize("of_queue, of_result, of_batch", [(WEEK, WEEK, WEEK), (60, 3600, 86400)])
def test_no_default_shortens_keep(broker: Broker, monkeypatch: pytest.MonkeyPatch, of_queue: int, of_result: int,
                                  of_batch: int) -> None:
    monkeypatch.setattr("disqo._connections.settings._PATIENCE", 60)
    broker.run("QSET", "default", "KEEP", of_queue)
    app = app_at(broker)
    seen: list[str] = []
    ended = threading.Event()

    @app.task
    def work() -> int:
        seen.append(disqo.current_task().job.id)
        if disqo.current_task().counts:
            ended.set()
        return 1

    cursor = Cursor()
    work.enqueue_in(cursor)
    batch = app.batch([work.call()], then=work.call())
    with serving(app):
        assert ended.wait(60)
    jobs = work.enqueue().id, work.using(keep=5).enqueue().id, batch.id, *seen
    assert [broker.show(job)[b"keep"] for job in jobs] == [of_result, 5, of_batch, of_batch, of_result]
    assert cursor.row["keep"] == of_result


def test_the_outbox_does_not_wait_for_a_frozen_broker(broker: Broker, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("disqo.client.ANSWER_TIME", 600)
    app = app_at(broker)
    app.queue("ma*", keep=WEEK)
    task = app.task(name="send", queue="mail")(lambda: 1)
    cursor = Cursor()
    with broker.frozen():
        task.enqueue_in(cursor)
    assert cursor.row["keep"] == WEEK
