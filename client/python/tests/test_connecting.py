"""The contract's rules for connecting: shared attempts, their pauses, and refusals that cost no connection."""

import itertools
import os
import socket
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from types import SimpleNamespace
from typing import Any

import pytest
from balancer import Balancer
from broker import Broker, first_command, free_port, until

import disqo
from disqo._connections.pauses import pauses

SICK = "LEAVING This node cannot work"
THREADS = 16
PATIENT: dict[str, Any] = {"socket_timeout": 600, "socket_connect_timeout": 600}


class StandIn:
    """Stands in for a node. It takes one command at a time, and gives each the same reply."""

    def __init__(self) -> None:
        self.reply = "+id"
        self.greets: Callable[[], bool] = lambda: True  # it may wait; False hangs up
        self.connections = 0
        self.adds = 0
        self.server = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self.server.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self) -> None:
        with self.server, suppress(OSError):
            while True:
                connection = self.server.accept()[0]
                self.connections += 1
                threading.Thread(target=self._serve, args=[connection], daemon=True).start()

    def _serve(self, connection: socket.socket) -> None:
        with connection, suppress(OSError):
            if self.greets():
                while command := first_command(connection):
                    self.adds += b"ADDJOB" in command
                    connection.sendall(b"+PONG\r\n" if b"PING" in command else f"{self.reply}\r\n".encode())


@pytest.fixture
def nodes() -> Iterator[list[StandIn]]:
    nodes = [StandIn(), StandIn()]
    yield nodes
    for node in nodes:
        node.server.shutdown(socket.SHUT_RDWR)


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> SimpleNamespace:
    """The time of the pauses between attempts. It moves only if the test or a sleep moves it."""
    def sleep(seconds: float) -> None:
        clock.now += seconds + 1e-6

    clock = SimpleNamespace(now=1000.0, monotonic=lambda: clock.now, sleep=sleep)
    monkeypatch.setattr("disqo._connections.pool.time", clock)
    return clock


def client_of(*nodes: StandIn, **options: Any) -> disqo.Client:
    return disqo.Client(*(node.address for node in nodes), discover=False, **{**PATIENT, **options})


def pool_of(client: disqo.Client) -> Any:
    return client._nodes._list[0].pool


def try_add(client: disqo.Client) -> Any:
    try:
        return client.add("q", "x")
    except disqo.DisqoError as e:
        return e


def test_calls_share_an_attempt_and_its_error(nodes: list[StandIn]) -> None:
    node, client = nodes[0], client_of(nodes[0])
    client._nodes._list[0].endpoint.discovered = True  # so it gets no second chance
    node.greets = lambda: not until(lambda: len(pool_of(client)._line) == THREADS + 1, "all calls wait")
    with ThreadPoolExecutor(THREADS + 1) as threads:
        subscription = threads.submit(client._subscribe, "news")
        errors = [*threads.map(try_add, [client] * THREADS), subscription.exception()]
    assert {type(error) for error in errors} == {disqo.Unreachable} and len(set(errors)) == THREADS + 1
    assert node.connections == 1


def test_four_attempts_run_at_once_after_a_success(nodes: list[StandIn]) -> None:
    node, client = nodes[0], client_of(nodes[0])
    pool = pool_of(client)
    busy = pool.await_connection(None, True)
    thaw = threading.Event()
    node.greets = lambda: thaw.wait(90)
    with ThreadPoolExecutor(THREADS) as threads:
        ids = threads.map(try_add, [client] * THREADS)
        until(lambda: len(pool._line) == THREADS and node.connections == 5, "all calls wait")
        pool.give_back(busy)  # it is enough for all of them
        assert list(ids) == ["id"] * THREADS
    assert node.connections == 5
    thaw.set()


def test_pause_grows_until_an_attempt_succeeds(nodes: list[StandIn], clock: SimpleNamespace) -> None:
    node, pool = nodes[0], pool_of(client_of(nodes[0]))
    for _ in range(2):
        node.greets = lambda: False
        for longest in 0.05, 0.1, 0.2, 0.4, 0.8, 1, 1:
            before = node.connections
            for _ in range(3):
                with pytest.raises(disqo.Unreachable):
                    pool.await_connection(None, False)
            assert node.connections == before + 1 and longest / 2 <= pool.pause_left <= longest
            clock.sleep(pool.pause_left)
        node.greets = lambda: True
        pool.await_connection(None, False).disconnect()


def test_pause_stays_short_while_nothing_listens(clock: SimpleNamespace) -> None:
    client = disqo.Client(f"127.0.0.1:{free_port()}")
    for _ in range(10):
        before = clock.now
        assert isinstance(try_add(client), disqo.Unreachable)
        assert clock.now > before, "a call without another address waits for the next attempt"
        assert pool_of(client).pause_left <= 0.05


def test_wrong_password_is_not_tried_for_each_call(broker: Broker, clock: SimpleNamespace) -> None:
    with Balancer(broker) as balancer, disqo.Client(balancer.address, username="nobody", password="x") as client:
        errors = [try_add(client) for _ in range(50)]
        assert len(balancer.sent) <= 4 and len({(type(error), str(error)) for error in errors}) == 1


@pytest.mark.parametrize("spread", [False, True])
@pytest.mark.parametrize("refusal", [SICK, "LOADING wait", "OOM full", "MISCONF full", "PAUSED queue"])
def test_refusal_costs_no_connection(
        nodes: list[StandIn], monkeypatch: pytest.MonkeyPatch, refusal: str, spread: bool) -> None:
    monkeypatch.setattr("disqo._connections.nodes._MANY_FAILURES", 1000)
    monkeypatch.setattr("disqo._connections.node._STALE_TIME", 600)
    for node in nodes:
        node.reply = "-" + refusal
    client = client_of(*nodes, spread=spread)
    assert all(isinstance(try_add(client), disqo.DisqoError) for _ in range(100))
    assert max(node.connections for node in nodes) == 1


def test_only_address_gets_a_new_connection_once_a_second(nodes: list[StandIn]) -> None:
    node, client = nodes[0], client_of(nodes[0])
    node.reply = "-" + SICK
    start = time.monotonic()
    assert all(isinstance(try_add(client), disqo.Unreachable) for _ in range(100))
    assert 2 <= node.connections <= 2 + 2 * (time.monotonic() - start)


def test_worker_behind_a_balancer_leaves_a_leaving_node(cluster: list[Broker]) -> None:
    with Balancer(*cluster) as balancer, disqo.Client(balancer.address, discover=False) as client:
        client.execute("CLUSTER", "LEAVING", "yes")
        assert not client._getjob(["q"], 1, 0.01, False)


def test_probe_uses_the_open_connection(nodes: list[StandIn]) -> None:
    first, client = nodes[0], client_of(*nodes)
    avoided = client._nodes._list[0]
    first.reply = "-" + SICK
    assert try_add(client) == "id" and avoided.avoided
    until(lambda: try_add(client) and not avoided.avoided, "the node has been probed")
    assert first.connections == 1


def test_call_that_gives_up_leaves_its_attempt_to_the_next_one(nodes: list[StandIn]) -> None:
    node, client = nodes[0], client_of(nodes[0])
    thaw = threading.Event()
    node.greets = lambda: thaw.wait(90)
    client._nodes.avoid(client._nodes._list[0], disqo.Unreachable())
    for _ in range(3):
        with pytest.raises(disqo.Unreachable, match="no connection within"):
            client.execute("PING", limit=0.01)
    thaw.set()
    assert try_add(client) == "id" and node.connections == 1


def test_short_socket_timeout_does_not_rule_out_a_slow_greeting(nodes: list[StandIn]) -> None:
    """The node greets only after two more calls have given up."""
    def greets() -> bool:
        before = len(results)
        return bool(until(lambda: len(results) > before + 1, "calls give up"))

    results: list[Any] = []
    nodes[0].greets = greets
    client = client_of(nodes[0], socket_timeout=0.05)
    until(lambda: results.append(try_add(client)) or results[-1] == "id", "a call gets a connection")


def test_child_does_not_wait_for_the_attempt_of_its_parent(nodes: list[StandIn]) -> None:
    node, client = nodes[0], client_of(nodes[0])
    thaw = threading.Event()
    numbers = itertools.count()
    node.greets = lambda: next(numbers) > 0 or thaw.wait(90)
    with ThreadPoolExecutor(1) as threads:
        own = threads.submit(try_add, client)
        until(lambda: node.connections, "the parent connects")
        pid = os.fork()
        if pid == 0:
            os._exit(try_add(client) != "id")
        assert os.waitpid(pid, 0)[1] == 0
        thaw.set()
        assert own.result() == "id"


@pytest.mark.parametrize("refusal, error", [
    ("OOM full", disqo.OutOfMemory), ("MISCONF full", disqo.AddError),
    ("NOREPL the others are out of memory", disqo.NotEnoughCopies)])
def test_full_node_is_passed_but_not_avoided(nodes: list[StandIn], refusal: str, error: type) -> None:
    full, other = nodes
    client = client_of(*nodes)
    full.reply = "-" + refusal
    assert [try_add(client), try_add(client), client.execute("ADDJOB", "q", "x", 0)] == ["id", "id", b"id"]
    assert [full.adds, other.adds] == [3, 3]
    other.reply = "*-1"
    assert client._getjob(["q"], 1, 0, False) is None
    assert not any(node.avoided for node in client._nodes._list)
    other.reply = full.reply
    assert type(try_add(client)) is error


def test_nothing_waits_long_after_a_fault(nodes: list[StandIn]) -> None:
    client = client_of(*nodes)
    node = client._nodes._list[0]
    for _ in range(30):
        node.probe_at = 0
        client._nodes.avoid(node, disqo.Unreachable(), waited=60)
        assert node.probe_at <= time.monotonic() + 5
    late = list(itertools.islice(pauses(), 10, 30))
    assert max(late) <= 2 and len(set(late)) == len(late)
