"""An add takes one round trip, and waits for no other caller."""

import threading

import celery
import pytest
from broker import Broker, until
from wire import Wire, names

import disqo
import disqo.celery


@pytest.fixture(autouse=True)
def never_quiet(monkeypatch: pytest.MonkeyPatch) -> None:
    """Keep a stall of the machine from causing a PING."""
    for name in "_QUIET_TIME", "_STALE_TIME":
        monkeypatch.setattr(f"disqo._connections.node.{name}", 600)


@pytest.fixture
def seldom(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let each call find that the settings and the list of nodes are ten seconds old."""
    for name in "_connections.settings._FRESH_TIME", "_connections.nodes._LIST_AGAIN":
        monkeypatch.setattr(f"disqo.{name}", 0)


def test_add_delayed_add_and_task(broker: Broker, wire: Wire, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("disqo._connections.settings._FRESH_TIME", 600)
    with disqo.Client(broker.address, discover=False) as client:
        @disqo.App(client).task(queue="q")
        def task() -> None:
            pass

        client.add("q", "x")
        assert wire.take() == [["ADDJOB"]]
        client.add("q", "x", delay=60)
        assert wire.take() == [["QGET"], ["ADDJOB"]]
        client.add("q", "x", delay=60)
        task.enqueue()
        task.using(delay=60).enqueue()
        assert wire.take() == [["ADDJOB"]] * 3


def test_a_rare_add_takes_its_questions_along(cluster: list[Broker], wire: Wire, seldom: None) -> None:
    with disqo.Client(cluster[0].address) as client:
        client.add("q", "x", delay=60)
        wire.take()
        client.add("other", "x")
        client.add("q", "x", delay=60)
        assert [names(write) for write in wire.writes] == [["HELLO", "ADDJOB"], ["HELLO", "QGET", "ADDJOB"]]


def test_a_task_of_celery(broker: Broker, wire: Wire, seldom: None) -> None:
    with celery.Celery(broker=f"disqo://{broker.address}", set_as_current=False) as app:
        app.send_task("first")
        wire.take()
        app.send_task("plain")
        app.send_task("delayed", countdown=60)
        assert wire.take() == [["HELLO", "QGET", "ADDJOB"]] * 2


def test_a_new_ttl_is_noticed(broker: Broker, seldom: None, monkeypatch: pytest.MonkeyPatch) -> None:
    def ttl() -> int:
        return int(broker.show(client.add("q", "x", delay=1000))[b"ttl"])

    with disqo.Client(broker.address) as client:
        broker.run("QSET", "q", "TTL", 1000)
        assert ttl() == pytest.approx(2000, abs=100)
        broker.run("QSET", "q", "TTL", 2000)
        assert [ttl(), ttl()] == pytest.approx([2000, 3000], abs=100)
        broker.run("QSET", "q", "TTL", 3000)
        assert client.settings("q")["ttl"] == 3000
        broker.run("QSET", "q", "TTL", 4000)
        monkeypatch.setattr("disqo._connections.settings._GRACE_TIME", 0)
        assert ttl() == pytest.approx(5000, abs=100)


def test_a_quiet_frozen_node_fails_no_add(cluster: list[Broker], seldom: None, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("disqo._connections.node._QUIET_TIME", 0)
    leader = cluster[0].run("INFO", "cluster")["cluster_leader"]
    follower = next(node for node in cluster if node.run("CLUSTER", "MYID").decode() != str(leader))
    with disqo.Client(follower.address) as client:
        client.add("q", "x")
        with follower.frozen():
            assert client.add("q", "y", replicate=1, timeout=600)


def test_an_add_waits_for_no_other(broker: Broker, wire: Wire) -> None:
    go = threading.Event()
    wire.before = lambda write: "slow" in write[-1] and go.wait(90)
    with disqo.Client(broker.address) as client:
        slow = threading.Thread(target=client.add, args=("q", "slow"))
        slow.start()
        until(lambda: wire.having("ADDJOB"), "the first add is on its way")
        client.add("q", "quick")
        assert broker.jobs() == 1
        go.set()
        slow.join()
