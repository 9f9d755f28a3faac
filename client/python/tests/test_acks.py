"""Acknowledgements travel together."""

import threading

import pytest
from broker import Broker, until
from wire import Wire

import disqo
from disqo._worker.acks import Acks, Success
from disqo._worker.leases import Leases
from disqo._worker.threads import Threads, Work


@pytest.mark.parametrize("malformed", [[], ["no id"]])
def test_acks_share_a_command_and_a_refusal_fails_no_other(broker: Broker, wire: Wire, malformed: list[str]) -> None:
    go = threading.Event()
    ended: list[None] = []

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
