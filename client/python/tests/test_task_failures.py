"""What a task can do about its failures, and what the log says about it."""

import asyncio
import gc
import logging
import threading
import weakref
from collections.abc import Iterator
from contextlib import AbstractContextManager
from typing import Any

import pytest
from broker import Broker, until
from test_worker import in_thread, working

import disqo

pytestmark = pytest.mark.usefixtures("quick_stop")


@pytest.fixture
def app(broker: Broker) -> Iterator[disqo.App]:
    with disqo.Client(broker.address) as client:
        yield disqo.App(client)


@pytest.fixture
def deaths(app: disqo.App) -> list[Any]:
    found: list[Any] = []

    @app.on_dead
    async def note(message: disqo.Message, error: BaseException) -> None:
        found.append((message.task, message.args, type(error), disqo.current_task().job.tries))

    return found


def running(app: disqo.App, **options: Any) -> AbstractContextManager[disqo.Worker]:
    return in_thread(app.worker(**options))


@pytest.mark.parametrize("delay", [3600, 3 * 86400])
def test_retry_has_its_own_delay_and_uses_a_try(broker: Broker, app: disqo.App, delay: int) -> None:
    @app.task(backoff=(1, 1))
    def call() -> None:
        raise disqo.Retry(delay) from OSError("HTTP 503")

    job = call.enqueue().id
    with running(app):
        until(lambda: broker.show(job)[b"tries"] == 1, "the task has failed")
    shown = broker.show(job)
    assert delay - 120 < shown[b"next-requeue-within"] / 1000 <= delay < shown[b"ttl"]
    assert shown[b"reason"].startswith(b"OSError: HTTP 503\n")


@pytest.mark.parametrize("error, options, tries", [
    (ValueError(), {}, 1), (disqo.Retry(0), {}, 1), (disqo.Bury(), {}, 0), (disqo.Fail(), {}, 0),
    (disqo.Retry(7200), {"ttl": 3600}, 0), (disqo.Postpone(7200), {"ttl": 3600}, 0),
])
def test_on_dead_runs_once(broker: Broker, app: disqo.App, deaths: list[Any], error: Exception, options: Any,
                           tries: int) -> None:
    last: list[bool] = []

    @app.task(keep=60)
    def charge(order: int) -> None:
        last.append(disqo.current_task().is_last_try())
        raise error

    broker.run("QSET", "default", "MAXTRIES", 2)
    handle = charge.using(**options).enqueue(7)
    with running(app), pytest.raises(disqo.TaskDead):
        handle.result(60)
    assert deaths == [("charge", {"order": 7}, type(error), tries)]
    assert last == [False, True][:tries + 1]


def test_on_dead_does_not_wait_for_a_stuck_task(app: disqo.App, deaths: list[Any]) -> None:
    release = threading.Event()
    app.task(name="hang", timeout=0.1, maxtries=1)(lambda: release.wait(120)).enqueue()
    with running(app):
        until(lambda: deaths, "the hook has run")
        release.set()
    assert deaths == [("hang", {}, TimeoutError, 0)]


def test_on_dead_ignores_a_report_that_came_too_late(broker: Broker, app: disqo.App, deaths: list[Any]) -> None:
    @app.task(maxtries=1)
    def cancelled() -> None:
        assert disqo.current_task().is_last_try()
        broker.run("DELJOB", disqo.current_task().job.id)
        raise ValueError()

    cancelled.enqueue()
    with running(app):
        until(lambda: not broker.jobs(), "the task has run")
    assert deaths == []


def test_on_dead_of_a_plain_worker(broker: Broker, caplog: pytest.LogCaptureFixture) -> None:
    dead: list[bytes] = []

    def on_dead(job: disqo.Job, error: BaseException) -> None:
        dead.append(job.body)
        raise KeyError("in the hook")

    with disqo.Client(broker.address) as client:
        client.add("q", "at most once", retry=0, replicate=1)
        client.add("q", "last try", maxtries=1)
        with working(client, "q", lambda job: 1 / 0, on_dead=on_dead):
            until(lambda: len(dead) == 2, "both jobs have failed")
    assert caplog.text.count("on_dead has raised KeyError") == 2


def test_capture_runs_on_dead(app: disqo.App, deaths: list[Any]) -> None:
    @app.task
    def charge() -> None:
        assert disqo.current_task().is_last_try()
        raise disqo.Retry(60)

    with disqo.testing.capture(app) as tasks, pytest.raises(disqo.Retry):
        charge.enqueue()
        tasks.run()
    assert deaths == [("charge", {}, disqo.Retry, 0)]
    assert not disqo.current_task().is_last_try()


def test_wrong_hooks_are_refused(app: disqo.App) -> None:
    def generator() -> Iterator[None]:
        yield

    for register, hook in (app.on_dead, lambda error: None), (app.on_start, generator), (app.on_stop, "close"):
        with pytest.raises(TypeError, match="hook"):
            register(hook)


class Image:
    pass


@pytest.mark.parametrize("kind", ["plain", "async", "postponed", "cycle", "async cycle", "cycle in a cause"])
def test_a_task_that_raises_frees_its_objects(app: disqo.App, monkeypatch: pytest.MonkeyPatch, kind: str) -> None:
    images: list[Any] = []

    def load() -> None:
        image = Image()
        images.append(weakref.ref(image))
        if "cycle" in kind:
            error = OSError()
            raise error
        raise disqo.Postpone(600) if kind == "postponed" else OSError()

    def task() -> None:
        try:
            load()
        except OSError:
            if kind == "cycle in a cause":
                raise ValueError() from None
            raise

    async def async_task() -> None:
        image = Image()
        images.append(weakref.ref(image))
        error = OSError()
        raise error if "cycle" in kind else OSError()

    @app.on_run
    def middleware(message: disqo.Message) -> Iterator[None]:
        yield

    monkeypatch.setattr(logging.getLogger("disqo"), "propagate", False)  # pytest keeps the records
    app.task(name="task", maxtries=1)(async_task if "async" in kind else task).enqueue()
    gc.disable()
    try:
        with running(app):
            until(lambda: images and not images[0](), "the image is freed", 30)
    finally:
        gc.enable()


def test_each_line_names_its_task_as_text(broker: Broker, app: disqo.App, caplog: pytest.LogCaptureFixture) -> None:
    def task(how: str) -> object:
        if how == "postponed":
            raise disqo.Postpone(600)
        return 1 / 0 if how == "failed" else object()

    odd = app.task(name="größe %s {0}\n\x1b[0m", queue="a\rb", maxtries=1)(task)
    jobs = [odd.enqueue(how).id for how in ("done", "failed", "postponed")]
    jobs.append(broker.run("ADDJOB", "a\rb", '{"task": "new\\nERROR forged"}', 0).decode())
    caplog.set_level(logging.INFO)
    logging.getLogger("disqo").disabled = True  # as dictConfig does
    with running(app, log_outcomes=True):
        until(lambda: all(job in caplog.text for job in jobs), "all tasks have run")
    assert all(line.isprintable() and line.startswith("task ") for line in caplog.messages)
    for job, outcome in zip(jobs, ["done", "failed", "postponed"]):
        assert f"task größe %s {{0}}\\n\\x1b[0m: job {job} of a\\rb: try 1 {outcome} after " in caplog.text
    assert "acknowledged without its result" in caplog.text and "unknown task new\\nERROR forged" in caplog.text


def test_hooks_run_around_the_tasks_and_on_their_loop(app: disqo.App) -> None:
    events: list[Any] = []

    def note(name: str) -> Any:
        async def hook() -> None:
            events.append((name, asyncio.get_running_loop()))
        return hook

    app.on_start(note("start"))
    app.on_stop(note("last"))
    app.on_stop(lambda: 1 / 0)
    app.on_stop(note("stop"))
    handle = app.task(keep=60)(note("task")).enqueue()
    with running(app):
        handle.result(60)
    assert events == [(name, events[0][1]) for name in ("start", "task", "stop", "last")]
