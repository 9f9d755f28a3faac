"""disqo.testing imitates steps."""

import asyncio
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta, timezone
from typing import Any

import pytest

import disqo
from disqo.testing import Capture


@pytest.fixture
def app() -> disqo.App:
    return disqo.App(disqo.Client("127.0.0.1:1"))


@pytest.fixture
def tasks(app: disqo.App) -> Iterator[Capture]:
    with disqo.testing.capture(app) as captured:
        yield captured


@pytest.fixture
def ran() -> list[Any]:
    return []


@pytest.fixture
def fulfil(app: disqo.App, ran: list[Any]) -> Any:
    @app.task
    def fulfil() -> int:
        task = disqo.current_task()
        ran.append("start")
        task.step("charge", lambda: ran.append("charge"))
        task.sleep("wait", timedelta(days=3))
        return task.step("review", lambda: ran.append("review") or 7)

    return fulfil


def test_a_sleep_ends_the_run(app: disqo.App, tasks: Capture, fulfil: Any, ran: list[Any]) -> None:
    note = app.task(name="note")(lambda text: ran.append(text))
    fulfil.enqueue()
    note.using(delay=timedelta(days=4)).enqueue("later")
    note.using(delay=timedelta(days=2)).enqueue("earlier")
    tasks.run()
    assert ran == ["start", "charge", "earlier", "start", "review", "later"]


def test_a_test_can_stop_at_a_sleep(tasks: Capture, fulfil: Any, ran: list[Any]) -> None:
    first, second = fulfil.enqueue(), fulfil.enqueue()
    tasks.run(within=timedelta(days=2))
    assert first.state() == "delayed" and first.cancel() and "review" not in ran
    tasks.run(within=timedelta(days=1))
    assert (first.state(), second.state(), ran.count("review")) == ("gone", "done", 1)


def test_a_direct_call_does_not_sleep(fulfil: Any, ran: list[Any], monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("disqo._steps.link.under_way", set())  # other tests leave stuck tasks behind
    assert fulfil() == 7 and ran == ["start", "charge", "review"]
    with pytest.raises(disqo.StepError, match="disqo.testing.capture"):
        disqo.current_task().batch("all", [fulfil.call()])


@pytest.mark.parametrize("use", [
    lambda task: task.sleep("nap", 60), lambda task: task.step("a", int), lambda task: task.idempotency_key("a")])
def test_a_thread_without_the_task_cannot_skip_its_steps(app: disqo.App, tasks: Capture, use: Any) -> None:
    @app.task
    def pooled() -> None:
        with ThreadPoolExecutor() as pool:
            pool.submit(lambda: use(disqo.current_task())).result()

    pooled.enqueue()
    with pytest.raises(disqo.StepError, match="this thread runs none"):
        tasks.run()


def test_an_async_test_can_run_both_kinds_of_tasks(app: disqo.App, tasks: Capture, fulfil: Any) -> None:
    @app.task
    async def wake(blocks: bool) -> int:
        task = disqo.current_task()
        await task.sleep_until_async("then", datetime.now(timezone.utc) + timedelta(days=400))
        return task.step("a", lambda: 1) if blocks else await task.step_async("a", lambda: 1)

    async def test() -> None:
        assert await fulfil.enqueue() + await wake.enqueue(blocks=False) == 8
        with pytest.raises(disqo.TaskDead, match="await step_async"):
            await wake.enqueue(blocks=True)

    asyncio.run(test())


def test_a_dead_task_goes_on_at_its_cursor(app: disqo.App, tasks: Capture, ran: list[Any]) -> None:
    @app.task
    def loop() -> None:
        cursor = disqo.current_task().cursor("items", 0)
        for item in range(cursor.value, 4):
            ran.append(item)
            if ran == [0, 1, 2]:
                raise OSError("no")
            cursor.set(item + 1)

    handle = loop.enqueue()
    with pytest.raises(OSError):
        tasks.run()
    assert tasks.retry(handle) and not tasks.retry(handle.id)
    tasks.run()
    assert ran == [0, 1, 2, 2, 3] and handle.state() == "done"


@pytest.mark.parametrize("ends_itself", ["cancel", "replace"])
def test_a_task_that_is_cancelled_or_replaced_does_not_wake(
        app: disqo.App, tasks: Capture, ran: list[Any], ends_itself: str) -> None:
    def end() -> None:
        keyed.cancel("key") if ends_itself == "cancel" else keyed.enqueue(is_old=False)

    @app.task
    def nap(is_old: bool) -> None:
        task = disqo.current_task()
        if is_old:
            task.step("end", end)
            task.sleep("nap", 60)
            ran.append("woken")

    keyed = nap.using(unique="key", replace=True)
    handle = keyed.enqueue(is_old=True)
    tasks.run()
    assert not ran and handle.state() == "gone"


def test_a_long_batch_takes_two_runs(app: disqo.App, tasks: Capture, ran: list[Any]) -> None:
    item = app.task(name="item", delay=timedelta(days=30))(lambda n: 1 / n)

    @app.task
    def publish() -> disqo.Counts:
        ran.append("start")
        return disqo.current_task().batch("all", lambda: map(item.call, range(3)), priority=5)

    handle = publish.enqueue()
    tasks.run(within=0)
    assert handle.state() == "delayed" and [job.priority for job in tasks.jobs(item)] == [5] * 3
    with pytest.raises(ZeroDivisionError):
        tasks.run()
    assert handle.result() == disqo.Counts(3, 2, 1, 0) and len(ran) == 2
