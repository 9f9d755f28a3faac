"""A running job: its progress, its cancellation and its time limit."""

import asyncio
import logging
import threading
from typing import Any

import pytest
from broker import Broker, until
from test_failures import work
from test_worker import working

import disqo
from disqo._worker.progress import Progress, encode

REASON = b"the handler exceeded its time limit of 0.2 s"


def test_progress_changes_once_a_second_and_is_repeated() -> None:
    progress = Progress()
    assert progress.option(10) == []
    progress.latest = b"1"
    assert progress.option(10) == ["PROGRESS", b"1"]
    progress.latest = b"2"
    assert progress.due() == 11
    assert [progress.option(now)[1] for now in (10.5, 11, 20)] == [b"1", b"2", b"2"]


def test_progress_is_cut_between_characters() -> None:
    assert encode("x" + "é" * 600) == ("x" + "é" * 255).encode()
    assert encode("\udcff") == b"?"
    with pytest.raises(TypeError, match="42%"):
        encode(42)


@pytest.mark.parametrize("error", [None, ValueError(), disqo.Postpone(0)])
def test_a_handler_reports_progress_until_it_is_cancelled(
        broker: Broker, caplog: pytest.LogCaptureFixture, error: Exception | None) -> None:
    client = disqo.Client(broker.address)
    id = client.add("q", "x", retry=6)
    assert client.progress(id) is None
    ended = threading.Event()

    def handle(job: disqo.Job) -> None:
        job.progress("42%")
        job.cancelled.wait(90)
        job.progress("too late")
        if error:
            raise error

    with working(client, "q", handle, done=lambda *_: ended.set()):
        until(lambda: client.progress(id) == "42%", "the progress shows")
        assert client.cancel(id)
        assert ended.wait(60)
    assert client.progress(id) is None and broker.jobs() == 0
    assert not [record for record in caplog.records if record.levelno >= logging.ERROR]


@pytest.mark.parametrize("looks", [False, True])
def test_a_job_fails_at_its_time_limit_while_its_handler_hangs(broker: Broker, looks: bool) -> None:
    client = disqo.Client(broker.address)
    id = client.add("q", "x", backoff=(1000, 1000))
    release = threading.Event()
    errors: list[Any] = []

    def handle(job: disqo.Job) -> None:
        release.wait(90)
        if looks:
            assert job.cancelled.is_set()

    with working(client, "q", handle, time_limit=0.2, done=lambda job, seconds, error: errors.append(error)) as worker:
        until(lambda: broker.show(id)[b"reason"] == REASON, "the job has failed")
        until(lambda: not worker._leases._leases, "the lease is no longer renewed")
        assert worker._roster._free() == 0
        release.set()
        until(lambda: errors, "the handler has ended")
    if looks:
        shown = broker.show(id)
        assert isinstance(errors[0], TimeoutError) and (shown[b"tries"], shown[b"backing-off"]) == (1, 1)
    else:
        assert errors == [None] and broker.show(id) is None


def test_the_time_limit_cancels_a_coroutine(broker: Broker) -> None:
    client = disqo.Client(broker.address)
    id = client.add("q", "x", maxtries=1)

    async def handle(job: disqo.Job) -> None:
        await asyncio.Event().wait()

    work(client, "q", handle, time_limit=0.2)
    assert [broker.show(id)[name] for name in (b"state", b"reason")] == [b"dead", REASON]


def test_a_job_within_its_time_limit_leaves_no_timer(broker: Broker) -> None:
    client = disqo.Client(broker.address)
    client.add("q", "x")
    work(client, "q", lambda job: None, time_limit=3600)
    assert broker.jobs() == 0
    until(lambda: all(thread.name != "disqo-time-limit" for thread in threading.enumerate()), "the timer has ended")


@pytest.mark.parametrize("limit", [0, -1, float("nan"), float("inf"), "30"])
def test_a_wrong_time_limit(limit: Any) -> None:
    with pytest.raises(disqo.DisqoError):
        disqo.Worker(disqo.Client(), "q", print, time_limit=limit)
