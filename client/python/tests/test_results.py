"""Kept jobs, their results, and waiting for them."""

from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from broker import Broker, free_port, until
from test_failures import DAY, intercepted, raising, work

import disqo
from disqo import Outcome

MEBIBYTE = 1 << 20


def outcomes(broker: Broker, *results: object) -> list[Outcome]:
    """Do a job for each result, and return their outcomes."""
    with disqo.Client(broker.address) as client:
        ids = client.add_many("q", [str(i) for i in range(len(results))], keep=600)
        work(client, "q", lambda job: job.set_result(results[int(job.body)]), len(ids))
        return [client.wait(job, 30) for job in ids]


def test_results(broker: Broker) -> None:
    largest = b"\xff" * MEBIBYTE
    assert outcomes(broker, None, "", "ü", largest, {"n": [1]}, False) == [
        Outcome("done", result) for result in (None, b"", "ü".encode(), largest, b'{"n": [1]}', b"false")]


def test_what_a_handler_returns_is_not_sent(broker: Broker) -> None:
    with disqo.Client(broker.address) as client:
        job = client.add("q", "x", keep=600)
        work(client, "q", lambda job: "by chance")
        assert client.wait(job, 30) == Outcome("done")


def test_bad_results_are_reported(broker: Broker, caplog: pytest.LogCaptureFixture) -> None:
    bad = [b"x" * (MEBIBYTE + 1), object(), "\ud800", float("nan")]
    assert outcomes(broker, *bad) == [Outcome("done")] * len(bad)
    assert caplog.text.count("acknowledged without its result") == len(bad)


def test_refused_results_are_reported(
        broker: Broker, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture) -> None:
    refusals = ["OOM no room"] * 2  # with a fetch, and then alone
    with intercepted(monkeypatch, {"RESULT": [*refusals, "TRYAGAIN later"]}):
        assert outcomes(broker, "a", "b") == [Outcome("done"), Outcome("done", b"b")]
    assert "no room" in caplog.text


def test_dead_gone_and_errors(broker: Broker) -> None:
    with disqo.Client(broker.address) as client:
        job = client.add("q", "x")
        with pytest.raises(disqo.WaitTimeout):
            client.wait(job, 0)
        work(client, "q", raising(disqo.Bury("no such user")))
        assert client.wait(job) == Outcome("dead", reason="Bury: no such user")
        broker.run("DELJOB", job)
        assert client.wait(job) == Outcome("gone")
        with pytest.raises(disqo.DisqoError, match="BADID"):
            client.wait("x")
    with pytest.raises(disqo.Unreachable):
        disqo.Client(f"127.0.0.1:{free_port()}").wait(job, 0.01)


def test_a_successor_is_kept_too(broker: Broker) -> None:
    with disqo.Client(broker.address) as client:
        client.add("q", "x", keep=600)
        work(client, "q", raising(disqo.Postpone(30 * DAY)))
        successor: Any = client._scan("q", "active", most=2)[0]
        assert broker.show(successor["id"])[b"keep"] == 600


def test_waiting_outlasts_its_node(cluster: list[Broker]) -> None:
    with disqo.Client(cluster[0].address) as client, ThreadPoolExecutor() as threads:
        job = client.add("q", "x", keep=600, replicate=3, sync=3)
        outcome = threads.submit(client.wait, job, 60)
        until(lambda: "cmd=waitjob" in str(cluster[0].run("CLIENT", "LIST")), "it waits")
        cluster[0].kill()
        cluster[1].run("ACKJOB", job, "RESULT", "sent")
        assert outcome.result() == Outcome("done", b"sent")
