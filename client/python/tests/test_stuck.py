"""Handlers that do not end: at their time limit, after a cancellation, and when the worker stops."""

import asyncio
import logging
import signal
import threading
from collections.abc import Iterator
from typing import Any

import pytest
from broker import Broker, until
from test_worker import working

import disqo
from disqo._worker.failures import put_off
from disqo._worker.shift import Shift

pytestmark = pytest.mark.usefixtures("quick_stop")


class Hang:
    """A handler that ignores the cancellation if the body is "hang"."""

    def __init__(self) -> None:
        self.started: list[bytes] = []
        self.release = threading.Event()

    def __call__(self, job: disqo.Job) -> None:
        self.started.append(job.body)
        if job.body == b"hang":
            self.release.wait(120)


@pytest.fixture
def hang(monkeypatch: pytest.MonkeyPatch) -> Iterator[Hang]:
    monkeypatch.setattr("disqo._worker.roster._STUCK_TIME", 0.05)
    monkeypatch.setattr("disqo.worker._LAST_TIME", 0.05)
    monkeypatch.setattr("disqo._worker.leases._BEAT_PAUSE_MAX", 0.05)
    handler = Hang()
    yield handler
    handler.release.set()


@pytest.fixture
def client(broker: Broker) -> Iterator[disqo.Client]:
    with disqo.Client(broker.address) as c:
        yield c


def test_a_job_past_its_limit_takes_no_second_handler(
        broker: Broker, client: disqo.Client, hang: Hang, caplog: pytest.LogCaptureFixture,
        monkeypatch: pytest.MonkeyPatch) -> None:
    delays: list[int] = []
    monkeypatch.setattr("disqo._worker.endings.put_off", lambda *args: (delays.append(args[-1]), put_off(*args)))
    job = client.add("q", "hang", maxtries=2, keep=60)
    with working(client, "q", hang, handlers=2, time_limit=0.1) as worker:
        until(lambda: len(delays) >= 3, "the job has come and gone back")
        assert delays[0] >= 1 and delays[2] >= 2
        assert client.wait(client.add("q", "healthy", keep=60), 60).status == "done"
        assert hang.started == [b"hang", b"healthy"]
        assert broker.show(job)[b"tries"] == 1 and b"time limit" in broker.show(job)[b"reason"]
        until(lambda: f"1 of 2 handlers are stuck past their time limit: q (job {job})" in caplog.text, "it says so")
        assert worker._watch.status().stuck == ["q"] and not worker._watch.status().error
        hang.release.set()
        assert client.wait(job, 60).status == "done"
    assert caplog.text.count("until an earlier run of it") == 1 and "has succeeded after all" in caplog.text


def test_a_job_with_a_lost_lease_takes_no_second_handler(broker: Broker, client: disqo.Client, hang: Hang,
                                                         caplog: pytest.LogCaptureFixture) -> None:
    job = client.add("q", "hang", keep=60)
    with working(client, "q", hang, handlers=2) as worker:
        until(lambda: hang.started, "the job runs")
        broker.run("NACK", job, "DELAY", 0)  # during a back-off, the worker would renew its lease
        until(lambda: "until an earlier run of it" in caplog.text, "the job goes back")
        assert not worker._watch.status().stuck, "the broker may be away, and the handler at work"
        hang.release.set()
        assert client.wait(job, 60).status == "done"


def test_a_worker_says_that_all_handlers_are_stuck_and_stops_at_once(
        client: disqo.Client, hang: Hang, caplog: pytest.LogCaptureFixture) -> None:
    client.add_many("q", ["hang", "hang"])
    with working(client, "q", hang, handlers=2, time_limit=0.1, stop_time=600) as worker:
        until(lambda: "the worker cannot work any more" in caplog.text, "it says so")
        assert worker._watch.status().error == "all handlers are stuck"
    assert worker._watch.status().error == "the worker is not running"


@pytest.mark.parametrize("suspect", [b"hang", b"healthy"])
def test_a_stuck_handler_holds_up_no_isolation(client: disqo.Client, hang: Hang, monkeypatch: pytest.MonkeyPatch,
                                               suspect: bytes) -> None:
    monkeypatch.setattr("disqo.worker.is_suspect", lambda client, job: job.body == suspect)
    client.add("q", "hang", maxtries=1)
    with working(client, "q", hang, handlers=3, time_limit=0.1):
        until(lambda: hang.started, "the job runs")
        assert client.wait(client.add("q", "healthy", keep=60), 60).status == "done"


def test_a_thread_of_a_cancelled_coroutine_keeps_its_handler(client: disqo.Client, hang: Hang,
                                                             caplog: pytest.LogCaptureFixture) -> None:
    async def handle(job: disqo.Job) -> None:
        await asyncio.get_running_loop().run_in_executor(None, hang, job)

    client.add("q", "hang")
    with working(client, "q", handle, handlers=2, time_limit=0.5) as worker:
        until(lambda: worker._watch.status().stuck and "until an earlier run" in caplog.text, "it is stuck")
        assert hang.started == [b"hang"]


def test_a_stuck_coroutine_that_blocks_the_loop_fails_the_probe(client: disqo.Client, hang: Hang,
                                                                monkeypatch: pytest.MonkeyPatch) -> None:
    async def handle(job: disqo.Job) -> None:
        hang(job)

    monkeypatch.setattr("disqo._worker.watch._BLOCKED_TIME", 0.05)
    client.add("q", "hang", maxtries=1)
    with working(client, "q", handle, handlers=5, time_limit=0.5) as worker:
        until(lambda: "blocks the event loop" in worker._watch.status().error, "the worker is unhealthy")


def test_a_coroutine_that_another_holds_up_uses_no_try(broker: Broker, client: disqo.Client, hang: Hang,
                                                       caplog: pytest.LogCaptureFixture) -> None:
    async def handle(job: disqo.Job) -> None:
        hang(job)

    client.add("q", "hang", maxtries=1)
    with working(client, "q", handle, handlers=3, time_limit=2) as worker:
        until(lambda: hang.started and worker._runner.blocked_time(), "the loop is blocked")
        job = client.add("q", "healthy", maxtries=1)
        until(lambda: "another job blocks the event loop" in caplog.text, "the job goes back")
    assert broker.show(job)[b"tries"] == 0 and broker.show(job)[b"state"] != b"dead"


def test_cancelling_interrupts_a_coroutine(client: disqo.Client, hang: Hang) -> None:
    ends: list[Any] = []

    async def handle(job: disqo.Job) -> None:
        hang(job)
        await asyncio.Event().wait()

    job = client.add("q", "slow")
    with working(client, "q", handle, done=lambda job, _, error: ends.append(error)):
        until(lambda: hang.started, "the job runs")
        assert client.cancel(job)
        until(lambda: ends, "the handler has ended")
    assert isinstance(ends[0], asyncio.CancelledError)


@pytest.mark.parametrize("stop_time, signals", [(0.5, [signal.SIGTERM]), (600, [signal.SIGINT, signal.SIGINT])])
def test_a_stop_ends_and_uses_no_try(broker: Broker, client: disqo.Client, hang: Hang, stop_time: float,
                                     signals: list[int], caplog: pytest.LogCaptureFixture) -> None:
    job = client.add("q", "hang")
    with working(client, "q", hang, stop_time=stop_time) as worker:
        until(lambda: hang.started, "the job runs")
        worker._shift.on_signal(signals[0])
        for number in signals[1:]:
            until(lambda: "for its running jobs: q; press Ctrl-C again" in caplog.text, "it says what it waits for")
            until(lambda: worker._shift.on_signal(number) or worker._shift.hurried, "the signal counts")
    assert broker.show(job)[b"state"] == b"queued" and broker.show(job)[b"tries"] == 0
    assert any(r.levelno == logging.WARNING and f"job {job} of q has not ended" in r.message for r in caplog.records)


def test_a_refusal_ends_only_one_run(broker: Broker, client: disqo.Client) -> None:
    broker.run("ACL", "SETUSER", "default", "-getjob")
    worker = disqo.Worker(client, "q", print)
    for _ in range(2):
        with pytest.raises(disqo.DisqoError):
            worker.run()


def test_only_a_later_sigint_ends_the_wait(monkeypatch: pytest.MonkeyPatch) -> None:
    now = [100.0]
    monkeypatch.setattr("disqo._worker.shift.time", type("Clock", (), {"monotonic": lambda: now[0]}))
    shift = Shift(30)
    shift.on_signal(signal.SIGINT)
    shift.on_signal(signal.SIGINT)  # forwarded by a wrapper
    now[0] += 1
    shift.on_signal(signal.SIGTERM)
    assert shift.cut() == 130
    shift.on_signal(signal.SIGINT)
    assert shift.cut() == 101
