"""What Client and Worker do when jobs fail, and when nodes are full, busy or away."""

import socket
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import pytest
import redis
from broker import Broker, first_command, until, with_short_lease
from test_worker import working

import disqo
from disqo._kombu.consume import Subscription
from disqo._worker.failures import pause
from disqo.errors import refusal

DAY = 86400
OOM = "OOM no room"


def work(client: disqo.Client, queues: Any, handle: Callable[[disqo.Job], object], count: int = 1,
         **options: Any) -> None:
    """Run a worker until it has ended so many jobs."""
    ended = []

    def done(job: disqo.Job, *_: object) -> None:
        ended.append(job)
        if len(ended) == count:
            worker.stop()

    worker = disqo.Worker(client, queues, handle, done=done, **options)
    worker.run()


def raising(error: BaseException) -> Callable[[disqo.Job], None]:
    def handle(job: disqo.Job) -> None:
        raise error

    return handle


@contextmanager
def intercepted(monkeypatch: pytest.MonkeyPatch, errors: dict[str, list[str]]) -> Iterator[None]:
    """Let a node answer the next commands that have one of these words with the errors for that word."""
    run = disqo._connections.node.Node.run
    parser = redis.Connection()._parser

    def refusing(node: Any, commands: Any, *args: Any) -> Any:
        for word, texts in errors.items():
            if texts and word in commands[0]:
                return [parser.parse_error(texts.pop(0))]
        return run(node, commands, *args)

    monkeypatch.setattr("disqo._connections.node.Node.run", refusing)
    yield
    assert not any(errors.values())


class Unprintable(BaseException):
    def __str__(self) -> str:
        raise RuntimeError("no text")


@pytest.mark.parametrize("error", [SystemExit(), Unprintable(), ValueError("\udcff")])
def test_job_waits_after_its_second_failure(
        broker: Broker, monkeypatch: pytest.MonkeyPatch, error: BaseException) -> None:
    monkeypatch.setattr("disqo._worker.failures.pause", lambda tries: 600 * pause(tries))
    with disqo.Client(broker.address) as client:
        job = client.add("q", "x")
        work(client, "q", raising(error), 2)
    assert broker.show(job)[b"backing-off"] == 1


def test_pauses_grow_unless_the_job_has_a_backoff(broker: Broker) -> None:
    assert [pause(tries) for tries in (0, 1, 2, 3, 9, 10, 65535)] == [0, 1, 2, 4, 256, 300, 300]
    with disqo.Client(broker.address) as client:
        job = client.add("q", "x", backoff=(1000, 1000))
        broker.run("GETJOB", "FROM", "q")
        broker.run("NACK", job, "DELAY", 0)
        work(client, "q", raising(ValueError()))
    assert broker.show(job)[b"next-requeue-within"] > 800_000


@pytest.mark.parametrize("refused", [False, True])
def test_delay_and_postponement_do_not_use_up_the_ttl(
        broker: Broker, monkeypatch: pytest.MonkeyPatch, refused: bool) -> None:
    with disqo.Client(broker.address) as client:
        assert broker.show(client.add("later", "x", delay=30 * DAY))[b"ttl"] > 30.9 * DAY
        usual = client.add("q", "x", priority=5, maxtries=3, retry=70)
        deadline = client.add("q", "y", ttl=3600)
        with intercepted(monkeypatch, {"NACK": [OOM] * refused}):
            work(client, "q", raising(disqo.Postpone(2 * DAY)), 2)
    assert (broker.show(usual) is None) == refused
    assert broker.show(deadline)[b"reason"] == b"postponed beyond its TTL"
    successor = broker.show(broker.run("JSCAN", 0, "BUSYLOOP", "QUEUE", "q", "STATE", "active")[1][0])
    assert [successor[name] for name in (b"body", b"priority", b"max-tries", b"retry")] == [b"x", 5, 3, 70]
    assert successor[b"next-requeue-within"] > 1900 * DAY and successor[b"ttl"] > 2.9 * DAY


@pytest.mark.parametrize("refused, bodies", [(False, [b"a", b"a+", b"b", b"a++"]), (True, [b"a", b"a", b"a", b"b"])])
def test_new_body_place_and_final_failure(
        broker: Broker, monkeypatch: pytest.MonkeyPatch, refused: bool, bodies: list[bytes]) -> None:
    errors = [ValueError(), disqo.Postpone(0, yield_place=True), disqo.Fail("no")]
    seen = []

    def handle(job: disqo.Job) -> None:
        seen.append(job.body)
        if job.body != b"b":
            job.set_body(job.body + b"+")
            raise errors.pop(0)

    broker.run("QSET", "q", "ORDERED", "KEEP", 600)
    refusals = {"BODY": [OOM] * 2} if refused else {}
    with disqo.Client(broker.address) as client, intercepted(monkeypatch, refusals):
        first, _ = client.add_many("q", "ab")
        work(client, "q", handle, 4)
        assert (seen, client.wait(first).status) == (bodies, "dead")


def test_lost_node_uses_up_no_try(cluster: list[Broker]) -> None:
    tries: list[int] = []
    cluster[0].run("ADDJOB", "q", "x", 5000, "RETRY", 1, "REPLICATE", 3)
    cluster[0].kill()
    with disqo.Client(cluster[1].address) as client:
        work(client, "q", lambda job: tries.append(job.tries))
    assert tries == [0]


def test_refusal_does_not_hide_a_lost_reply(broker: Broker) -> None:
    broker.run("PAUSE", "q", "in")
    with socket.create_server(("127.0.0.1", 0)) as server:
        def serve() -> None:
            with server.accept()[0] as connection:
                server.close()
                first_command(connection)

        address = f"127.0.0.1:{server.getsockname()[1]}"
        threading.Thread(target=serve, daemon=True).start()
        with disqo.Client(address, broker.address, socket_connect_timeout=30) as client:
            with pytest.raises(disqo.Unanswered):
                client.add("q", "x", unique="key")


def test_suspect_can_wait_for_another_job(broker: Broker, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("disqo.worker.is_suspect", lambda client, job: True)
    monkeypatch.setattr("disqo.worker._FETCH_TIME", 0.05)
    statuses = []

    def handle(job: disqo.Job) -> None:
        if job.body == b"whole":
            statuses.append(client.wait(client.add("q", "part", keep=600), timeout=30).status)

    with disqo.Client(broker.address) as client:
        client.add("q", "whole")
        work(client, "q", handle, 2, handlers=2)
    assert statuses == ["done"]


def test_error_classes_of_newer_redis_py() -> None:
    """Since version 5, it has a class for OOM, and removes the code from the text."""
    error = type("OutOfMemoryError", (redis.ResponseError,), {})("maxmemory is used up")
    assert isinstance(refusal(error, [None]), disqo.OutOfMemory)


def test_long_outage_does_not_use_up_the_pool(broker: Broker) -> None:
    """The limit is the default of redis-py 8."""
    broker.stop()
    with disqo.Client(broker.address, max_connections=100) as client:
        for _ in range(120):
            with pytest.raises(disqo.Unreachable):
                client.add("q", "x")
            with pytest.raises(disqo.Unreachable):
                client._subscribe("news")
        broker.start()
        assert broker.show(client.add("q", "x"))
        client._subscribe("news").close()


def test_job_stays_beyond_half_of_its_ttl(broker: Broker) -> None:
    def check(retry: int) -> None:
        seen = []

        def handle(job: disqo.Job) -> None:
            until(lambda: broker.show(job.id)[b"ttl"] <= retry, "the TTL is nearly over")
            seen.append((job.cancelled.is_set(), broker.show(job.id)[b"state"]))

        with disqo.Client(broker.address) as client, working(client, "q", handle):
            job = client.add("q", "x", retry=retry, ttl=5 * retry)
            until(lambda: broker.show(job) is None, "the job has ended")
        assert seen == [(False, b"active")]

    with_short_lease(check)


def test_handler_hears_of_an_outage_and_its_job_is_kept_afterwards(broker: Broker) -> None:
    def renewals() -> int:
        return int(broker.run("INFO", "commandstats").get("cmdstat_working", {"calls": 0})["calls"])

    heard = []

    def handle(job: disqo.Job) -> None:
        until(lambda: renewals() > 1, "the worker knows the lease")
        broker.stop()
        told = job.cancelled.wait(90)
        broker.start()
        heard.append((told, until(renewals, "the worker asks for the job again") > 0))

    with disqo.Client(broker.address) as client:
        client.add("q", "x", retry=1)
        work(client, "q", handle)
    assert heard == [(True, True)]


def test_subscription_leaves_a_frozen_node(broker: Broker, monkeypatch: pytest.MonkeyPatch) -> None:
    """The first node confirms the subscription, and then says nothing."""
    monkeypatch.setattr("disqo._kombu.consume._POLL_TIME", 0.02)
    monkeypatch.setattr("disqo._kombu.consume.ANSWER_TIME", 0.1)
    with socket.create_server(("127.0.0.1", 0)) as server:
        address = f"127.0.0.1:{server.getsockname()[1]}"

        def serve() -> None:
            with server.accept()[0] as connection:
                server.close()
                first_command(connection)
                connection.sendall(b"*3\r\n$9\r\nsubscribe\r\n$4\r\nnews\r\n:1\r\n")
                while connection.recv(4096):
                    pass

        threading.Thread(target=serve, daemon=True).start()
        with disqo.Client(address, broker.address) as client:
            subscription = Subscription(client, "news", print, check=0.1)
            until(lambda: broker.run("PUBLISH", "news", "x"), "it has subscribed at the other node")
            subscription.close()
