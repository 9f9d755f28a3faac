"""Batches with real brokers."""

import asyncio
from collections.abc import Iterator
from datetime import datetime, timedelta, timezone
from typing import Any

import pytest
from albums import Album
from apps import reason, serving
from broker import Broker, until

import disqo
from disqo import Counts, FailedTask
from disqo._tasks.batch_adding import Adder
from disqo._tasks.batch_keys import KeyBudget
from disqo._tasks.batch_rounds import Batch
from disqo._tasks.batch_state import read_state
from disqo.job import jobs_of
from disqo.task_format import read_body

pytestmark = pytest.mark.usefixtures("quick_stop")


@pytest.fixture
def album(broker: Broker) -> Album:
    return Album(broker)


def take(client: disqo.Client, queue: str = "final") -> Batch:
    """Get a batch as a worker does, to run its rounds by hand."""
    [job] = jobs_of(client._getjob([queue], 1, 60, False))
    return Batch(client, KeyBudget(), job, read_state(read_body(job.body).args), {})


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
    [failed] = album.failed
    assert failed == FailedTask(ids[1], 1, "resize", {"image": -1}, failed.reason)
    assert "no such image" in (failed.reason or "")


def test_final_task_gets_a_limited_list_of_dead_tasks(album: Album, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("disqo._tasks.batch_state.FAILED_MAX", 2)
    batch = album.app.batch([album.resize.call(-1)] * 3, then=album.notify.using(queue="later").call(), queue="final")
    with serving(album.app):
        assert batch.result(60) == Counts(3, 0, 3, 0)
    deleted, kept = album.state(batch)["failed"]
    for _ in range(2):  # the first one leaves a finished job
        album.broker.run("DELJOB", deleted)
    with serving(album.app, "later"):
        until(lambda: album.notified, "the final task runs")
    assert album.failed[0] == FailedTask(deleted)
    assert [(task.id, task.task) for task in album.failed[1:]] == [(kept, "resize")]


def test_priority(album: Album) -> None:
    def priorities(batch: disqo.BatchHandle) -> list[Any]:
        state = album.state(batch)
        own = album.broker.show(batch.id)[b"priority"]
        return [own, *(part["options"].get("priority") for part in (*state["parts"], state["then"]))]

    urgent = album.resize.using(priority=3)
    then = album.notify.call()
    assert priorities(album.app.batch([album.resize.call(1), urgent.call(2)], then=then, priority=7)) == [7, 7, 3, 7]
    assert priorities(album.app.batch([urgent.call(2)], then=then)) == [1024, 3, None]
    assert priorities(album.app.batch([urgent.call(2)], then=then, queue="images")) == [3, 3, None]
    assert priorities(asyncio.run(album.app.batch_async([], then=then, priority=0))) == [0, 0]
    with pytest.raises(disqo.DisqoError, match="priority is from 0"):
        album.batch([], priority=-1)


def test_urgent_batch_overtakes_a_backlog(album: Album) -> None:
    for _ in range(20):
        album.resize.enqueue(0)
    album.batch([1, 2], queue="images", priority=1)
    client = disqo.Client(album.broker.address)
    take(client, "images").run_round(1, lambda: True)
    jobs = jobs_of(client._getjob(["images"], 3, 5, False))
    assert [read_body(job.body).args["image"] for job in jobs] == [1, 2, 0]


def test_empty_batch_and_middleware(album: Album) -> None:
    enqueued: list[str] = []
    ran: list[Any] = []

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


def test_repeated_steps_add_nothing_twice(album: Album) -> None:
    batch = album.batch(range(3))
    client = disqo.Client(album.broker.address)
    for _ in range(2):  # as if each worker had been killed before it saved the ids
        assert Adder(client, KeyBudget(), batch.id, read_state(album.state(batch))).add_step()
        with serving(album.app, "images"):
            until(lambda: len(album.resized) == 3, "the tasks run")
    with serving(album.app):
        assert batch.result(60) == Counts(3, 3, 0, 0)
        until(lambda: album.notified, "the final task runs")
    assert sorted(album.resized) == [0, 1, 2] and len(album.notified) == 1
    assert album.broker.run("QLEN", "final") == album.broker.run("QLEN", "images") == 0


def test_batch_runs_before_its_first_save(album: Album) -> None:
    batch = album.batch(range(3))
    take(disqo.Client(album.broker.address))
    album.broker.run("NACK", batch.id, "FREE", "DELAY", 15)
    assert batch.state() == "running"


def test_cancel(album: Album) -> None:
    batch = album.batch(range(3))
    album.start(batch)
    followed = take(disqo.Client(album.broker.address))
    assert batch.cancel() and not batch.cancel()
    followed.run_round(1, lambda: True)  # this worker has not heard of it yet, and finds that all tasks are gone
    assert followed.is_over and album.broker.jobs() == 0
    with pytest.raises(disqo.TaskGone):
        batch.progress()


def test_cancelling_a_young_batch_leaves_one_step(album: Album, monkeypatch: pytest.MonkeyPatch) -> None:
    batch = album.batch(range(3000))
    followed = take(disqo.Client(album.broker.address))
    followed.run_round(1, lambda: True)
    delete = album.app._client.cancel

    def add_more_and_delete(job: str) -> bool:
        followed.run_round(1, lambda: True)
        return delete(job)

    monkeypatch.setattr(album.app._client, "cancel", add_more_and_delete)
    assert batch.cancel() and album.broker.run("QLEN", "images") == 0
    followed.run_round(1, lambda: True)
    assert followed.is_over and album.broker.run("QLEN", "images") == 500


def test_cancel_can_be_repeated_after_it_has_deleted_only_the_batch(album: Album) -> None:
    batch = album.batch(range(3))
    album.start(batch)
    album.broker.run("DELJOB", batch.id, "UNFINISHED", "CLUSTER")
    assert not batch.cancel() and album.broker.jobs() == 0


def test_only_refused_tasks_are_added_again(album: Album, monkeypatch: pytest.MonkeyPatch) -> None:
    batch = album.batch(range(5))
    state = read_state(album.state(batch))
    adder = Adder(disqo.Client(album.broker.address), KeyBudget(), batch.id, state)
    full = disqo.OutOfMemory("OOM")
    with monkeypatch.context() as patch:
        patch.setattr(adder, "_add", lambda _: [b"a", full, b"c", full, full])
        assert adder.add_step() and not adder.has_step()
    assert [(part.first, len(part.bodies)) for part in state.parts] == [(1, 1), (3, 2)]
    adder.begin_pass()
    for queued in 1, 3:  # at first, the queue gets only one task
        assert adder.add_step() and album.broker.run("QLEN", "images") == queued
    assert [album.broker.show(job)[b"unique"][-2:] for job in state.waiting[2:]] == [b":1", b":3", b":4"]


def test_finished_batch_keeps_only_what_was_asked_for(album: Album) -> None:
    @album.app.task(queue="images")
    def measure() -> int:
        return 7

    album.broker.run("QSET", "archive", "KEEP", 60)
    calls = [album.resize.call(i) for i in range(600)]
    calls += [measure.call(), album.resize.using(keep=60).call(1), album.resize.using(queue="archive").call(1)]
    with serving(album.app, ["final", "images", "archive"]):
        assert album.app.batch(calls, then=album.notify.call(), clean_up=True).result(60) == Counts(603, 603, 0, 0)
        until(lambda: album.broker.run("INFO")["finished_jobs"] == 4, "only three tasks and the batch stay")
    assert album.broker.run("INFO")["used_memory_keys"] < 2000


def test_batch_deletes_nothing_unless_asked(album: Album) -> None:
    with serving(album.app):
        album.batch(range(5)).result(60)
    assert album.broker.run("INFO")["finished_jobs"] == 6


def test_kept_tasks_of_many_batches_leave_few_keys(album: Album, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("disqo._tasks.batch_keys._LEFT_MAX", 10)
    album.broker.run("QSET", "images", "KEEP", 60)

    def memory_of_a_batch() -> Any:
        before = album.broker.run("INFO")["used_memory_keys"]
        album.batch(range(50)).result(60)
        return album.broker.run("INFO")["used_memory_keys"] - before

    with serving(album.app):
        assert memory_of_a_batch() > 5000
        until(lambda: memory_of_a_batch() < 1000, "the tasks reserve no keys")


def test_finished_tasks_are_deleted_at_all_nodes(cluster: list[Broker]) -> None:
    album = Album(cluster[0])
    with serving(album.app):
        assert album.batch(range(20), clean_up=True).result(60) == Counts(20, 20, 0, 0)
        until(lambda: [node.run("INFO")["finished_jobs"] for node in cluster] == [1] * 3, "only the batch stays")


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
    broker.run("ACL", "SETUSER", "ann", "on", ">pw", "~final", "~images", "+@consume", "+show", "+addjob", "+waitjob")
    album = Album(broker, username="ann", password="pw")
    calls = [album.resize.call(0), album.resize.using(queue="other").call(1)]
    batch = album.app.batch(calls, then=album.notify.call())
    with serving(album.app):
        until(lambda: "the batch cannot go on" in reason(broker, batch.id), "the batch fails")
        assert broker.show(batch.id)[b"tries"] > 0 and len(album.state(batch)["parts"]) == 1
        broker.run("ACL", "SETUSER", "ann", "~other")
        with serving(album.app, "other"):
            assert batch.result(60) == Counts(2, 2, 0, 0)


def test_worker_without_the_right_to_show(broker: Broker) -> None:
    broker.run("ACL", "SETUSER", "ann", "on", ">pw", "~*", "+@consume", "+addjob", "+waitjob")
    album = Album(broker, username="ann", password="pw")
    with serving(album.app):
        assert album.batch(range(30)).result(60) == Counts(30, 30, 0, 0)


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


def test_batch_survives_the_loss_of_a_node(cluster: list[Broker]) -> None:
    album = Album(cluster[0])
    with serving(album.app, handlers=10):
        batch = album.batch(range(1200))
        until(lambda: len(album.resized) > 300, "the batch is under way")
        cluster[2].kill()
        assert batch.result(100) == Counts(1200, 1200, 0, 0)
    assert set(album.resized) == set(range(1200))
