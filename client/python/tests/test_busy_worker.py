"""A busy worker sends its report and its next fetch in one write, and keeps its promises."""

import threading
from typing import Any

import pytest
from broker import Broker, until
from test_worker import working
from wire import Wire, Write, names

import disqo

BOTH = ["ACKJOB", "GETJOB"]

pytestmark = pytest.mark.usefixtures("quick_stop")


@pytest.fixture(autouse=True)
def patient(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let no stall of a busy machine make a report or a hook slow, or a renewal or HELLO due."""
    for name in ("worker._REPORT_TIME", "worker._QUICK_HOOK_TIME", "_worker.roster._TURN_TIME",
                 "_worker.leases._FIRST_BEAT", "_connections.nodes._LIST_AGAIN"):
        monkeypatch.setattr(f"disqo.{name}", 600)


def reports(wire: Wire) -> list[list[str]]:
    return [names(write) for write in wire.having("ACKJOB")]


def drain(broker: Broker, client: disqo.Client, queues: Any = "q", **options: Any) -> list[bytes]:
    """Run all jobs, and return their bodies."""
    ran: list[bytes] = []
    with working(client, queues, lambda job: ran.append(job.body), **options):
        until(lambda: broker.jobs() == 0, "all jobs are done")
    return ran


@pytest.mark.parametrize("held", [False, True])
@pytest.mark.parametrize("result", [None, "yes"])
def test_a_job_takes_one_round_trip(broker: Broker, wire: Wire, held: bool, result: str | None) -> None:
    with disqo.Client(broker.address) as client:
        jobs = client.add_many("q", "abcde", keep=600)
        wire.take()
        with working(client, "q", lambda job: job.set_result(result), held=held):
            until(lambda: broker.show(jobs[-1])[b"state"] == b"finished", "all jobs are done")
        assert all(("HELD" in write[-1]) == held for write in wire.having("GETJOB"))
        assert wire.take()[:6] == [["GETJOB"], *[BOTH] * 5]
        assert {client.wait(job).result for job in jobs} == {result and result.encode()}
        assert not client._held


def test_a_task_takes_one_round_trip(broker: Broker, wire: Wire) -> None:
    with disqo.Client(broker.address) as client:
        app = disqo.App(client)

        @app.task(queue="q")
        def task(last: bool) -> None:
            if last:
                worker.stop()

        for last in False, False, True, False:
            task.enqueue(last)
        wire.take()
        worker = app.worker(["q"], handlers=1)
        worker.run()
    assert wire.take() == [["GETJOB"], BOTH, BOTH, ["ACKJOB"]], "no fetch goes with the report of a worker that stops"


@pytest.mark.parametrize("round_robin, order", [(False, b"aaabbb"), (True, b"ababab")])
def test_order_of_queues(broker: Broker, wire: Wire, round_robin: bool, order: bytes) -> None:
    with disqo.Client(broker.address) as client:
        for queue in "ab":
            client.add_many(queue, queue * 3)
        assert b"".join(drain(broker, client, ["a", "b"], round_robin=round_robin)) == order
    assert reports(wire) == [BOTH] * 6


def test_handlers_that_end_together_keep_the_order_of_preference(broker: Broker, wire: Wire) -> None:
    with disqo.Client(broker.address) as client:
        client.add_many("a", "a" * 200)
        client.add_many("b", "b" * 200)
        drain(broker, client, ["a", "b"], handlers=8)
    for report, *fetches in wire.having("ACKJOB"):
        assert len(fetches) == len(report) - 1 and not any("COUNT" in fetch for fetch in fetches)


@pytest.mark.parametrize("quick_time, expected", [(600, [["ACKJOB"], BOTH, BOTH]), (-1, [["ACKJOB"]] * 3)])
def test_hook_runs_between_the_report_and_the_next_job(
        broker: Broker, wire: Wire, monkeypatch: pytest.MonkeyPatch, quick_time: int, expected: list[Any]) -> None:
    monkeypatch.setattr("disqo.worker._QUICK_HOOK_TIME", quick_time)
    events: list[Any] = []
    with disqo.Client(broker.address) as client:
        client.add_many("q", "abc")
        with working(client, "q", lambda job: events.append(job.body),
                     done=lambda job, *_: events.append(broker.show(job.id))):
            until(lambda: len(events) == 6, "all hooks have run")
    assert (events, reports(wire)) == ([b"a", None, b"b", None, b"c", None], expected)


def test_a_job_does_not_wait_for_a_hook_that_becomes_slow(broker: Broker, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("disqo._worker.roster._TURN_TIME", 0)
    go = threading.Event()
    with disqo.Client(broker.address) as client:
        *_, last = client.add_many("q", "abc")
        with working(client, "q", id, done=lambda job, *_: job.body == b"b" and go.wait(90)):
            until(lambda: broker.jobs() == 1 and broker.run("QLEN", "q") == 1, "the last job is back")
            assert broker.show(last)[b"tries"] == 0
            go.set()
            until(lambda: broker.jobs() == 0, "all jobs are done")


def test_a_report_under_way_holds_up_no_other_handler(broker: Broker, wire: Wire) -> None:
    sending = threading.Event()
    go = threading.Event()

    def stall(write: Write) -> None:
        if first in write[0]:
            sending.set()
            go.wait(90)

    with disqo.Client(broker.address) as client:
        first, *_ = client.add_many("q", "abcdef")
        wire.before = stall
        with working(client, "q", lambda job: job.id == first or sending.wait(90), handlers=2):
            until(lambda: broker.jobs() == 1, "the other jobs are done")
            go.set()


@pytest.mark.parametrize("retry", [0, 600])
def test_a_late_fetch_starts_no_more_jobs_than_handlers(
        broker: Broker, wire: Wire, monkeypatch: pytest.MonkeyPatch, retry: int) -> None:
    """The handler of a slow report has taken another job. An at-most-once job waits, and others go back."""
    monkeypatch.setattr("disqo._worker.roster._TURN_TIME", 0)
    begun = threading.Event()
    events = []

    def handle(job: disqo.Job) -> None:
        events.append(job.body)
        if job.body == b"b":
            begun.set()
            until(lambda: broker.show(first) is None and broker.run("QLEN", "q") == bool(retry), "the fetch is over")
        events.append(job.body)

    def stall(write: Write) -> None:
        if first in write[0]:
            [entry] = until(lambda: workers, "the worker is known")[0]._roster.entries.values()
            entry.busy_until = 0
            begun.wait(90)

    workers: list[disqo.Worker] = []
    with disqo.Client(broker.address) as client:
        first, *_ = client.add_many("q", "abc", retry=retry, replicate=1)
        wire.before = stall
        with working(client, "q", handle) as worker:
            workers.append(worker)
            until(lambda: broker.jobs() == 0, "all jobs are done")
    assert b"".join(events) == b"aabbcc"


@pytest.mark.parametrize("held", [False, True])
def test_a_refused_report_strands_no_job_and_is_repeated_alone(broker: Broker, wire: Wire, held: bool) -> None:
    ran: list[bytes] = []
    with disqo.Client(broker.address) as client:
        first, *_ = client.add_many("q", "abc")
        wire.refuse(lambda command: "TRYAGAIN later" if first in command and len(ran) < 3 else None)
        with working(client, "q", lambda job: ran.append(job.body), held=held):
            until(lambda: broker.jobs() == 0, "all jobs are done")
    assert ran == [b"a", b"b", b"c"]
    assert [write for write in wire.writes if first in write[0]] == [[["ACKJOB", first]]]
    assert not wire.having("NACK")


def test_a_refused_result_strands_no_job(broker: Broker, wire: Wire) -> None:
    with disqo.Client(broker.address) as client:
        jobs = client.add_many("q", "ab", keep=600)
        wire.refuse(lambda command: "OOM no memory" if b"a" in command else None)
        with working(client, "q", lambda job: job.set_result(job.body)):
            assert [client.wait(job, 90) for job in jobs] == [disqo.Outcome("done"), disqo.Outcome("done", b"b")]


def test_a_refused_fetch_repeats_no_report(broker: Broker, wire: Wire) -> None:
    refused = []

    def rule(command: Any) -> str | None:
        if "LOCAL" not in command:
            return None
        refused.append(command)
        return "TRYAGAIN later"

    with disqo.Client(broker.address) as client:
        client.add_many("q", "abc")
        wire.refuse(rule)
        assert drain(broker, client) == [b"a", b"b", b"c"]
    assert (len(reports(wire)), len(refused)) == (3, 3)


def test_a_busy_worker_leaves_a_leaving_node(cluster: list[Broker]) -> None:
    leaving, other, _ = cluster
    ran = []

    def handle(job: disqo.Job) -> None:
        ran.append(job.body)
        if job.body == b"a":
            leaving.run("CLUSTER", "LEAVING", "yes")

    leaving.run("ADDJOB", "q", "a", 0, "REPLICATE", 1)
    with disqo.Client(leaving.address, other.address) as client, working(client, "q", handle):
        until(lambda: ran, "the first job has run")
        other.run("ADDJOB", "q", "b", 0, "REPLICATE", 1)
        until(lambda: ran == [b"a", b"b"] and leaving.jobs() + other.jobs() == 0, "both jobs are done")


def test_a_busy_worker_returns_to_its_address_and_goes_on_with_discovery(
        cluster: list[Broker], wire: Wire, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("disqo._connections.nodes._LIST_AGAIN", 0)
    own = cluster[0]
    with disqo.Client(own.address) as client:
        client.execute("PING")
        own.stop()
        client.add_many("q", "ab", replicate=1)
        with working(client, "q", lambda _: client.add("q", "next", replicate=1, repeat=True)):
            until(lambda: ["HELLO", *BOTH] in reports(wire), "a report has asked for the nodes")
            own.start()
            until(lambda: "cmdstat_ackjob" in own.run("INFO", "commandstats"), "the worker is back")


def test_a_suspect_that_comes_with_a_report_runs_alone(
        broker: Broker, wire: Wire, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("disqo.worker.is_suspect", lambda client, job: job.body == b"suspect")
    begun = threading.Event()
    beside = []

    def handle(job: disqo.Job) -> None:
        if job.body == b"long":
            begun.set()
            until(lambda: worker._roster._suspect, "the suspect waits")
        elif job.body == b"suspect":
            beside.append((broker.jobs(), broker.run("QLEN", "q")))
        else:
            begun.wait(90)

    with disqo.Client(broker.address) as client:
        long, _, suspect, _ = client.add_many("q", ["long", "short", "suspect", "last"])
        worker = disqo.Worker(client, "q", handle, handlers=2)
        thread = threading.Thread(target=worker.run, daemon=True)
        thread.start()
        until(lambda: broker.jobs() == 0, "all jobs are done")
        worker.stop()
        thread.join()
    assert beside == [(2, 1)]
    assert [names(write) for write in wire.writes if {long, suspect} & set(write[0])] == [["ACKJOB"]] * 2


def test_a_handler_beyond_its_time_limit_fetches_nothing(broker: Broker, wire: Wire) -> None:
    go = threading.Event()
    with disqo.Client(broker.address) as client:
        first, _ = client.add_many("q", "ab", maxtries=1)
        wire.take()
        with working(client, "q", lambda _: go.wait(90), time_limit=0.01):
            until(lambda: broker.show(first)[b"state"] == b"dead", "the job has failed")
            assert wire.take() == [["GETJOB"], ["NACK"]]
            go.set()
            assert until(lambda: reports(wire), "the late success is reported")[0] == ["ACKJOB"]


def test_an_error_after_a_fetch_ends_the_worker(broker: Broker, monkeypatch: pytest.MonkeyPatch) -> None:
    def is_suspect(client: disqo.Client, job: disqo.Job) -> bool:
        if job.body == b"c":
            raise LookupError("no credentials")
        return False

    monkeypatch.setattr("disqo.worker.is_suspect", is_suspect)
    with disqo.Client(broker.address) as client, pytest.raises(LookupError):
        client.add_many("q", "abc")
        begun = threading.Barrier(2)  # a job that has not started at the error would go back
        disqo.Worker(client, "q", lambda _: begun.wait(90), handlers=2).run()
    assert broker.jobs() == 1


def test_an_idle_worker_closes_the_connections_of_its_busy_time(
        broker: Broker, wire: Wire, monkeypatch: pytest.MonkeyPatch) -> None:
    def connections() -> int:
        return int(broker.run("CLIENT", "LIST").count(b"name=busy"))

    def handle(job: disqo.Job) -> None:
        until(lambda: len(reports(wire)) >= int(job.body), "the reports before it are on their way")

    go = threading.Event()
    wire.before = lambda write: "ACKJOB" in names(write) and go.wait(90)
    with disqo.Client(broker.address, client_name="busy") as client:
        client.add_many("q", "01234")
        with working(client, "q", handle, handlers=5):
            until(lambda: connections() == 5, "each report has a connection")
            go.set()
            monkeypatch.setattr("disqo._connections.node._STALE_TIME", 0)
            until(lambda: connections() == 2, "the others are closed")
