"""Batches with real brokers."""

import asyncio
import json
from datetime import datetime, timedelta, timezone
from typing import Any, Dict, Iterator, List

import pytest
from apps import app_at, reason, serving
from broker import Broker, until

import disqo
from disqo import Counts
from disqo._tasks import batch_steps
from disqo._tasks.batch_state import State
from disqo.task_format import read_body
from disqo.worker import jobs_of

pytestmark = pytest.mark.usefixtures("quick_stop")


class Album:
    """An app whose batches are in the queue "final", and their tasks in "images"."""

    def __init__(self, broker: Broker, **options: Any) -> None:
        self.broker = broker
        self.app = app_at(broker, **options)
        self.resized: List[int] = []
        self.notified: List[Any] = []

        @self.app.task(queue="images")
        def resize(image: int) -> None:
            if image < 0:
                raise disqo.Bury("no such image")
            self.resized.append(image)

        @self.app.task(queue="final")
        def notify() -> None:
            self.notified.append(disqo.current_task().counts)

        self.resize = resize
        self.notify = notify

    def batch(self, images: Any, **options: Any) -> disqo.BatchHandle:
        return self.app.batch([self.resize.call(i) for i in images], then=self.notify.call(), **options)

    def state(self, batch: disqo.BatchHandle) -> Dict[str, Any]:
        return json.loads(self.broker.show(batch.id)[b"body"])["args"]

    def start(self, batch: disqo.BatchHandle) -> List[str]:
        """Let a worker add a batch's tasks, and return their ids."""
        with serving(self.app, "final"):
            return until(lambda: self.state(batch)["waiting"], "the tasks are added")


@pytest.fixture
def album(broker: Broker) -> Album:
    return Album(broker)


def test_format(album: Album) -> None:
    at = datetime(2040, 1, 1, tzinfo=timezone.utc)
    calls = [album.resize.call(i) for i in range(501)] + [album.resize.using(at=at, backoff=(1, 2.5)).call(9)]
    batch = album.app.batch(calls, then=album.notify.call(), delay=timedelta(hours=1), unique="k")
    shown = album.broker.show(batch.id)
    assert shown[b"body"].startswith(
        b'{"task":"disqo.batch","args":{"total":502,"done":0,"dead":0,"unknown":0,"changed":0,"then":{"queue":"final",')
    names = b"queue", b"retry", b"max-tries", b"keep", b"delay"
    assert [shown[name] for name in names] == [b"final", 30, 25, 86400, 3600] and shown[b"ttl"] > 7 * 86400
    parts = album.state(batch)["parts"]
    assert [(part["first"], len(part["bodies"])) for part in parts] == [(0, 500), (500, 1), (501, 1)]
    assert parts[2] == {"queue": "images", "options": {"at": 2208988800, "backoff": [1, 3]}, "first": 501,
                        "bodies": ['{"task":"resize","args":{"image":9}}']}
    assert album.batch([], unique="k").id == batch.id


@pytest.mark.parametrize("decode", [False, True])
def test_dead_and_cancelled_tasks_are_counted(broker: Broker, decode: bool) -> None:
    album = Album(broker, decode_responses=decode)
    batch = album.batch([0, -1, *range(2, 120)])
    ids = album.start(batch)
    shown = broker.show(ids[3])
    assert [shown[name] for name in (b"unique", b"keep", b"max-tries")] == [f"{batch.id}:3".encode(), 86400, 10]
    assert album.resize.handle(ids[0]).cancel()
    with serving(album.app, "images"):
        until(lambda: batch.progress() == Counts(120, 118, 1, 1), "progress is fresh without a worker for the batch")
    with serving(album.app):
        assert album.app.batch_handle(batch.id).result(60) == Counts(120, 118, 1, 1) == batch.progress()
        until(lambda: album.notified, "the final task runs")
    assert album.notified == [Counts(120, 118, 1, 1)] and not batch.cancel()


def test_empty_batch_and_middleware(album: Album) -> None:
    enqueued: List[str] = []
    ran: List[Any] = []

    @album.app.on_enqueue
    def inject(message: disqo.Message) -> Iterator[None]:
        enqueued.append(message.task)
        message.headers["n"] = str(len(enqueued))
        yield

    @album.app.on_run
    def extract(message: disqo.Message) -> Iterator[None]:
        ran.append((message.task, message.headers["n"]))
        yield

    with serving(album.app):
        assert asyncio.run(album.app.batch_async([], then=album.notify.call())).result(60) == Counts(0, 0, 0, 0)
        album.batch([7])
        until(lambda: len(album.notified) == 2, "the final tasks run")
    assert sorted(ran) == [("notify", "1"), ("notify", "3"), ("resize", "2")]


def test_repeated_deliveries_add_nothing_twice(album: Album) -> None:
    batch = album.batch(range(3))
    client = disqo.Client(album.broker.address)
    [job] = jobs_of(client.getjob(["final"], 1, 5, False, tries=True))
    with pytest.raises(disqo.Postpone):
        batch_steps.Delivery(client, job, read_body(job.body)).run()
    with serving(album.app, "images"):
        until(lambda: len(album.resized) == 3, "the tasks run")
    for _ in range(2):  # as if each earlier worker had been killed before its report
        batch_steps.Delivery(client, job, read_body(job.body)).run()
    client.tell("NACK", [job.delivery], "FREE")
    with serving(album.app):
        assert batch.result(60) == Counts(3, 3, 0, 0)
        until(lambda: album.notified, "the final task runs")
    assert sorted(album.resized) == [0, 1, 2] and len(album.notified) == 1
    assert album.broker.run("QLEN", "final") == album.broker.run("QLEN", "images") == 0


def test_cancel(album: Album) -> None:
    batch = album.batch(range(3))
    album.start(batch)
    client = disqo.Client(album.broker.address)
    [job] = jobs_of(client.getjob(["final"], 1, 60, False, tries=True))
    assert batch.cancel() and not batch.cancel()
    with pytest.raises(disqo.Postpone):  # this worker has not heard of it yet, and finds that all tasks are gone
        batch_steps.Delivery(client, job, read_body(job.body)).run()
    assert album.broker.jobs() == 0
    with pytest.raises(disqo.TaskGone):
        batch.progress()


def test_paused_queue_holds_up_only_its_own_tasks(album: Album) -> None:
    album.broker.run("PAUSE", "images", "IN")
    album.broker.run("QSET", "other", "MAXTRIES", 2)
    calls = [album.resize.call(i) for i in range(600)] + [album.resize.using(queue="other", delay=1).call(600)]
    batch = album.app.batch(calls, then=album.notify.call())
    [other] = album.start(batch)
    assert album.broker.show(other)[b"max-tries"] == 2
    assert len(album.state(batch)["parts"]) == 2 and album.broker.show(batch.id)[b"tries"] == 0
    album.broker.run("PAUSE", "images", "NONE")
    with serving(album.app, ["final", "images", "other"]):
        assert batch.result(60) == Counts(601, 601, 0, 0)


def test_limited_worker_fails_with_the_reason_and_goes_on(broker: Broker) -> None:
    broker.run("ACL", "SETUSER", "ann", "on", ">pw", "~final", "~images", "+@consume", "+show", "+addjob")
    album = Album(broker, username="ann", password="pw")
    batch = album.batch(range(3))
    with serving(album.app):
        assert "waitjob" in until(lambda: reason(broker, batch.id), "the batch fails").lower()
        assert len(album.state(batch)["waiting"]) == 3, "it has saved its state"
        broker.run("ACL", "SETUSER", "ann", "+waitjob")
        assert batch.result(60) == Counts(3, 3, 0, 0)


def test_slow_tasks_do_not_hide_the_others() -> None:
    state = State(5, waiting=list("abcde"))
    state.count({"b": "done", "d": "gone"})
    assert (state.waiting, state.counts()) == (list("eac"), Counts(5, 1, 0, 1))


def test_refusals(album: Album) -> None:
    @album.app.task
    def store(data: str) -> None: ...

    for message, calls in [
        ("at most 10,000", [album.resize.call(1)] * 10_001),
        ("cannot have a key", [album.resize.using(unique="k").call(1)]),
        ("longer than its delay", [album.resize.using(ttl=1, delay=100).call(1)]),
        ("at most the longest", [album.resize.using(backoff=(100, 1)).call(1)]),
        ("more than 512 bytes", [album.resize.using(group="g" * 513).call(1)]),
        (r"task\.call", [album.resize.enqueue(1)]),
        ("pass ids instead", [store.call("x" * 1_000_000)] * 5),
        ("pass ids instead", [store.call("x" * 1_000_000)] * 40),
    ]:
        with pytest.raises(disqo.DisqoError, match=message):
            album.app.batch(calls, then=album.notify.call())


def test_batch_survives_the_loss_of_a_node(cluster: List[Broker]) -> None:
    album = Album(cluster[0])
    with serving(album.app, handlers=10):
        batch = album.batch(range(1200))
        until(lambda: len(album.resized) > 300, "the batch is under way")
        cluster[2].kill()
        assert batch.result(100) == Counts(1200, 1200, 0, 0)
    assert set(album.resized) == set(range(1200))
