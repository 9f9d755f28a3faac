"""The parts of the client contract that only Python has: kinds of handlers, forks from C, and options of redis-py."""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator
from concurrent.futures import Future
from contextlib import suppress
from typing import Any

import pytest
from broker import Broker
from test_failures import work
from test_worker import program

import disqo


async def exits(job: disqo.Job) -> None:
    await asyncio.sleep(0)
    raise SystemExit("it ran")


async def forgets_await(job: disqo.Job) -> object:
    return exits(job)


async def returns_task(job: disqo.Job) -> object:
    return asyncio.ensure_future(exits(job))


class Awaitable:
    def __init__(self, job: disqo.Job) -> None:
        self.job = job

    def __await__(self) -> Any:
        return exits(self.job).__await__()


def returns_future(job: disqo.Job) -> object:
    future: Future[None] = Future()
    future.set_exception(ValueError("it ran"))
    return future


def generator(job: disqo.Job) -> Iterator[None]:
    yield


async def async_generator(job: disqo.Job) -> AsyncIterator[None]:
    yield


@pytest.mark.parametrize("handle, reason", [
    (exits, "it ran"), (forgets_await, "it ran"), (returns_task, "it ran"), (Awaitable, "it ran"),
    (returns_future, "it ran"), (generator, "remove its yield"), (async_generator, "remove its yield")])
def test_returned_work_decides_the_outcome(broker: Broker, handle: Callable[[disqo.Job], object], reason: str) -> None:
    with disqo.Client(broker.address) as client:
        job = client.add("q", "x", maxtries=1)
        work(client, "q", handle)
    assert reason in broker.show(job)[b"reason"].decode().splitlines()[0]


def test_coroutine_that_catches_its_cancellation_is_not_done(broker: Broker) -> None:
    async def handle(job: disqo.Job) -> None:
        worker.stop()
        with suppress(asyncio.CancelledError):
            await asyncio.Event().wait()
        job.set_body("page 7")

    with disqo.Client(broker.address) as client:
        job = client.add("q", "x", maxtries=1)
        worker = disqo.Worker(client, "q", handle, stop_time=0)
        worker.run()
    assert [broker.show(job)[name] for name in (b"state", b"tries", b"body")] == [b"queued", 0, b"page 7"]


def test_stuck_report_does_not_occupy_a_handler(broker: Broker, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("disqo.worker._REPORT_TIME", 0.01)
    monkeypatch.setattr("disqo.worker._FETCH_TIME", 0.05)
    ran = []
    run = disqo._connections.node.Node.run

    def refusing(node: Any, commands: Any, *args: Any) -> Any:
        if commands[0][0] == "ACKJOB" and len(ran) < 2:
            raise disqo.Unreachable()
        return run(node, commands, *args)

    with disqo.Client(broker.address) as client:
        client.add_many("q", "ab")
        monkeypatch.setattr("disqo._connections.node.Node.run", refusing)
        work(client, "q", ran.append, 2)
    assert broker.jobs() == 0


FORK_FROM_C = """
import ctypes, os, sys, disqo
client = disqo.Client(sys.argv[1])
own = client.execute("CLIENT", "ID")
if ctypes.PyDLL(None).fork() == 0:
    os._exit(client.execute("CLIENT", "ID") == own)
sys.exit(os.wait()[1] != 0 or client.execute("CLIENT", "ID") != own)
"""


def test_fork_without_hooks_leaves_the_connection_to_the_parent(broker: Broker) -> None:
    with program(FORK_FROM_C, broker) as process:
        assert process.wait(60) == 0


def test_decode_responses(broker: Broker) -> None:
    with disqo.Client(broker.address, decode_responses=True) as client:
        client.execute("QSET", "q", "KEEP", 600)
        job = client.add("q", b"\xff")
        work(client, "q", lambda job: job.set_result(job.body))
        assert client.wait(job).result == b"\xff"
        assert client.settings("q")["keep"] == 600
        assert client.execute("ECHO", "é") == "é"
        client._subscribe("news").close()
