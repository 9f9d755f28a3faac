"""The states of handles, and awaiting them."""

import asyncio
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from apps import app_at, serving
from broker import Broker, until

import disqo

pytestmark = pytest.mark.usefixtures("quick_stop")


def states_of(broker: Broker, task: disqo.Task[Any, Any], *commands: list[Any]) -> list[str]:
    """Enqueue a task, and return its state after each command."""
    handle = task.enqueue()
    states = [handle.state()]
    for name, *words in commands:
        broker.run(name, *words) if name == "GETJOB" else broker.run(name, handle.id, *words)
        states.append(handle.state())
    return states


def test_states(broker: Broker) -> None:
    task = app_at(broker).task(name="work")(lambda: 1)
    get = ["GETJOB", "FROM", "default"]
    assert states_of(broker, task, get, ["ACKJOB"]) == ["queued", "running", "done"]
    assert states_of(broker, task, get, ["NACK", "DELAY", 600], ["BURY"]) == ["queued", "running", "retrying", "dead"]
    assert states_of(broker, task, get, ["ACKJOB", "FAILED", "no"])[-1] == "dead"
    assert states_of(broker, task.using(keep=0), get, ["ACKJOB"])[-1] == "gone"
    assert states_of(broker, task.using(delay=600), ["DELJOB"]) == ["delayed", "gone"]


def test_states_of_a_batch(broker: Broker) -> None:
    app = app_at(broker)
    task = app.task(name="work")(lambda: 1)
    assert app.batch([], then=task.call(), delay=600).state() == "delayed"
    batch = app.batch([task.using(queue="elsewhere").call()], then=task.call())
    assert batch.state() == "queued"
    with serving(app):
        until(lambda: b'"parts":[]' in broker.show(batch.id)[b"body"], "the batch has postponed itself")
    assert batch.state() == "running"
    with serving(app, ["default", "elsewhere"]):
        assert asyncio.run(asyncio.wait_for(batch, 60)).done == 1
    assert asyncio.run(batch.state_async()) == "done"


def test_every_node_knows_the_state(cluster: list[Broker]) -> None:
    tasks = [app_at(node, discover=False).task(name="work")(lambda: 1) for node in cluster]
    queued = tasks[0].enqueue().id
    delayed = tasks[0].using(delay=600).enqueue().id
    for task in tasks:
        assert [task.handle(job).state() for job in (queued, delayed)] == ["queued", "delayed"]


def test_a_silent_node_makes_no_task_gone(cluster: list[Broker]) -> None:
    job = cluster[0].run("ADDJOB", "default", '{"task": "work"}', 0, "REPLICATE", 1).decode()
    task = app_at(cluster[1], discover=False).task(name="work")(lambda: 1)
    with cluster[0].frozen(), pytest.raises(disqo.Unanswered, match="INCOMPLETE"):
        task.handle(job).state()


def test_damaged_ids(broker: Broker) -> None:
    app = app_at(broker)
    task = app.task(name="work")(lambda: 1)
    job = next(job for job in iter(lambda: task.enqueue().id, None) if "+" in job)
    damaged = job.replace("+", " ")
    assert task.handle(damaged).state() == "queued" and app.batch_handle(damaged).id == job
    for text in job.replace("+", "%2B"), job[:-1], "":
        with pytest.raises(ValueError, match="is not the id of a job"):
            task.handle(text).state()


def test_awaiting(broker: Broker) -> None:
    app = app_at(broker)

    @app.task(maxtries=1)
    def divide(a: int, b: int) -> float:
        return a / b

    @app.task
    def quiet() -> None: ...

    async def use() -> None:
        assert await divide.enqueue(6, 3) == 2
        with pytest.raises(disqo.TaskDead, match="ZeroDivisionError"):
            await divide.enqueue(1, 0)
        with pytest.raises(ValueError, match="add keep="):
            await quiet.enqueue()
        late = divide.using(delay=600).enqueue(1, 1)
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(late, 0.05)
        assert await late.state_async() == "delayed"

    with serving(app):
        asyncio.run(use())


def test_waiting_holds_up_no_enqueue_and_no_other_result(broker: Broker) -> None:
    app = app_at(broker)
    task = app.task(name="work")(lambda: 1)
    release = threading.Event()

    async def use() -> None:
        loop = asyncio.get_running_loop()
        loop.set_default_executor(ThreadPoolExecutor(1))
        busy = loop.run_in_executor(None, release.wait)
        never = task.using(delay=600).enqueue()
        waits = [asyncio.ensure_future(task.handle(never.id)) for _ in range(200)]
        try:
            assert await asyncio.wait_for(await task.enqueue_async(), 60) == 1
            assert broker.run("INFO", "clients")["connected_clients"] < 60
        finally:
            release.set()
        never.cancel()
        assert all(isinstance(e, disqo.TaskGone) for e in await asyncio.gather(*waits, return_exceptions=True))
        await busy

    with serving(app):
        asyncio.run(use())


def test_awaiting_outlasts_a_restart(broker: Broker) -> None:
    app = app_at(broker)
    handle = app.task(name="work")(lambda: 1).enqueue()

    async def use() -> None:
        broker.stop()
        waiting = asyncio.ensure_future(handle)
        assert not (await asyncio.wait([waiting], timeout=1.5))[0]
        broker.start()
        with serving(app):
            assert await waiting == 1

    asyncio.run(use())


@pytest.mark.parametrize("is_async", [False, True])
def test_a_task_that_returns_a_handle_does_not_wait_for_it(broker: Broker, is_async: bool) -> None:
    app = app_at(broker)
    later = app.task(name="later", delay=600)(lambda: 1)

    async def start() -> Any:
        return await later.enqueue_async()

    first = app.task(name="first")(start if is_async else lambda: later.enqueue())
    with serving(app):
        handle = first.enqueue()
        until(lambda: handle.state() == "done", "the first task is done")
