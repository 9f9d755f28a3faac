"""Tasks with a real broker."""

import asyncio
import threading
from collections.abc import Iterator
from contextlib import suppress
from contextvars import ContextVar
from datetime import datetime, timedelta, timezone
from typing import Any

import pytest
from apps import app_at, reason, serving
from broker import Broker, until

import disqo

pytestmark = pytest.mark.usefixtures("quick_stop")


def test_body_and_options(broker: Broker) -> None:
    @app_at(broker).task(queue="mail", maxtries=5, backoff=(1, timedelta(minutes=1)), retry=20, priority=3, delay=9)
    def send(to: str) -> None: ...

    shown = broker.show(send.using(group="g", at=datetime.now(timezone.utc) + timedelta(days=2)).enqueue("Zoë").id)
    assert shown[b"body"].decode() == '{"task":"send","args":{"to":"Zoë"}}'
    names = b"queue", b"max-tries", b"backoff-max", b"retry", b"priority", b"group"
    assert [shown[name] for name in names] == [b"mail", 5, 60, 20, 3, b"g"]
    assert 172_700 < shown[b"delay"] <= 172_800 < shown[b"ttl"] and b"keep" not in shown
    assert broker.show(send.enqueue("ann").id)[b"delay"] == 9, "using changes only its copy"


def test_client_takes_timedelta(broker: Broker) -> None:
    minute = timedelta(minutes=1)
    job = disqo.Client(broker.address).add("q", "x", delay=minute, retry=minute, keep=minute, timeout=minute,
                                           unique="k", unique_for=minute)
    assert [broker.show(job)[name] for name in (b"delay", b"retry", b"keep")] == [60] * 3


@pytest.mark.parametrize("decode", [False, True])
def test_outcomes(broker: Broker, decode: bool, caplog: pytest.LogCaptureFixture) -> None:
    app = app_at(broker, decode_responses=decode)
    runs: list[str] = []

    @app.task(maxtries=1)
    async def act(how: str) -> str:
        runs.append(how)
        if how == "postpone" and runs.count(how) == 1:
            raise disqo.Postpone(timedelta())
        errors = {"bury": disqo.Bury, "fail": disqo.Fail, "raise": KeyError}
        if how in errors:
            raise errors[how]("why")
        return object() if how == "unencodable" else how

    with serving(app):
        assert act.handle(act.enqueue("postpone").id).result(60) == "postpone"
        for how in "bury", "fail", "raise":
            with pytest.raises(disqo.TaskDead, match="why"):
                act.enqueue(how).result(60)
        with pytest.raises(disqo.DisqoError, match="act is done, but .* sent none"):
            act.enqueue("unencodable").result(60)
    assert runs.count("unencodable") == 1 and "must be str, not object" in caplog.text
    late = act.enqueue("late")
    with pytest.raises(disqo.WaitTimeout):
        late.result(timedelta(milliseconds=1))
    assert late.cancel()
    with pytest.raises(disqo.TaskGone):
        late.result(60)


def test_waiting_needs_keep(broker: Broker) -> None:
    app = app_at(broker)
    broker.run("QSET", "kept", "KEEP", 60)

    @app.task
    def quiet() -> None: ...

    with serving(app, ["default", "kept"]):
        with pytest.raises(disqo.DisqoError, match="add keep="):
            quiet.enqueue().result()
        assert quiet.using(keep=60).enqueue().result(60) is None
        assert quiet.using(queue="kept").enqueue().result(60) is None


def test_keys_and_schedules(broker: Broker) -> None:
    app = app_at(broker)

    @app.task(maxtries=2)
    def remind(name: str) -> None: ...

    first = remind.using(unique="k", delay=60).enqueue("a")
    assert remind.using(unique="k").enqueue("b").id == first.id
    second = remind.using(unique="k", replace=True, delay=60, max_delay=timedelta(hours=1)).enqueue("c")
    assert remind.find("k").id == second.id != first.id
    assert remind.cancel("k") and not remind.cancel("k") and remind.find("k") is None

    remind.schedule("nightly", "@daily", name="ann")
    shown = broker.show(broker.run("RUNSCHEDULE", "nightly"))
    assert (shown[b"body"], shown[b"max-tries"]) == (b'{"task":"remind","args":{"name":"ann"}}', 2)
    assert app.unschedule("nightly") and not app.unschedule("nightly")


def test_progress_and_cancelling(broker: Broker) -> None:
    app = app_at(broker)
    stopped = threading.Event()

    @app.task(retry=3)
    def export() -> None:
        disqo.current_task().progress("42%")
        if disqo.current_task().cancelled.wait(60):
            stopped.set()

    with serving(app):
        handle = export.enqueue()
        until(lambda: handle.progress() == "42%", "the task reports")
        assert handle.cancel() and stopped.wait(60)


def test_each_task_has_its_own_time_limit(broker: Broker) -> None:
    app = app_at(broker)

    @app.task(timeout=timedelta(milliseconds=100), maxtries=1)
    async def own() -> int:
        return await asyncio.Event().wait()

    @app.task(maxtries=1)
    def other() -> int:
        return disqo.current_task().cancelled.wait(60)

    with serving(app, time_limit=0.2):
        for task, limit in (own, 0.1), (other, 0.2):
            with pytest.raises(disqo.TaskDead, match=f"time limit of {limit} s"):
                task.enqueue().result(60)


@pytest.mark.parametrize("is_async", [False, True])
def test_middleware_carries_a_context_and_sees_errors(broker: Broker, is_async: bool) -> None:
    app = app_at(broker)
    trace: ContextVar[str] = ContextVar("trace")
    seen: list[Any] = []

    @app.on_enqueue
    def inject(message: disqo.Message) -> Iterator[None]:
        message.headers["trace"] = trace.get()
        yield

    @app.on_run
    def extract(message: disqo.Message) -> Iterator[None]:
        token = trace.set(message.headers["trace"])
        try:
            yield
        except ZeroDivisionError:
            seen.append((message.task, message.args))
        trace.reset(token)

    def divide(by: int) -> list[Any]:
        return [1 // by, trace.get(), disqo.current_task().headers]

    async def divide_later(by: int) -> list[Any]:
        await asyncio.sleep(0)
        return divide(by)

    task = app.task(name="divide", maxtries=1)(divide_later if is_async else divide)

    async def request(by: int) -> Any:
        trace.set("abc")
        return await task.enqueue_async(by)

    with serving(app):
        assert asyncio.run(request(1)).result(60) == [1, "abc", {"trace": "abc"}]
        with pytest.raises(disqo.TaskDead, match="ZeroDivisionError"):
            asyncio.run(request(0)).result(60)
    assert seen == [("divide", {"by": 0})]


def test_middleware_cannot_hide_a_refusal(broker: Broker) -> None:
    app = app_at(broker)

    @app.on_enqueue
    def careless(message: disqo.Message) -> Iterator[None]:
        with suppress(Exception):
            yield

    broker.run("PAUSE", "default", "IN")
    with pytest.raises(disqo.QueuePaused):
        app.task(lambda: None).enqueue()


def test_enqueue_async_leaves_the_loop_free(broker: Broker) -> None:
    task = app_at(broker).task(lambda: None)

    async def request() -> Any:
        with broker.frozen():
            pending = asyncio.ensure_future(task.enqueue_async())
            await asyncio.sleep(0)  # lets it start
            assert not pending.done()
        return await pending

    assert broker.show(asyncio.run(request()).id)


@pytest.mark.parametrize("name, why", [
    ("old", "unknown task new"), ("new", "cannot read the arguments of new: n must be str, not int")])
def test_task_waits_for_a_deploy(broker: Broker, name: str, why: str) -> None:
    old = app_at(broker)
    new = app_at(broker)

    @old.task(name=name)
    def before(n: str) -> None: ...

    @new.task(name="new", maxtries=1)
    def after(n: int) -> int:
        return n

    handle = after.enqueue(7)
    deadline = after.using(ttl=600).enqueue(8)
    with serving(old):
        until(lambda: reason(broker, handle.id) and reason(broker, deadline.id), "the jobs go back")
    assert reason(broker, handle.id) == why
    shown = broker.show(handle.id)
    assert (shown[b"tries"], shown[b"delay"]) == (0, 0) and broker.show(deadline.id)[b"ttl"] <= 600
    with serving(new):
        assert handle.result(60) == 7


@pytest.mark.parametrize("age, state, wait", [(100, b"active", 100), (1000, b"active", 300), (3601, b"dead", None)])
def test_unknown_task_waits_as_long_as_it_is_overdue(
        broker: Broker, monkeypatch: pytest.MonkeyPatch, age: int, state: bytes, wait: int) -> None:
    job = broker.run("ADDJOB", "q", "no JSON", 0, "MAXTRIES", 1, "RETRY", 5).decode()
    show = disqo._worker.failures.show

    def show_older(*args: Any) -> Any:
        shown = show(*args)
        return shown and {**shown, "ctime": (shown["delivered-at"] / 1e3 - age - 0.5) * 1e9}

    monkeypatch.setattr("disqo._worker.failures.show", show_older)
    with serving(app_at(broker), "q"):
        assert "not JSON" in until(lambda: reason(broker, job), "the job goes back")
    shown = broker.show(job)
    assert shown[b"state"] == state
    assert wait is None or wait - 30 < shown[b"next-requeue-within"] / 1000 <= wait + 1


def test_unknown_task_without_the_right_to_show(broker: Broker) -> None:
    broker.run("ACL", "SETUSER", "ann", "on", ">pw", "~q", "+@consume")
    job = broker.run("ADDJOB", "q", '{"task": "new"}', 0, "MAXTRIES", 1).decode()
    with serving(app_at(broker, username="ann", password="pw"), "q"):
        until(lambda: reason(broker, job), "the job goes back")
    shown = broker.show(job)
    assert shown[b"tries"] == 0 and shown[b"next-requeue-within"] <= 11_000


def test_documented_rights_suffice(broker: Broker) -> None:
    broker.run("ACL", "SETUSER", "ann", "on", ">pw", "~default", "+addjob", "+schedule", "+unschedule", "+jscan",
               "+deljob")
    app = app_at(broker, username="ann", password="pw")
    task = app.task(lambda: None)
    task.using(unique="k", replace=True, delay=5).enqueue()
    task.schedule("s", "@daily")
    assert task.cancel("k") and app.unschedule("s")
