"""The option spread. With 60 clients, the chance that one of three nodes gets none is below 1e-10."""

import os
import random
import socket
import threading
from collections.abc import Iterable
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from balancer import Balancer
from broker import Broker, join, until
from test_worker import working

import disqo
from disqo._connections.connection import Endpoint
from disqo._connections.node import Node
from disqo._connections.ranks import Ranks

CLIENTS = 60


@pytest.fixture(autouse=True)
def patient(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let clients ask for the nodes often, and wait for a probe even on a busy machine."""
    monkeypatch.setattr("disqo._connections.nodes._LIST_AGAIN", 0.05)
    monkeypatch.setattr("disqo._connections.nodes._PROBE_WAIT", 30)


def id_of(node: Broker) -> bytes:
    return bytes(node.run("HELLO")[1])


def node_of(client: disqo.Client) -> bytes:
    return bytes(client.execute("HELLO")[1])


def ids(nodes: Iterable[Broker]) -> set[bytes]:
    return set(map(id_of, nodes))


def client_at(node: Broker, address: str, **options: Any) -> disqo.Client:
    """Return a client that is configured with an address, and has drawn a node."""
    wanted = id_of(node)
    clients = (disqo.Client(address, spread=True, **options) for _ in range(2 * CLIENTS))
    return next(client for client in clients if node_of(client) == wanted)


def has_client(node: Broker, name: str) -> bool:
    with socket.create_connection(("127.0.0.1", node.port)) as connection:
        connection.sendall(b"CLIENT LIST\r\nQUIT\r\n")
        return f" name={name} ".encode() in connection.makefile("rb").read()


def test_first_commands_reach_all_nodes_only_with_the_option(cluster: list[Broker]) -> None:
    first = cluster[0].address
    jobs = [disqo.Client(first, spread=True).add("q", "x") for _ in range(CLIENTS)]
    assert {job[2:10].encode() for job in jobs} == {id[:8] for id in ids(cluster)}
    unset: Any
    for unset in False, None, "":
        assert {node_of(disqo.Client(first, spread=unset)) for _ in range(10)} == ids(cluster[:1])
    with pytest.raises(ValueError, match="spread is True or False, not 'false'"):
        disqo.Client(first, spread="false")  # type: ignore[arg-type]


def test_without_discovery_only_configured_addresses_are_used(cluster: list[Broker]) -> None:
    addresses = [node.address for node in cluster[:2]]
    used = {node_of(disqo.Client(*addresses, spread=True, discover=False)) for _ in range(CLIENTS)}
    assert used == ids(cluster[:2])


def test_a_node_counts_once_and_a_new_one_takes_only_its_share() -> None:
    def choices() -> list[int]:
        for ranks in clients:
            ranks.healthy = {("node", port): f"id {port}" for port in listed}
        return [min(nodes, key=ranks.of).endpoint.port for ranks in clients]

    nodes = [Node(Endpoint("alias", 0), {}), *(Node(Endpoint("node", port, True), {}) for port in (1, 2, 3, 4))]
    clients = [Ranks() for _ in range(3000)]
    listed = [1, 2, 3]
    before = choices()
    assert all(800 < before.count(port) < 1200 for port in listed) and set(before) == set(listed)
    listed.append(4)
    after = choices()
    assert 550 < after.count(4) < 950
    assert all(new in (old, 4) for old, new in zip(before, after))


def test_client_leaves_a_leaving_node_and_finds_a_new_one(cluster: list[Broker], tmp_path: Path) -> None:
    clients = [disqo.Client(cluster[0].address, spread=True) for _ in range(2 * CLIENTS)]
    assert set(map(node_of, clients)) == ids(cluster)
    new = Broker(tmp_path / "new", cluster[0].run("CONFIG", "GET", "cluster-name")[1].decode())
    try:
        join(*cluster, new.start())
        cluster[0].run("CLUSTER", "LEAVING", "yes")
        until(lambda: set(map(node_of, clients)) == ids([*cluster[1:], new]), "the clients have moved")
    finally:
        new.stop()


@pytest.mark.parametrize("held", [False, True])
def test_worker_returns_to_its_node_and_closes_other_connections(
        cluster: list[Broker], quick_stop: None, held: bool) -> None:
    def handle(job: disqo.Job) -> None:
        done.append(job.body)
        assert job.body != b"slow" or back.wait(90)

    done: list[bytes] = []
    back = threading.Event()
    own = cluster[2]
    client = client_at(own, cluster[0].address, client_name="mover")
    with working(client, "q", handle, held=held, handlers=2):
        own.stop()
        client.add("q", "slow")
        until(lambda: done, "the worker has a job of another node")
        own.start()
        until(lambda: node_of(client) == id_of(own), "the client is back")
        client.add("q", "quick")
        until(lambda: len(done) == 2, "the worker goes on")
        back.set()
        until(lambda: not any(node.jobs() for node in cluster), "both jobs are acknowledged")
        until(lambda: [has_client(node, "mover") for node in cluster] == [False, False, True], "the others are left")
    assert done == [b"slow", b"quick"]


def test_forked_children_draw_their_own_nodes(cluster: list[Broker]) -> None:
    client = disqo.Client(cluster[0].address, spread=True)
    own = node_of(client)
    for _ in range(CLIENTS):
        pid = os.fork()
        if pid == 0:
            try:
                random.seed(1)
                client.add("q", node_of(client))
            finally:
                os._exit(0)
        os.waitpid(pid, 0)
    assert {job[2] for node in cluster for job in node.run("QPEEK", "q", CLIENTS)} == ids(cluster)
    assert node_of(client) == own


def test_addresses_out_of_reach_get_no_command(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("disqo._connections.nodes._PROBE_WAIT", 0)
    with ExitStack() as stack:
        silent = [stack.enter_context(socket.create_server(("127.0.0.1", 0), backlog=CLIENTS)) for _ in range(2)]
        nodes = [Broker(tmp_path / str(i), "nat", "--advertise-port", str(server.getsockname()[1]))
                 for i, server in enumerate(silent)]
        for node in nodes:
            stack.callback(node.start().stop)
        join(*nodes)
        balancer = stack.enter_context(Balancer(nodes[0]))
        # With this timeout, a call that waited for a silent address would outlast the test.
        clients = [disqo.Client(balancer.address, spread=True, socket_timeout=600, socket_connect_timeout=600)
                   for _ in range(CLIENTS // 2)]
        assert len({client.add("q", "x") for client in clients for _ in range(3)}) == 3 * len(clients)
