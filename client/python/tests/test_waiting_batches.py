"""A worker follows its batches in the background."""

import threading
from typing import Any

import pytest
from albums import Album
from apps import serving
from broker import Broker, until

import disqo
from disqo import Counts
from disqo._tasks.batch_count import Count

pytestmark = pytest.mark.usefixtures("quick_stop")


class Deliveries(list[str]):
    """The ids of the batches that a worker has got. It is that worker's done."""

    def __call__(self, job: disqo.Job, *_: Any) -> None:
        if job.body.startswith(b'{"task":"disqo.batch"'):
            self.append(job.id)


@pytest.fixture
def album(broker: Broker) -> Album:
    return Album(broker)


@pytest.mark.parametrize("limit", [("RATE", 50, 1), ("ACTIVE", 1), ("ORDERED",)])
def test_batch_is_delivered_once_and_holds_up_no_task(album: Album, limit: Any) -> None:
    album.broker.run("QSET", "images", *limit)
    deliveries = Deliveries()
    with serving(album.app, done=deliveries):
        batch = album.batch(range(10), queue="images")
        assert batch.result(60) == Counts(10, 10, 0, 0)
    assert deliveries == [batch.id]


def test_batch_stays_parked_until_its_worker_stops(album: Album, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("disqo._tasks.batch_follower._PARK_EVERY", 0.01)
    monkeypatch.setattr("disqo._tasks.batch_follower.PARK_TIME", 3600)
    batch = album.batch([1])
    with serving(album.app, "final"):
        until(lambda: (album.broker.show(batch.id)[b"next-requeue-within"] or 0) > 60_000, "it is parked again")
    until(lambda: album.broker.show(batch.id)[b"state"] == b"queued", "it is back in its queue")


def test_counts_follow_a_backlog_of_the_own_tasks(album: Album) -> None:
    go_on = threading.Event()

    @album.app.task(queue="final")
    def step(number: int) -> None:
        if number >= 5:
            assert go_on.wait(60)

    batch = album.app.batch([step.call(i) for i in range(50)], then=album.notify.call())
    with serving(album.app, "final", handlers=1):
        until(lambda: album.state(batch)["done"] == 5, "the counts move while the only handler is busy")
        go_on.set()
        assert batch.result(60) == Counts(50, 50, 0, 0)


def test_quick_tasks_behind_slow_ones_are_counted(album: Album) -> None:
    slow = [album.resize.using(delay=3600).call(0)] * 901
    batch = album.app.batch([*slow, album.resize.call(1), *slow[:7], album.resize.call(2)], then=album.notify.call())
    with serving(album.app):
        until(lambda: album.state(batch)["done"] == 2, "both are counted")


def test_each_task_has_its_turn_and_leads_to_its_neighbours(cluster: list[Broker]) -> None:
    jobs = disqo.Client(cluster[0].address).add_many("q", ["x"] * 100, keep=60, replicate=1)
    ended = {jobs[37], *jobs[60:70]}
    cluster[0].run("ACKJOB", *ended)
    client = disqo.Client(cluster[1].address, discover=False)  # this node has no copies
    found = []
    for turn in range(10):
        count = Count(client)
        count.run(jobs, probes=10, turn=turn)
        found.append(set(count.statuses))
    assert found == [ended if turn == 7 else set(jobs[60:70]) for turn in range(10)]


def test_many_batches_occupy_no_handler(album: Album) -> None:
    batches = [album.batch([i]) for i in range(200)]
    album.notify.enqueue()
    deliveries = Deliveries()
    with serving(album.app, "final", handlers=1, done=deliveries):
        until(lambda: album.notified == [None], "a task behind the batches runs")
        with serving(album.app, "images"):
            assert {batch.result(60) for batch in batches} == {Counts(1, 1, 0, 0)}
    assert sorted(deliveries) == sorted(batch.id for batch in batches)


def test_full_worker_lets_idle_batches_come_again(album: Album, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("disqo._tasks.batch_follower._BATCHES_MAX", 2)
    monkeypatch.setattr("disqo._tasks.batch_follower.PARK_TIME", 1)
    monkeypatch.setattr("disqo._tasks.batch_follower._PARK_EVERY", 0.1)
    monkeypatch.setattr("disqo._tasks.batch_rounds.Batch.park_command",
                        lambda batch, _: ("NACK", batch._delivery, "FREE", "DELAY", 1))
    batches = [album.batch([i]) for i in range(6)]
    deliveries = Deliveries()
    with serving(album.app, "final", done=deliveries):
        until(lambda: album.broker.run("QLEN", "images") == 6, "all batches have had a turn")
        until(lambda: len(deliveries) > 6, "some have come again")
        with serving(album.app, "images"):
            assert {batch.result(60) for batch in batches} == {Counts(1, 1, 0, 0)}


def test_batches_do_not_count_for_max_tasks(album: Album) -> None:
    for i in range(3):
        album.batch([i])
    album.notify.enqueue()
    worker = album.app.worker("final", handlers=1)
    worker._shift.starts_max = 1
    worker.run()
    assert album.notified == [None]
