"""Client and Worker with real brokers."""

import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from broker import Broker, free_port, join, until, with_short_lease

import disqo


def working(client: disqo.Client, queues: Any, handle: Callable[[disqo.Job], object],
            **options: Any) -> AbstractContextManager[disqo.Worker]:
    return in_thread(disqo.Worker(client, queues, handle, **options))


@contextmanager
def in_thread(worker: disqo.Worker) -> Iterator[disqo.Worker]:
    """Run a worker in a thread."""
    thread = threading.Thread(target=worker.run, daemon=True)
    thread.start()
    try:
        yield worker
    finally:
        worker.stop()
        thread.join(60)
        assert not thread.is_alive()


@contextmanager
def program(source: str, broker: Broker) -> Iterator[subprocess.Popen[str]]:
    """Run a worker in a process. It is killed at the end, since Popen would wait for ever."""
    with subprocess.Popen([sys.executable, "-c", source, broker.address], text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        try:
            yield process
        finally:
            process.kill()


def test_jobs_end_as_their_handler_does(broker: Broker) -> None:
    done: list[bytes] = []
    ends: list[Any] = []

    def handle(job: disqo.Job) -> None:
        if job.body == b"bad":
            raise ValueError("no recipient")
        if job.body == b"worse":
            raise disqo.Bury("no such task")
        done.append(job.body)

    with disqo.Client(broker.address) as client:
        ids = client.add_many("mail", [str(i) for i in range(100)])
        assert len(set(ids)) == 100
        bad = client.add("mail", "bad", maxtries=2)
        worse = client.add("mail", b"worse", priority=0, ttl=3600)
        with working(client, ["urgent", "mail"], handle, handlers=10,
                     done=lambda job, took, error: ends.append(error)):
            until(lambda: len(ends) == 103, "all jobs are done, and the bad one twice")
    assert broker.jobs() == 2
    assert sorted(done, key=int) == [str(i).encode() for i in range(100)]
    assert broker.show(bad)[b"reason"].startswith(b"ValueError: no recipient\nTraceback")
    assert broker.show(worse)[b"reason"].startswith(b"Bury: no such task\nTraceback")
    assert broker.show(worse)[b"state"] == b"dead"


def test_options(broker: Broker) -> None:
    with disqo.Client(broker.address) as client:
        job = client.add("q", "x", delay=90, retry=7.5, ttl=1000, priority=5, maxtries=3,
                         backoff=(1, 60), maxlen=10, replicate=1, sync=1, timeout=1)
        shown = broker.show(job)
        assert (shown[b"delay"], shown[b"retry"], shown[b"ttl"]) == (90, 8, pytest.approx(1000, abs=60))
        assert (shown[b"priority"], shown[b"max-tries"], shown[b"backoff-max"]) == (5, 3, 60)
        client.add("full", "x")
        with pytest.raises(disqo.QueueFull) as refused:
            client.add_many("full", ["a", "b"], maxlen=1)
        assert refused.value.ids == [None, None]
        client.execute("PAUSE", "full", "in")
        with pytest.raises(disqo.QueuePaused):
            client.add("full", "x")


def test_a_key_adds_one_job(broker: Broker) -> None:
    with disqo.Client(broker.address) as client:
        job = client.add("q", "a", unique="order 1", unique_for=60)
        assert client.add("q", "b", unique="order 1") == job
        client.execute("ACKJOB", job)
        assert client.add("q", "c", unique="order 1") == job  # the key stays taken for a minute
        assert client.add("q", "c", unique="order 2") != job
        with pytest.raises(ValueError):
            client.add("q", "c", unique_for=60)
        with pytest.raises(ValueError):
            client.add_many("q", ["a", "b"], unique="order 3")


def test_more_jobs_than_handlers_stay_in_the_queue(broker: Broker) -> None:
    go = threading.Event()
    with disqo.Client(broker.address) as client:
        client.add_many("q", ["x"] * 10)
        with working(client, "q", lambda job: go.wait(), handlers=3):
            until(lambda: broker.run("QLEN", "q") == 7, "three jobs run")
            go.set()
            until(lambda: broker.jobs() == 0, "all jobs are done")


def test_long_job_runs_once(broker: Broker) -> None:
    def check(retry: int) -> None:
        cancelled: list[bool] = []
        with disqo.Client(broker.address) as client:
            client.add(f"q{retry}", "x", retry=retry)
            with working(client, f"q{retry}", lambda j: cancelled.append(j.cancelled.wait(2.5 * retry)), handlers=2):
                until(lambda: cancelled, "the handler has ended")
        assert cancelled == [False]

    with_short_lease(check)


def test_handler_hears_that_its_lease_is_lost(broker: Broker) -> None:
    cancelled = threading.Event()

    def handle(job: disqo.Job) -> None:
        broker.run("DELJOB", job.id)
        if job.cancelled.wait(90):
            cancelled.set()

    with disqo.Client(broker.address) as client:
        client.add("q", "x", retry=1)
        with working(client, "q", handle):
            assert cancelled.wait(90)


def test_a_handler_that_has_seen_its_cancellation_is_not_done(broker: Broker) -> None:
    def handle(job: disqo.Job) -> None:
        worker.stop()
        assert job.cancelled.wait(90)

    with disqo.Client(broker.address) as client:
        job = client.add("q", "x")
        worker = disqo.Worker(client, "q", handle, stop_time=0)
        worker.run()
    assert [broker.show(job)[name] for name in (b"state", b"tries")] == [b"queued", 0]


@pytest.mark.parametrize("option", ["ack_on_return", "reuse_threads"])
def test_an_unknown_option_is_an_error(option: str) -> None:
    client = disqo.Client()
    for make in partial(disqo.Worker, client, "q", print), partial(disqo.App(client).worker, "q"), disqo.Client:
        with pytest.raises(TypeError, match=option):
            make(**{option: False})
    with pytest.raises(ValueError, match=option):
        disqo.Client(f"disqo://127.0.0.1?{option}=false")


def test_no_node() -> None:
    with disqo.Client(f"127.0.0.1:{free_port()}") as client:
        with pytest.raises(disqo.Unreachable):
            client.add("q", "x")


def test_node_joins_later(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The client goes on when the last of the old nodes is gone."""
    monkeypatch.setattr("disqo._connections.nodes._LIST_AGAIN", 0.0)
    old, later = (Broker(tmp_path / name, "joins-later") for name in ("old", "later"))
    try:
        with disqo.Client(old.start().address) as client:
            client.add("q", "a")
            join(old, later.start())
            client.add("q", "b", replicate=1)
            old.kill()
            assert later.show(client.add("q", "c", repeat=True, replicate=1))
    finally:
        old.kill()
        later.kill()


def test_node_is_forgotten(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The client does not use that node any more, but one that the user gave."""
    monkeypatch.setattr("disqo._connections.nodes._LIST_AGAIN", 0.0)
    first, forgotten, given = (Broker(tmp_path / name, "forgotten") for name in "abc")
    try:
        join(first.start(), forgotten.start())
        with disqo.Client(first.address, given.start().address) as client:
            client.add("q", "a", replicate=1)
            first.run("CLUSTER", "FORGET", forgotten.run("HELLO")[1])
            client.add("q", "b", replicate=1)
            first.kill()
            assert given.show(client.add("q", "c", repeat=True, replicate=1))
            given.kill()
            with pytest.raises(disqo.DisqoError):
                client.add("q", "d", repeat=True, replicate=1)
    finally:
        for broker in (first, forgotten, given):
            broker.kill()


def test_failure_reaches_the_node_that_has_the_job(cluster: list[Broker]) -> None:
    """The node that delivered the job is killed, and the next one does not know it."""
    first = cluster[0]
    with disqo.Client(first.address) as client:
        for queue in map(str, range(100)):  # a slow node causes a third copy
            job = client.add(queue, "x", retry=300, replicate=2)
            knows, other = sorted(cluster[1:], key=lambda node: node.show(job) is None)
            if other.show(job) is None:
                break
        else:
            pytest.fail("each job has three copies")
    tries = []

    def handle(job: disqo.Job) -> None:
        tries.append(job.tries)
        if len(tries) == 1:
            first.kill()
            raise ValueError("busy")

    with disqo.Client(first.address, other.address, knows.address) as client:
        with working(client, queue, handle):
            until(lambda: len(tries) == 2, "the job comes again")
            until(lambda: knows.show(job)[b"state"] == b"acked", "the job is done")


PROGRAM = """
import sys, time, disqo
def handle(job):
    sys.stdout.write(job.body.decode() + "\\n")
    sys.stdout.flush()
    time.sleep(float(job.body))
disqo.Worker(disqo.Client(sys.argv[1]), "q", handle, handlers=2, stop_time=1).run()
print("end", flush=True)
"""


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
def test_signal_stops_the_worker(broker: Broker, number: signal.Signals) -> None:
    with disqo.Client(broker.address) as client:
        client.add("q", "0.5")
        late = client.add("q", "600")
        with program(PROGRAM, broker) as process:
            assert process.stdout
            started = {process.stdout.readline().strip() for _ in range(2)}
            process.send_signal(number)
            assert process.wait(90) == 0
            rest = process.stdout.read()
    assert started == {"0.5", "600"}
    assert rest == "end\n"
    shown = broker.show(late)
    assert (shown[b"state"], shown[b"nacks"], shown[b"tries"]) == (b"queued", 0, 0)
    assert broker.jobs() == 1


HELD_PROGRAM = """
import os, sys, time, disqo
def handle(job):
    if os.fork() == 0:  # a child that lives on must not keep the connection
        os.read(0, 1)  # until the test ends
        os._exit(0)
    print("begin", flush=True)
    time.sleep(600)
disqo.Worker(disqo.Client(sys.argv[1]), "q", handle, held=True).run()
"""


def test_held_job_of_a_killed_worker(broker: Broker) -> None:
    again = threading.Event()
    with disqo.Client(broker.address) as client:
        job = client.add("q", "x", retry=600, maxtries=1)
        with program(HELD_PROGRAM, broker) as process:
            assert process.stdout and process.stdout.readline() == "begin\n"
            with working(client, "q", lambda job: again.set(), held=True):
                assert not again.wait(1)
                process.kill()
                assert again.wait(90)  # long before its RETRY
        until(lambda: broker.show(job) is None, "the job is done")


def test_held_jobs_keep_their_connection(broker: Broker) -> None:
    """Neither the time limit of another command nor the end of another job returns them."""
    begun = threading.Barrier(3)
    states = []

    def handle(job: disqo.Job) -> None:
        begun.wait(90)
        if job.body == b"short":
            return
        with pytest.raises(disqo.Unanswered):
            client.execute("GETJOB", "TIMEOUT", 60_000, "FROM", "none", limit=0.1)
        time.sleep(0.5)
        states.append(broker.show(job.id)[b"state"])

    with disqo.Client(broker.address) as client:
        client.add_many("q", ["short", "long", "long"], retry=600)
        with working(client, "q", handle, handlers=3, held=True):
            until(lambda: broker.jobs() == 0, "all jobs are done")
    assert states == [b"active"] * 2


def test_wrong_arguments() -> None:
    client = disqo.Client()
    for queues, handle in ("q", None), ([], print), ([""], print), ([None], print):
        with pytest.raises((TypeError, ValueError)):
            disqo.Worker(client, queues, handle)  # type: ignore[arg-type]
    with pytest.raises(ValueError, match="must begin with disqo"):
        disqo.Client("redis://127.0.0.1:7711")
    with pytest.raises(ValueError, match="longest"):
        client.add("q", "x", backoff=5)  # type: ignore[arg-type]
