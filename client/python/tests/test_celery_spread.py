"""The transport option spread."""

import uuid
from contextlib import ExitStack
from datetime import datetime, timedelta, timezone
from pathlib import Path
from typing import Any

import pytest
from broker import Broker, until
from kombu import Producer
from test_celery import App
from test_kombu import YEAR, Connect, connect, send  # noqa: F401  connect is a fixture

from disqo.client import SECONDS_MAX


def years(node: Broker, queue: str) -> list[int]:
    """Return the TTLs of a queue's jobs."""
    jobs = node.run("JSCAN", 0, "BUSYLOOP", "QUEUE", queue)[1]
    return sorted(round(node.show(job)[b"ttl"] / YEAR) for job in jobs)


def eta(seconds: int) -> Any:
    return {"eta": (datetime.now(timezone.utc) + timedelta(seconds=seconds)).isoformat()}


def test_ttl_is_100_years_unless_the_queue_has_one(broker: Broker, connect: Connect) -> None:  # noqa: F811
    broker.run("QSET", "short", "TTL", YEAR)
    broker.run("QSET", "ordered", "TTL", SECONDS_MAX)
    connection = connect(broker, spread=True)
    for queue in "plain", "short", "ordered":
        for delay in 0, 50 * YEAR, 500 * YEAR:
            send(connection, queue, "x", headers=eta(delay))
    assert years(broker, "plain") == [100, 100, 100]
    assert years(broker, "short") == [1, 51, 100]
    assert years(broker, "ordered") == [136, 136, 136]


def test_messages_of_all_nodes_are_got_counted_and_purged(
        cluster: list[Broker], connect: Connect, monkeypatch: pytest.MonkeyPatch) -> None:  # noqa: F811
    monkeypatch.setattr("disqo.celery._MOVE_TIME", 60)
    channel = connect(cluster[0], spread=True).default_channel
    producers = [connect(node, spread=True, discover=False) for node in cluster]
    for i, producer in enumerate(producers):
        send(producer, "purged", "now")
        send(producer, "purged", "later", headers=eta(600))
        send(producer, f"got {i}", i)
        assert channel.basic_get(f"got {i}", no_ack=True).payload == i
    assert channel.basic_get("empty") is None
    assert [node.run("QLEN", "purged", "LOCAL") for node in cluster] == [1, 1, 1]
    until(lambda: channel.queue_declare("purged", passive=True).message_count == 3, "all are counted")
    assert channel.queue_purge("purged") == 6
    until(lambda: not any(node.jobs() for node in cluster), "no job is left")


def test_states_of_a_task_keep_their_order(cluster: list[Broker], connect: Connect) -> None:  # noqa: F811
    states = list(range(20))
    for state in states:
        worker = connect(cluster[1], spread=True, client_name=uuid.uuid4().hex)  # so it has a client of its own
        for queue, mode in ("transient", 1), ("persistent", 2):
            Producer(worker).publish(state, routing_key=queue, correlation_id="task", delivery_mode=mode)
    assert [node.run("QLEN", "transient", "LOCAL") for node in cluster] == [0, len(states), 0]
    assert set(years(cluster[1], "persistent")) == {136}
    channel = connect(cluster[0], spread=True).default_channel
    for queue in "transient", "persistent":
        assert [until(lambda: channel.basic_get(queue, no_ack=True), "a state").payload for _ in states] == states


def test_worker_runs_and_retries_tasks(cluster: list[Broker], tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "notes").touch()
    monkeypatch.setenv("NOTES", str(tmp_path / "notes"))
    monkeypatch.setenv("BROKER", f"disqo://{cluster[0].address}")
    monkeypatch.setenv("SPREAD", "1")
    with ExitStack() as workers:
        app = App(cluster[0], tmp_path, workers)
        app.work(concurrency=2)
        tasks = app.tasks
        assert (tasks.add.s(1, 2) | tasks.add.s(3))().get(timeout=90) == 6
        assert tasks.again.delay().get(timeout=90) == "third"
        assert tasks.app.control.inspect(["w@test"], timeout=90).ping() == {"w@test": {"ok": "pong"}}
        tasks.postponed.delay(50 * YEAR)
        scan = ("JSCAN", 0, "BUSYLOOP", "QUEUE", "celery", "STATE", "delayed", "LOCAL")
        owner, [job] = until(lambda: [(n, jobs) for n in cluster for jobs in [n.run(*scan)[1]] if jobs], "a retry")[0]
        assert round(owner.show(job)[b"ttl"] / YEAR) == 100
