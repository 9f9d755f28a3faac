"""Groups, and the settings of queues: with Client and Worker, and with real workers of Celery."""

import os
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from broker import Broker, until
from kombu.exceptions import OperationalError
from test_celery import _load, _worker
from test_failures import DAY, OOM, intercepted, raising, work

import disqo


def job_ids(broker: Broker, queue: str, *words: str) -> list[str]:
    return [job.decode() for job in broker.run("JSCAN", 0, "BUSYLOOP", "QUEUE", queue, *words)[1]]


def test_groups_and_quotas(broker: Broker) -> None:
    client = disqo.Client(broker.address)
    broker.run("QSET", "q", "MAXJOBS", 3)
    client.add_many("q", ["1", "2"], group="ann")
    client.add("q", "3")
    with pytest.raises(disqo.QueueFull):
        client.add("q", "4")
    client.add("q", "5", followup=True)
    groups = []
    work(client, "q", lambda job: groups.append(job.group()), 4)
    assert groups == ["ann", "ann", None, None]


def test_a_group_rests(broker: Broker, caplog: pytest.LogCaptureFixture) -> None:
    client = disqo.Client(broker.address)
    broker.run("QSET", "fair", "FAIR")
    for queue, others in ("fair", [b"bob"]), ("plain", [b"ann", b"bob"]):
        for group in "ann", "ann", "bob":
            client.add(queue, group, group=group)
        job = disqo.job.jobs_of(client._getjob([queue], 1, 0, False))[0]
        leases = disqo._worker.leases.Leases(client)
        disqo._worker.failures.postpone(client, leases, job.delivery, 0, 60, group=True)
        assert [row[2] for row in broker.run("GETJOB", "NOHANG", "COUNT", 9, "FROM", queue)] == others
    assert caplog.text.count("postponed without its group") == 1


def test_a_successor_keeps_the_group(broker: Broker, monkeypatch: pytest.MonkeyPatch) -> None:
    client = disqo.Client(broker.address)
    first = client.add("q", "x", group="ann")
    with intercepted(monkeypatch, {"NACK": [OOM]}):
        work(client, "q", raising(disqo.Postpone(2 * DAY, group=True)))
    [successor] = job_ids(broker, "q", "STATE", "active")
    assert successor != first and broker.show(successor)[b"group"] == b"ann"


def test_the_ttl_of_the_queue_counts_after_a_delay(broker: Broker) -> None:
    broker.run("QSET", "q", "TTL", 600)
    broker.run("ACL", "SETUSER", "limited", "on", ">pw", "~q", "+addjob")
    for options in {}, {"username": "limited", "password": "pw"}:
        job = disqo.Client(broker.address, **options).add("q", "x", delay=3600)
        assert broker.show(job)[b"ttl"] == pytest.approx(4200, abs=60)


def test_an_outage_is_not_taken_for_a_queue_without_settings(broker: Broker) -> None:
    client = disqo.Client(broker.address)
    broker.run("QSET", "q", "ORDERED")
    broker.stop()
    assert client.settings("q") == {}
    broker.start()
    assert "ordered" in client.settings("q")


@pytest.fixture
def celery(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Callable[..., Any]]:
    """Return a function that starts a worker at each of some nodes, and returns the tasks."""
    (tmp_path / "notes").touch()
    monkeypatch.setenv("NOTES", str(tmp_path / "notes"))

    def start(broker: Broker, *workers_at: Broker, module: str = "groups") -> Any:
        for n, node in enumerate(workers_at):
            monkeypatch.setenv("BROKER", f"disqo://{node.address}")
            workers.enter_context(_worker(module, tmp_path / f"w{n}.log", f"w{n}", 2))
        monkeypatch.setenv("BROKER", f"disqo://{broker.address}")
        return _load(module)

    with ExitStack() as workers:
        yield start


def notes(group: str) -> list[str]:
    lines = Path(os.environ["NOTES"]).read_text(encoding="utf-8").splitlines()
    return [line.partition(" ")[2] for line in lines if line.startswith(group + " ")]


def test_celery_sets_groups_and_follows_defaults(broker: Broker, celery: Callable[..., Any]) -> None:
    broker.run("QSET", "celery", "TTL", 600, "RETRY", 7, "MAXTRIES", 3, "KEEP", 9, "MAXJOBS", 3, "ORDERED")
    tasks = celery(broker)
    for options in {"countdown": 60}, {"priority": 3}:
        with pytest.raises(OperationalError, match="ORDERED"):
            tasks.declared.apply_async(**options)
    tasks.routed.delay("ann")
    tasks.declared.delay()
    tasks.declared.apply_async(MessageGroupId=7)
    with pytest.raises(disqo.QueueFull):
        tasks.declared.delay()
    jobs = [broker.show(job) for job in job_ids(broker, "celery")]
    assert {job[b"group"] for job in jobs} == {b"ann", b"reports", b"7"}
    assert {(job[b"retry"], job[b"max-tries"], job[b"keep"], job[b"ttl"] <= 600) for job in jobs} == {(7, 3, 9, True)}


def test_celery_keeps_the_order_through_retries(cluster: list[Broker], celery: Callable[..., Any]) -> None:
    cluster[0].run("QSET", "celery", "ORDERED")
    tasks = celery(cluster[0], *cluster)
    for name, failures in ("a", 0), ("b", 2), ("c", 9), ("d", 0):
        for group in "ann", "bob":
            tasks.step.apply_async((name, failures), MessageGroupId=group)
    for group in "ann", "bob":
        until(lambda: "d done" in notes(group), "the last task is done")
        assert notes(group) == ["a try 0", "a done", "b try 0", "b try 1", "b try 2", "b done",
                                "c try 0", "c try 1", "c try 2", "d try 0", "d done"]
    until(lambda: not job_ids(cluster[0], "celery"), "no job is left")


def test_celery_keeps_the_group_in_retries_and_chains(broker: Broker, celery: Callable[..., Any]) -> None:
    broker.run("QSET", "celery", "FAIR")
    tasks = celery(broker, broker)
    (tasks.step.si("a", 1) | tasks.step.si("b").set(countdown=2)).apply_async(MessageGroupId="ann")
    until(lambda: "b done" in notes("ann"), "the chain is done")
    assert notes("ann") == ["a try 0", "a try 1", "a done", "b try 0", "b done"]
