"""Steps and sleeps with a real broker."""

import asyncio
import json
import logging
import threading
import time
import uuid
from collections.abc import Iterator
from contextlib import suppress
from datetime import datetime, timedelta, timezone
from pathlib import Path
from typing import Any

import pytest
from apps import reason, serving
from broker import Broker, until
from stepping import add, steps_of, when
from wire import Wire
from workers import command

import disqo

DAY = 86400


def test_a_retry_and_a_kick_go_on_at_the_failed_step(broker: Broker, app: disqo.App) -> None:
    ran: list[str] = []
    keys = set()

    def run(name: str, failures: int = 0) -> str:
        ran.append(name)
        assert ran.count(name) > failures
        return name.upper()

    @app.task(maxtries=2)
    def fulfil() -> str:
        task = disqo.current_task()
        keys.add(task.idempotency_key("a"))
        return task.step("a", lambda: run("a")) + task.step("b", lambda: run("b", failures=2))

    handle = fulfil.enqueue()
    with serving(app):
        when(broker, handle.id, "dead")
        assert steps_of(broker, handle.id) == {"a": {"value": "A"}}
        broker.run("KICKJOB", handle.id)
        assert handle.result(30) == "AB"
    assert ran == ["a", "b", "b", "b"]
    assert keys == {str(uuid.uuid5(uuid.NAMESPACE_URL, f"disqo:{handle.id}:a"))}


def test_a_sleep_uses_no_try_and_is_no_failure(
        broker: Broker, app: disqo.App, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.INFO)
    ran: list[Any] = []
    app.on_dead(lambda message, error: ran.append(error))

    @app.task(maxtries=1)
    async def nap() -> float:
        task = disqo.current_task()
        start = await task.step_async("start", time.time)
        await task.sleep_until_async("over", datetime(2020, 1, 1, tzinfo=timezone.utc))
        await task.sleep_async("none", 0)
        ran.append(task.job.tries)
        await task.sleep_async("nap", timedelta(seconds=0.5))
        return await task.step_async("end", lambda: asyncio.sleep(0, time.time())) - start

    with serving(app, log_outcomes=True):
        assert nap.enqueue().result(30) > 0.499
    assert ran == [0, 0]
    assert [(r.levelname, r.args[2]) for r in caplog.records] == [("INFO", "postponed"), ("INFO", "done")]


@pytest.mark.parametrize("ttl, after", [(30, 60), (600, 600), (None, DAY)])
def test_a_sleeper_outlives_its_ttl_sleeps_again_and_can_be_cancelled(
        broker: Broker, app: disqo.App, ttl: int, after: int) -> None:
    lengths = [3 * DAY, 1]

    @app.task(ttl=ttl, retry=5)
    def wait() -> None:
        disqo.current_task().sleep("long", lengths.pop(0))

    handle = wait.enqueue()
    with serving(app):
        shown = when(broker, handle.id, "delayed")
        assert abs(shown[b"ttl"] - 3 * DAY - after) <= 70 and shown[b"ttl"] > 3 * DAY + 50
        assert handle.state() == "delayed"
        broker.run("ENQUEUE", handle.id)
        until(lambda: not lengths, "the task is delivered early")
        again = when(broker, handle.id, "delayed")
    assert again[b"body"] == shown[b"body"] and again[b"tries"] == 0
    assert again[b"next-requeue-within"] > (3 * DAY - 60) * 1000
    assert handle.cancel() and handle.state() == "gone"


def test_the_longest_sleep(broker: Broker, app: disqo.App) -> None:
    job = app.task(name="t")(lambda: disqo.current_task().sleep("ever", 1e300)).enqueue().id
    with serving(app):
        assert when(broker, job, "delayed")[b"tries"] == 0


def test_a_task_that_fails_after_its_sleep_is_retrying(broker: Broker, app: disqo.App) -> None:
    @app.task(backoff=(600, 600))
    def fail() -> None:
        disqo.current_task().sleep("none", 0)
        raise OSError("no")

    handle = fail.enqueue()
    with serving(app):
        when(broker, handle.id, "delayed")
    assert handle.state() == "retrying" and list(steps_of(broker, handle.id)) == ["none"]


@pytest.mark.parametrize("then", ["return", "raise", "bury", "step", "hang", "middleware"])
def test_a_swallowed_sleep_stands(broker: Broker, app: disqo.App, then: str) -> None:
    seen: list[Any] = []
    release = threading.Event()

    @app.on_run
    def watch(message: disqo.Message) -> Iterator[None]:
        try:
            yield
        except BaseException as e:
            seen.append(type(e))
            if then == "middleware":
                raise OSError("another error") from e

    @app.task(maxtries=1, timeout=0.3 if then == "hang" else None)
    def swallow() -> None:
        task = disqo.current_task()
        with suppress(disqo.Suspended):
            task.sleep("long", DAY)
        if then == "step":
            task.step("later", lambda: seen.append("later"))
        if then == "hang":
            release.wait(30)
        if then in ("raise", "bury"):
            raise disqo.Bury() if then == "bury" else OSError()

    job = swallow.enqueue().id
    with serving(app):
        when(broker, job, "delayed")
        release.set()
    shown = when(broker, job, "delayed")
    assert seen == [disqo.Suspended] and shown[b"tries"] == 0 and shown[b"next-requeue-within"] > 1000 * (DAY - 60)


def test_a_sleep_in_a_task_of_asyncio(broker: Broker, app: disqo.App) -> None:
    @app.task(maxtries=1)
    async def nested() -> None:
        sleep = disqo.current_task().sleep_async("long", DAY)
        async with asyncio.TaskGroup() as group:
            group.create_task(sleep)

    with serving(app):
        for _ in range(2):  # the event loop goes on
            assert when(broker, nested.enqueue().id, "delayed")[b"tries"] == 0


def test_a_supervisor_sees_no_crash(broker: Broker, tmp_path: Path) -> None:
    code = """
@app.task
async def nap() -> bool:
    first = await disqo.current_task().step_async("pid", os.getpid)
    await disqo.current_task().sleep_async("nap", 0.5)
    return first == os.getpid()
"""
    with command(broker, tmp_path, "--processes 1 --log-outcomes", code) as worker:
        assert worker.result(worker.add("nap", "MAXTRIES", 1)) is True
        assert "try 1 postponed" in worker.output() and "ERROR" not in worker.output()


def test_the_body_keeps_its_text(broker: Broker, app: disqo.App) -> None:
    @app.task
    def t() -> None:
        task = disqo.current_task()
        assert task.step("old", lambda: 0) == 1.1
        for name in "__proto__", "1", 'é"\udc80':
            task.step(name, lambda: 10 ** 30)
        raise disqo.Bury("look")

    others = '"task" : "t"', '"x":[1.10, 12345678901234567890123, "\\u00e9}", {"steps": 1}]'
    entries = '"old": {"value": 1.10, "new": 1e2}', '"removed":7'
    job = add(broker, f'\ufeff {{ {others[0]},\n"st\\u0065ps" : {{ {" , ".join(entries)} }} , {others[1]} }}\n')
    with serving(app):
        body = when(broker, job, "dead")[b"body"].decode()
    new = [f'"{name}":{{"value":{10 ** 30}}}' for name in ("__proto__", "1", 'é\\"\\udc80')]
    assert body == f'{{{",".join(others)},"steps":{{{",".join([*entries, *new])}}}}}'


def test_steps_go_into_a_new_body(broker: Broker, app: disqo.App) -> None:
    @app.task
    def count(n: int) -> list[int]:
        task = disqo.current_task()
        task.job.set_body(json.dumps({"steps": {}, "task": "count", "args": {"n": n + 1}}))
        first = task.step("first", lambda: n)
        if n == 0:
            raise disqo.Postpone(0)
        return [first, n]

    with serving(app):
        assert count.enqueue(0).result(30) == [0, 1]


def test_a_deploy_adds_removes_and_renames_steps(broker: Broker, app: disqo.App) -> None:
    @app.task
    def t() -> list[str]:
        return [disqo.current_task().step(name, lambda: "ran") for name in ("added", "b", "a", "renamed")]

    steps = {name: {"value": "saved"} for name in ("a", "removed", "b", "old name")}
    job = add(broker, json.dumps({"task": "t", "steps": steps}))
    with serving(app):
        assert t.handle(job).result(30) == ["ran", "saved", "saved", "ran"]


@pytest.mark.parametrize("steps, problem", [
    (5, '"steps" in the body of the task must be an object'), ({"a": 5}, "is malformed"),
    ({"a": {"until": "soon"}}, "is malformed"), ({"a": {"until": 5}}, "is a step now, but its saved entry is a sleep"),
    ({"a": {"value": "7"}}, "must be int, not str"),
])
def test_state_that_does_not_fit_is_an_ordinary_failure(
        broker: Broker, app: disqo.App, steps: Any, problem: str) -> None:
    app.task(name="t")(lambda: disqo.current_task().step("a", lambda: 7, returns=int))
    job = add(broker, json.dumps({"task": "t", "steps": steps}), "BACKOFF", 600, 600)
    with serving(app):
        assert when(broker, job, "delayed")[b"tries"] == 1
    assert problem in reason(broker, job) and "'a'" in reason(broker, job)


def test_a_task_without_steps_ignores_them(broker: Broker, app: disqo.App, wire: Wire) -> None:
    plain = app.task(name="t")(lambda: 1 / disqo.current_task().job.tries)
    job = add(broker, '{"task": "t", "steps": 5}')
    with serving(app):
        assert plain.handle(job).result(30) == 1
    assert not any("BODY" in words for write in wire.writes for words in write)


def test_a_job_with_retry_0_cannot_have_steps(broker: Broker, app: disqo.App) -> None:
    errors: list[Any] = []
    app.task(name="t")(lambda: disqo.current_task().step("a", lambda: errors.append("it has run")))
    add(broker, '{"task": "t"}', "RETRY", 0)
    with serving(app, done=lambda job, seconds, error: errors.append(error)):
        [error] = until(lambda: errors, "the task has ended")
    assert isinstance(error, disqo.StepError) and "RETRY 0" in str(error)


def test_a_step_after_the_end_of_its_task_is_refused(broker: Broker, app: disqo.App) -> None:
    leaked: list[disqo.RunningTask] = []
    leak = app.task(name="t")(lambda: leaked.append(disqo.current_task()) or 1)
    with serving(app):
        leak.enqueue().result(30)
    with pytest.raises(disqo.StepError, match="after its task has ended"):
        leaked[0].step("late", lambda: 1)


@pytest.mark.parametrize("woken, tries", [(60, 0), (7200, 1)])
def test_the_free_hour_of_an_unknown_task_counts_from_its_sleep(
        broker: Broker, app: disqo.App, monkeypatch: pytest.MonkeyPatch, woken: int, tries: int) -> None:
    show = disqo.Client._show_copy
    monkeypatch.setattr(disqo.Client, "_show_copy", lambda *args: {**show(*args), "ctime": 0})
    body = json.dumps({"task": "unknown", "steps": {"nap": {"until": time.time() - woken}}})
    job = add(broker, body, "BACKOFF", 600, 600)
    with serving(app, "default"):
        assert when(broker, job, "delayed")[b"tries"] == tries
