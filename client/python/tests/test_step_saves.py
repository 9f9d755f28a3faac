"""When steps and cursors are saved, and what happens if a save fails."""

import asyncio
import threading
from contextlib import suppress
from typing import Any

import pytest
import redis
from apps import reason, serving
from broker import Broker, until
from stepping import is_save, steps_of, when
from wire import Wire, Write

import disqo


def sent(wire: Wire, name: str) -> list[list[str]]:
    """Return the commands of one name that carry a body, without the job and the body."""
    return [words[2:-1] for write in wire.writes for words in write if words[0] == name and "BODY" in words]


def two_steps(app: disqo.App, ran: list[str], **options: Any) -> Any:
    @app.task(**options)
    def both() -> int:
        for name in "ab":
            disqo.current_task().step(name, lambda: ran.append(name))
        return disqo.current_task().job.tries

    return both


@pytest.mark.parametrize("error", ["TRYAGAIN later", "ERR the leader has failed"])
def test_a_refused_save_travels_with_a_nack(
        app: disqo.App, wire: Wire, caplog: pytest.LogCaptureFixture, error: str) -> None:
    ran: list[str] = []
    refused: list[Any] = []
    wire.refuse(lambda command: (refused.append(command) or error) if is_save(command) else None)
    both = two_steps(app, ran)
    with serving(app):
        assert both.enqueue().result(30) == 0
    assert ran == ["a", "b"] and len(refused) == 2 and sent(wire, "NACK") == [["FREE", "BODY"]] * 2
    assert [record.levelname for record in caplog.records] == ["WARNING"] * 2


@pytest.mark.usefixtures("quick_stop")
def test_an_unanswered_save_is_not_repeated(cluster: list[Broker], monkeypatch: pytest.MonkeyPatch) -> None:
    read_all = disqo._connections.node.Node._read_all
    saves: list[Any] = []

    def lose_reply(node: Any, connection: Any, commands: Any, *rest: Any) -> None:
        if is_save(commands[0]):
            saves.append(commands[0][1])
            raise redis.ConnectionError("connection reset")
        read_all(node, connection, commands, *rest)

    monkeypatch.setattr(disqo._connections.node.Node, "_read_all", lose_reply)
    ran: list[str] = []
    with disqo.Client(*(node.address for node in cluster)) as client:
        app = disqo.App(client)
        both = two_steps(app, ran, retry=2)  # the lost save may arrive after the NACK
        with serving(app):
            both.enqueue().result(30)
    assert ran == ["a", "b"] and len(saves) == len(set(saves)) == 2, "each save has a token of its own"


def test_a_full_broker_lets_the_task_go_on(
        broker: Broker, app: disqo.App, wire: Wire, caplog: pytest.LogCaptureFixture) -> None:
    wire.refuse(lambda command: "OOM no memory" if is_save(command) else None)
    both = two_steps(app, [])
    with serving(app):
        assert both.enqueue().result(30) == 0
    assert not wire.having("NACK") and caplog.text.count("goes on without saving its steps") == 1


def test_a_refused_sleep_is_a_failed_try(broker: Broker, app: disqo.App, wire: Wire) -> None:
    deaths: list[BaseException] = []
    app.on_dead(lambda message, error: deaths.append(error))
    wire.refuse(lambda command: "OOM no memory" if command[0] == "NACK" and "BODY" in command else None)
    job = app.task(name="t", maxtries=2)(lambda: disqo.current_task().sleep("long", 3 * 86400)).enqueue().id
    with serving(app):
        assert when(broker, job, "dead")[b"tries"] == 2
    assert "the steps could not be saved" in reason(broker, job) and broker.jobs() == 1
    assert [type(error) for error in deaths] == [disqo.DisqoError]


def test_a_job_that_is_too_large(broker: Broker, app: disqo.App) -> None:
    broker.run("CONFIG", "SET", "max-job-size", 2048)

    @app.task
    def grow() -> None:
        task = disqo.current_task()
        with suppress(disqo.StepError):
            task.step("caught", lambda: "x" * 3000)
        task.step("small", lambda: 1)
        task.step("large", lambda: "x" * 3000)

    job = grow.enqueue().id
    with serving(app):
        when(broker, job, "dead")
    assert steps_of(broker, job) == {"small": {"value": 1}}
    assert "with 'large', the job exceeds the broker's max-job-size" in reason(broker, job)


@pytest.mark.parametrize("cause", ["cancelled", "stale token"])
def test_a_lost_job_saves_nothing(broker: Broker, app: disqo.App, cause: str) -> None:
    events: list[Any] = []

    def lose(job: str) -> None:
        if cause == "cancelled":
            broker.run("DELJOB", job)
        else:
            broker.run("ENQUEUE", job)
            assert broker.run("GETJOB", "WITHTOKEN", "FROM", "default")

    @app.task
    def lost() -> None:
        task = disqo.current_task()
        with suppress(disqo.Suspended):
            task.step("a", lambda: lose(task.job.id))
        task.step("b", lambda: events.append("b"))

    job = lost.enqueue().id
    with serving(app, handlers=1, done=lambda job, seconds, error: events.append(type(error))):
        until(lambda: events, "the delivery has ended")
    assert events == [disqo.Suspended]
    assert not broker.show(job) or b"steps" not in when(broker, job, "active")[b"body"]


def test_a_stopping_worker_gives_the_task_back_before_its_next_step(broker: Broker, app: disqo.App) -> None:
    ran: list[str] = []

    @app.task
    def long() -> None:
        worker.stop()
        for name in "ab":
            disqo.current_task().step(name, lambda: ran.append(name))

    job = long.enqueue().id
    worker = app.worker()
    worker.run()
    assert ran == ["a"] and when(broker, job, "queued")[b"tries"] == 0 and list(steps_of(broker, job)) == ["a"]


def test_a_retiring_worker_finishes_the_task(app: disqo.App) -> None:
    ran: list[str] = []
    two_steps(app, ran).enqueue()
    worker = app.worker()
    worker._shift.starts_max = 1
    worker.run()
    assert ran == ["a", "b"]


@pytest.mark.parametrize("looks, saved", [(True, []), (False, ["a"])])
def test_a_step_that_has_seen_its_cancellation_is_not_saved(
        broker: Broker, app: disqo.App, looks: bool, saved: list[str]) -> None:
    def work(cancelled: Any) -> None:
        worker.stop()
        assert cancelled.wait(30) if looks else until(lambda: cancelled.since, "the stop time is over")

    @app.task
    def long() -> None:
        task = disqo.current_task()
        task.step("a", lambda: work(task.cancelled))
        task.step("b", lambda: 1)

    job = long.enqueue().id
    worker = app.worker(stop_time=0)
    worker.run()
    assert when(broker, job, "queued")[b"tries"] == 0 and list(steps_of(broker, job)) == saved


def test_a_step_that_swallows_cancelled_error_is_not_saved(broker: Broker, app: disqo.App) -> None:
    async def work() -> None:
        worker.stop()
        with suppress(asyncio.CancelledError):
            await asyncio.Event().wait()

    @app.task
    async def long() -> None:
        await disqo.current_task().step_async("a", work)

    job = long.enqueue().id
    worker = app.worker(stop_time=0)
    worker.run()
    assert when(broker, job, "queued")[b"tries"] == 0 and not steps_of(broker, job)


@pytest.mark.parametrize("error, options", [
    (OSError(), {}), (disqo.Retry(600), {}), (disqo.Postpone(600), {}), (disqo.Bury(), {}),
    (disqo.Postpone(600), {"ttl": 60}), (None, {"timeout": 0.3}),
])
def test_a_cursor_is_saved_when_the_delivery_ends(
        broker: Broker, app: disqo.App, wire: Wire, monkeypatch: pytest.MonkeyPatch, error: Any, options: Any) -> None:
    monkeypatch.setattr("disqo._steps.cursor._SAVE_PAUSE", 600)
    is_buried = isinstance(error, disqo.Bury) or "ttl" in options

    @app.task(backoff=(600, 600), **options)
    def loop() -> None:
        task = disqo.current_task()
        cursor = task.cursor("items", 0)
        for item in range(100):
            cursor.set(item + 1)
        if error:
            raise error
        task.cancelled.wait(30)

    job = loop.enqueue().id
    with serving(app):
        when(broker, job, "dead" if is_buried else "delayed")
    assert steps_of(broker, job) == {"items": {"cursor": 100}} and len(sent(wire, "WORKING")) == is_buried


def test_a_loop_goes_on_after_a_stop(app: disqo.App) -> None:
    items: list[int] = []

    @app.task
    async def loop() -> None:
        cursor = disqo.current_task().cursor("items", 0)
        for item in range(cursor.value, 5):
            items.append(item)
            if item in (2, 4):
                worker.stop()
            await cursor.set_async(item + 1)

    loop.enqueue()
    for count in 3, 5:
        worker = app.worker()
        worker.run()
        assert items == list(range(count))


def test_a_handler_that_outlasts_a_stop_keeps_its_cursor(
        broker: Broker, app: disqo.App, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("disqo.worker._LAST_TIME", 0.1)
    release = threading.Event()

    @app.task
    def hang() -> None:
        disqo.current_task().cursor("items", 0).set(7)
        worker.stop()
        release.wait(30)

    job = hang.enqueue().id
    worker = app.worker(stop_time=0)
    worker.run()
    assert when(broker, job, "queued")[b"tries"] == 0 and steps_of(broker, job) == {"items": {"cursor": 7}}
    release.set()  # only now, because a late success ends the job


def test_a_cursor_is_saved_once_a_second(broker: Broker, app: disqo.App, wire: Wire) -> None:
    @app.task
    def loop() -> int:
        task = disqo.current_task()
        cursor = task.cursor("items", 0)
        until(lambda: cursor.set(cursor.value + 1) or steps_of(broker, task.job.id), "the cursor is saved")
        cursor.set(cursor.value + 1)
        return cursor.value

    with serving(app):
        assert loop.enqueue().result(30) > 2
    assert len(sent(wire, "WORKING")) == 1


def test_the_report_of_a_time_limit_waits_for_a_save_and_is_the_last_word(
        broker: Broker, app: disqo.App, wire: Wire) -> None:
    cancelled: list[Any] = []
    order: list[str] = []

    def hold_up(write: Write) -> None:
        if is_save(write[-1]):
            until(lambda: cancelled[0].since, "the time limit is over")
            broker.run("PING")  # a report that did not wait would be first
        if is_save(write[-1]) or write[-1][0] == "NACK":
            order.append(write[-1][0])

    @app.task(timeout=0.3, backoff=(600, 600))
    def slow() -> None:
        task = disqo.current_task()
        cancelled.append(task.cancelled)
        task.step("a", lambda: 1)
        task.step("b", lambda: 2)

    wire.before = hold_up
    job = slow.enqueue().id
    with serving(app):
        assert when(broker, job, "delayed")[b"tries"] == 1
    assert order == ["WORKING", "NACK"] and list(steps_of(broker, job)) == ["a"]


def test_no_save_follows_the_report_of_a_time_limit(broker: Broker, app: disqo.App, wire: Wire) -> None:
    @app.task(timeout=0.1, backoff=(600, 600))
    def slow() -> None:
        task = disqo.current_task()
        task.step("a", lambda: when(broker, task.job.id, "delayed") and None)
        task.step("b", lambda: 2)

    job = slow.enqueue().id
    with serving(app):
        when(broker, job, "delayed")
    assert when(broker, job, "delayed")[b"tries"] == 1 and not sent(wire, "WORKING")


def test_a_save_does_not_block_the_event_loop(app: disqo.App, wire: Wire) -> None:
    has_turned = threading.Event()
    wire.before = lambda write: is_save(write[-1]) and until(has_turned.is_set, "the event loop turns", 10)

    @app.task(maxtries=1)
    async def save() -> int:
        asyncio.get_running_loop().call_soon(has_turned.set)
        return await disqo.current_task().step_async("a", lambda: 7)

    with serving(app):
        assert save.enqueue().result(30) == 7
