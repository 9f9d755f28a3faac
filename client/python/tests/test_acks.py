"""Acknowledgements travel together, and threads can be used again."""

import threading
from contextvars import ContextVar
from typing import List

import pytest
from broker import Broker, until
from test_worker import working
from wire import Wire

import disqo
from disqo._worker.acks import Acks, Success
from disqo._worker.leases import Leases
from disqo._worker.threads import Threads, Work


@pytest.mark.parametrize("malformed", [[], ["no id"]])
def test_acks_share_a_command_and_a_refusal_fails_no_other(broker: Broker, wire: Wire, malformed: List[str]) -> None:
    go = threading.Event()
    ended: List[None] = []

    class LateThreads(Threads):
        def run(self, work: Work) -> None:
            super().run(lambda: go.wait(90) and work())

    with disqo.Client(broker.address) as client:
        jobs = client.add_many("q", "abcde")
        acks = Acks(client, Leases(client), LateThreads())
        for job in malformed + jobs:
            acks.send(Success(job, lambda: ended.append(None)))
        go.set()
        until(lambda: len(ended) == 5 + len(malformed), "all reports are over")
    assert (wire.having("ACKJOB")[0], broker.jobs()) == ([["ACKJOB", *malformed, *jobs]], 0)


@pytest.mark.parametrize("reuse", [False, True])
def test_jobs_share_threads_if_asked_but_no_context_variables(broker: Broker, reuse: bool) -> None:
    tenant: ContextVar[bytes] = ContextVar("tenant", default=b"")
    seen = []

    def handle(job: disqo.Job) -> None:
        seen.append((threading.current_thread(), tenant.get()))
        tenant.set(job.body)

    with disqo.Client(broker.address) as client:
        client.add_many("q", ["ann"] * 50)
        with working(client, "q", handle, reuse_threads=reuse):
            until(lambda: broker.jobs() == 0, "all jobs are done")
    assert (len({thread for thread, _ in seen}) < 50) == reuse
    assert not any(value for _, value in seen)
