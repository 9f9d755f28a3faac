"""What becomes of Celery's tasks on queues with settings. All tests share one broker and one worker."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest
from broker import Broker, until
from celery import chord
from test_celery import _load, _worker
from test_groups import job_ids

import disqo
from disqo._connections.replies import fields

GENEROUS = {setting.split()[0].lower(): setting for setting in (
    "TTL 3600", "RETRY 600", "MAXTRIES 100", "BACKOFF 1 1", "KEEP 3600", "ONEXPIRE dead", "MAXJOBS 1000",
    "MAXBYTES 100mb", "GROUPMAXJOBS 1000", "RATE 1000 1 BURST 100", "ACTIVE 100", "BREAKER 100 100", "FAIR",
    "GROUPRATE 1000 1", "GROUPACTIVE 100", "ORDERED")}
QUEUES = {**GENEROUS, "history": "KEEP 3600 MAXTRIES 3", "tight": "MAXJOBS 1 ORDERED", "fragile": "BREAKER 2 3600"}


class Site:
    """The broker, and the tasks of outcomes.py."""

    def __init__(self, broker: Broker) -> None:
        self.broker = broker
        self.tasks = _load("outcomes")

    def send(self, queue: str, *actions: str, kind: str = "early", **options: Any) -> str:
        """Send a task, and return its name, which is also its id."""
        name = uuid4().hex
        getattr(self.tasks, kind).apply_async((name, *actions), queue=queue, task_id=name, **options)
        return name

    def drain(self, queue: str) -> None:
        until(lambda: not job_ids(self.broker, queue, "STATE", "active", "STATE", "queued"), f"{queue} is empty", 100)

    def job(self, queue: str, name: str, state: str) -> dict[bytes, Any]:
        """Wait until the only job of a task has a state, and return its fields."""
        [job] = until(lambda: job_ids(self.broker, queue, "MATCH", f"*{name}*", "STATE", state), f"it is {state}", 100)
        return dict(self.broker.show(job))


@pytest.fixture(scope="module")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    folder = tmp_path_factory.mktemp("outcomes")
    broker = Broker(folder / "broker")
    try:
        broker.start()
        for queue, settings in QUEUES.items():
            broker.run("QSET", queue, *settings.split())
        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("FOLDER", str(folder))
            patch.setenv("BROKER", f"disqo://{broker.address}")
            with _worker("outcomes", folder / "log", "w", 2, "--without-mingle", "-Q", ",".join(["plain", *QUEUES])):
                yield Site(broker)
    finally:
        broker.stop()


@pytest.mark.parametrize("kind", ["early", "late"])
def test_generous_settings_change_nothing(site: Site, kind: str) -> None:
    table = {
        "success": (lambda s: s(), ["succeed 0"]),
        "failure": (lambda s: s("fail").on_error(s()), ["fail 0", "succeed 0"]),
        "retry": (lambda s: s("retry", "no throw"), ["retry 0", "no throw 1 traced", "succeed 2"]),
        "last retry": (lambda s: s(*["handle"] * 9), ["handle 0", "handle 1", "handle 2", "handle 3"]),
        "wait": (lambda s: s("wait"), ["wait 0", "succeed 1"]),
        "release": (lambda s: s("release"), ["release 0"] + ["release 0 again"] * (kind == "late")),
        "requeue": (lambda s: s("requeue"), ["requeue 0"] + ["requeue 0 again"] * (kind == "late")),
        "chain": (lambda s: s("replace") | s("last"), ["replace 0", "succeed 0", "last 0"]),
        "chord": (lambda s: chord([s(), s()], s("total")), ["succeed 0", "succeed 0", "total 0"]),
    }
    expected = {}
    for queue in "plain", *GENEROUS:
        for case, (canvas, runs) in table.items():
            name = f"{kind} {case} in {queue}"
            canvas(lambda *actions: getattr(site.tasks, kind).si(name, *actions).set(queue=queue)).delay()
            expected[name] = runs
    for name, runs in expected.items():
        until(lambda: len(site.tasks.runs(name)) >= len(runs), f"the end of {name}", 100)
    for queue in "plain", *GENEROUS:
        site.drain(queue)
    assert {name: site.tasks.runs(name) for name in expected} == expected


@pytest.mark.parametrize("kind", ["early", "late"])
@pytest.mark.parametrize("actions, options, tries, failure", [
    (["succeed"], {}, 0, None),
    (["ignore"], {}, 0, None),
    (["fail"], {"expires": -1}, 0, None),
    (["wait", "no throw", "wait"], {}, 0, None),
    (["retry", "handle"], {}, 2, None),
    (["unpicklable"], {}, 1, None),
    (["fail"], {}, 0, b"ValueError: no"),
    (["move"], {}, 0, b"ValueError: no"),
    (["reject"], {}, 0, b"Reject: 'no'"),
    (["wait"] * 4, {}, 0, b"MaxRetriesExceededError"),
    (["succeed"], {"serializer": "pickle"}, 0, b"rejected: ContentDisallowed"),
    (["succeed"], {"headers": {"compression": "application/x-gzip"}}, 0, b"error: "),
])
def test_history(
        site: Site, kind: str, actions: list[str], options: Any, tries: int, failure: bytes | None) -> None:
    before = nacks(site, "history")
    job = site.job("history", site.send("history", *actions, kind=kind, **options), "finished")
    assert (job[b"outcome"], nacks(site, "history") - before) == (b"failed" if failure else b"done", tries)
    assert not failure or job[b"reason"].startswith(failure)


@pytest.mark.parametrize("actions, state", [
    (["fail"], "finished"), (["retry"] * 3, "dead"), (["handle"] * 3, "dead"), (["unpicklable"] * 3, "dead")])
def test_reason_has_the_traceback_of_the_task(site: Site, actions: list[str], state: str) -> None:
    error, trace = site.job("history", site.send("history", *actions), state)[b"reason"].split(b"\n", 1)
    assert error in (b"ValueError: no", b"Unpicklable: no")
    assert b"in play" in trace


def test_connections_of_the_worker_have_its_name(site: Site) -> None:
    site.job("history", site.send("history", "fail"), "finished")
    clients = [dict(word.split("=", 1) for word in line.split())
               for line in site.broker.run("CLIENT", "LIST").decode().splitlines()]
    [name] = {c["name"] for c in clients if c["cmd"] in ("getjob", "ackjob", "nack", "working", "subscribe")}
    assert name.endswith(":celery")


def nacks(site: Site, queue: str) -> int:
    return int(fields(site.broker.run("QSTAT", queue, "FULL") or []).get("nacked", 0))


def test_killed_processes(site: Site) -> None:
    revoked = site.send("history", "hang")
    until(lambda: site.tasks.runs(revoked), "the task runs")
    site.tasks.app.control.revoke(revoked, terminate=True)
    lost, retried = site.send("history", "die"), site.send("history", "retry and die")
    slow = site.send("history", "hang", time_limit=0.5)
    assert site.job("history", lost, "finished")[b"reason"].startswith(b"WorkerLostError")
    assert site.job("history", slow, "finished")[b"reason"].startswith(b"TimeLimitExceeded")
    assert {site.job("history", name, "finished")[b"outcome"] for name in (revoked, retried)} == {b"done"}
    assert site.tasks.runs(retried) == ["retry and die 0", "succeed 1"]


@pytest.mark.parametrize("pool", ["solo", "threads"])
def test_other_pools(site: Site, tmp_path: Path, pool: str) -> None:
    site.broker.run("QSET", pool, "KEEP", 3600, "MAXJOBS", 1)
    name = site.send(pool, "retry", "no throw", "fail")
    with _worker("outcomes", tmp_path / "log", pool, 2, "--without-mingle", "-Q", pool, "-P", pool):
        assert site.job(pool, name, "finished")[b"outcome"] == b"failed"
    assert site.tasks.runs(name) == ["retry 0", "no throw 1 traced", "fail 2"]


@pytest.mark.parametrize("multiplier, kind, fetched", [(2, "early", 3), (2, "late", 2), (1, "early", 1)])
def test_prefetch(site: Site, tmp_path: Path, multiplier: int, kind: str, fetched: int) -> None:
    """As without settings, a running task counts only with acks_late. The multiplier 1 is the exception."""
    queue = f"prefetch-{multiplier}-{kind}"
    site.broker.run("QSET", queue, "KEEP", 3600)
    first, *_ = [site.send(queue, "hang", kind=kind) for _ in range(4)]
    options = ["--without-mingle", "-Q", queue, "--prefetch-multiplier", str(multiplier)]
    with _worker("outcomes", tmp_path / "log", queue, 1, *options):
        until(lambda: site.tasks.runs(first), "the task runs")
        inspect = site.tasks.app.control.inspect([f"{queue}@test"], timeout=30)
        until(lambda: len(inspect.reserved()[f"{queue}@test"]) == fetched - 1, "the worker has fetched the others")
        assert site.broker.run("QLEN", queue) == 4 - fetched


def test_kick_gives_the_attempts_again(site: Site) -> None:
    name = site.send("history", *["handle"] * 5)
    site.broker.run("KICKJOB", site.job("history", name, "dead")[b"id"])
    assert site.job("history", name, "finished")[b"outcome"] == b"done"
    assert site.tasks.runs(name) == ["handle 0", "handle 1", "handle 2", "handle 0", "handle 1", "succeed 2"]


def test_run_now(site: Site) -> None:
    """First a countdown, and then a retry that waits longer than the queue's TTL."""
    name = site.send("ttl", "wait long", kind="late", countdown=7200)
    first = site.job("ttl", name, "delayed")
    site.broker.run("ENQUEUE", first[b"id"])
    retry = site.job("ttl", name, "delayed")
    assert (retry[b"id"], retry[b"priority"]) == (first[b"id"], 1027) and retry[b"ttl"] > 7200
    [scheduled] = site.tasks.app.control.inspect(["w@test"], timeout=30).scheduled()["w@test"]
    assert scheduled["request"]["args"] == [name]
    site.broker.run("ENQUEUE", first[b"id"])
    site.drain("ttl")
    assert site.tasks.runs(name) == ["wait long 0", "succeed 1"]


def test_a_release_at_a_full_broker_uses_no_try(site: Site) -> None:
    site.broker.run("PAUSE", "history", "out")
    name, before = site.send("history", "release", kind="late"), nacks(site, "history")
    site.broker.run("CONFIG", "SET", "maxmemory", 1)
    try:
        site.broker.run("PAUSE", "history", "none")
        until(lambda: len(site.tasks.runs(name)) > 1, "the task comes again")
    finally:
        site.broker.run("CONFIG", "SET", "maxmemory", "1gb")
    site.drain("history")
    assert nacks(site, "history") == before


def test_only_failures_open_the_breaker(site: Site) -> None:
    for actions in ["wait"] * 3, ["fail"], ["release"], ["fail"], ["fail"]:
        site.send("fragile", *actions, kind="late")
        site.drain("fragile")
    site.send("fragile")
    assert fields(site.broker.run("QSTAT", "fragile", "FULL"))["waits-for"] == b"breaker"


def test_a_quota_refuses_only_new_work(site: Site) -> None:
    def s(*actions: str) -> Any:
        return site.tasks.early.si("tight", *actions).set(queue="tight")

    with pytest.raises(disqo.QueueFull):
        chord([s()], s()).delay()  # its poll takes the only place, and must not keep it
    last = chord([s("part"), s("part")], s("fail").on_error(s("errback")))
    (s("send") | s("handle", "replace") | s("later").set(countdown=1.5, priority=3) | last).delay()
    until(lambda: "errback 0" in site.tasks.runs("tight"), "the chain has ended", 100)
    site.drain("tight")
    assert site.tasks.runs("tight") == [
        "send 0", "refused 0", "handle 0", "replace 1", "succeed 0", "later 0", "part 0", "part 0", "fail 0",
        "errback 0"]
