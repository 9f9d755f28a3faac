"""Steps that wait for a batch."""

import json
import time
import uuid
from collections.abc import Iterator
from typing import Any

import pytest
from apps import reason, serving
from broker import Broker, until
from stepping import add, steps_of, when
from wire import Wire

import disqo
from disqo import Counts


def waiting_for(broker: Broker, app: disqo.App, batch: str, waited: float = 0) -> disqo.Handle[Counts]:
    """Add a task that has begun to wait for a job, as for a batch of three tasks."""
    @app.task
    def wait() -> Counts:
        return disqo.current_task().batch("all", [])

    entry = {"batch": batch, "total": 3, "since": time.time() - waited, "yield": True}
    return wait.handle(add(broker, json.dumps({"task": "wait", "steps": {"all": entry}}), "BACKOFF", 600, 600))


@pytest.mark.parametrize("is_ordered", [False, True])
def test_one_handler_is_enough(broker: Broker, app: disqo.App, wire: Wire, is_ordered: bool) -> None:
    listed: list[int] = []
    if is_ordered:
        broker.run("QSET", "default", "ORDERED")

    @app.on_enqueue
    def mark(message: disqo.Message) -> Iterator[None]:
        message.headers["from"] = disqo.current_task().job.id
        yield

    @app.task
    def item(n: int) -> None:
        assert disqo.current_task().headers == {"from": handle.id}
        if n == 2 and not is_ordered:
            raise disqo.Bury("no")

    async def calls() -> list[disqo.Call]:
        listed.append(1)
        return [item.call(n) for n in range(3)]

    @app.task
    async def publish() -> list[Counts]:
        task = disqo.current_task()
        return [await task.batch_async("none", []), await task.batch_async("all", calls)]

    handle = publish.enqueue()
    with serving(app, handlers=1):
        counts = handle.result(30)
    assert counts == [Counts(0, 0, 0, 0), Counts(3, 3, 0, 0) if is_ordered else Counts(3, 2, 1, 0)] and listed == [1]
    [words] = [words for write in wire.having("ADDJOB") for words in write if "disqo.batch" in "".join(words)]
    key = uuid.uuid5(uuid.NAMESPACE_URL, f"disqo:{handle.id}:all")
    assert words[-5:] == ["UNIQUE", str(key), "FOR", "3600", "FOLLOWUP"]


@pytest.mark.parametrize("group, queue, item_queue, item_group, yields", [
    (None, "other", "other", None, False), (None, None, "other", None, True), (None, "other", "default", None, True),
    ("g", None, "default", "h", False), ("g", "other", "default", "g", True), ("g", "other", "other", "g", False),
])
def test_an_ordered_task_yields_only_to_its_own_batch(
        broker: Broker, app: disqo.App, group: str | None, queue: str | None, item_queue: str,
        item_group: str | None, yields: bool) -> None:
    broker.run("QSET", "default", "ORDERED")
    item = app.task(name="item", queue=item_queue, group=item_group)(lambda: None)
    wait = app.task(name="wait", group=group)(lambda: disqo.current_task().batch("all", [item.call()], queue=queue))
    job = wait.enqueue().id
    with serving(app, "default"):
        assert until(lambda: steps_of(broker, job), "the batch is added")["all"]["yield"] is yields


def test_a_paused_queue_uses_no_try(broker: Broker, app: disqo.App) -> None:
    broker.run("PAUSE", "other", "in")
    item = app.task(name="item")(lambda: None)
    job = app.task(name="t")(lambda: disqo.current_task().batch("all", [item.call()], queue="other")).enqueue().id
    with serving(app):
        shown = when(broker, job, "delayed")
        assert shown[b"tries"] == 0 and 1000 < shown[b"next-requeue-within"] <= 5000 and not steps_of(broker, job)
        broker.run("PAUSE", "other", "none")
        broker.run("ENQUEUE", job)
        until(lambda: steps_of(broker, job), "the batch is added")


def test_a_full_node_uses_no_try(broker: Broker, app: disqo.App, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: Any) -> str:
        raise disqo.OutOfMemory("OOM command not allowed")

    item = app.task(name="item")(lambda: None)
    job = app.task(name="t")(lambda: disqo.current_task().batch("all", [item.call()])).enqueue().id
    monkeypatch.setattr(app._registry.store, "add", refuse)
    with serving(app):
        assert when(broker, job, "delayed")[b"tries"] == 0


@pytest.mark.parametrize("waited, pause", [(39, 10), (3600, 30)])
def test_a_waiting_task_is_delayed_until_its_batch_is_cancelled(
        broker: Broker, app: disqo.App, waited: int, pause: int) -> None:
    item = app.task(name="item")(lambda: None)
    batch = app.batch([item.call()], then=item.call(), queue="other")
    handle = waiting_for(broker, app, batch.id, waited)
    with serving(app):
        assert abs(when(broker, handle.id, "delayed")[b"next-requeue-within"] / 1000 - pause) < 3
        assert handle.state() == "delayed"
        batch.cancel()
        broker.run("ENQUEUE", handle.id)
        assert handle.result(30) == Counts(3, 0, 0, 3)


def test_a_batch_that_is_no_longer_kept_is_unknown(broker: Broker, app: disqo.App) -> None:
    batch = broker.run("ADDJOB", "other", "x", 0).decode()
    broker.run("DELJOB", batch)
    handle = waiting_for(broker, app, batch)
    with serving(app):
        assert handle.result(30) == Counts(3, 0, 0, 3)


def test_a_dead_batch_fails_the_task(broker: Broker, app: disqo.App) -> None:
    batch = broker.run("ADDJOB", "other", "x", 0).decode()
    broker.run("BURY", batch, "REASON", "no rights")
    handle = waiting_for(broker, app, batch)
    with serving(app):
        assert when(broker, handle.id, "delayed")[b"tries"] == 1
    assert "is dead: no rights; retry the batch first" in reason(broker, handle.id) and handle.state() == "retrying"


@pytest.mark.usefixtures("quick_stop")
def test_a_batch_on_a_silent_node_is_not_gone(cluster: list[Broker]) -> None:
    batch = cluster[2].run("ADDJOB", "other", "x", 0, "REPLICATE", 1).decode()
    errors: list[Any] = []
    with disqo.Client(cluster[0].address) as client:
        app = disqo.App(client)
        waiting_for(cluster[0], app, batch, 3600)
        cluster[2].kill()
        with serving(app, done=lambda job, seconds, error: errors.append(error)):
            until(lambda: errors, "the task has looked at its batch")
    assert isinstance(errors[0], disqo.Suspended) and "waits for the batch" in str(errors[0])
