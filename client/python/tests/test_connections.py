"""Connections: TLS, load balancers, nodes that stop, and clients that are dropped."""

import gc
import socket
import ssl
import subprocess
import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import redis
from balancer import Balancer
from broker import Broker, first_command, free_port, until
from kombu import Connection
from test_failures import work

import disqo
import disqo.celery
from disqo._worker.leases import Lease


@pytest.fixture
def misnamed(tmp_path: Path) -> Iterator[tuple[int, str]]:
    """The TLS port of a node whose certificate is for another host, and that certificate."""
    key, certificate, port = str(tmp_path / "key"), str(tmp_path / "certificate"), free_port()
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                    "-subj", "/CN=other.invalid", "-addext", "subjectAltName=DNS:other.invalid",
                    "-keyout", key, "-out", certificate], check=True, capture_output=True)
    node = Broker(tmp_path / "node", None, "--tls-port", str(port), "--tls-cert-file", certificate,
                  "--tls-key-file", key)
    try:
        node.start()
        yield port, certificate
    finally:
        node.stop()


def test_tls_checks_the_host_unless_that_is_switched_off(misnamed: tuple[int, str]) -> None:
    port, certificate = misnamed
    address = f"127.0.0.1:{port}"
    pool = redis.ConnectionPool(connection_class=redis.SSLConnection, host="127.0.0.1", port=port,
                                ssl_ca_certs=certificate)
    checking: list[dict[str, Any]] = [
        {}, {"ssl_check_hostname": None}, {"ssl_check_hostname": "", "ssl_cert_reqs": ""}, {"connection_pool": pool}]
    for options in checking:
        with pytest.raises(disqo.Unreachable, match="mismatch"):
            disqo.Client(address, ssl=True, ssl_ca_certs=certificate, **options).execute("PING")
    for name, off in ("ssl_check_hostname", False), ("ssl_cert_reqs", "none"), ("ssl_cert_reqs", None):
        assert disqo.Client(address, ssl=True, ssl_ca_certs=certificate, **{name: off}).execute("PING")
    url = f"disqos://{address}?ssl_ca_certs={certificate}"
    with pytest.raises(disqo.Unreachable, match="mismatch"):
        Connection(url).transport.establish_connection()
    Connection(url + "&ssl_check_hostname=false").connect()


def test_time_to_set_up_tls_does_not_count_against_a_node(
        misnamed: tuple[int, str], monkeypatch: pytest.MonkeyPatch) -> None:
    def slowly(*args: Any, **options: Any) -> Any:
        for _ in range(2):
            clock.now += 3600
            before = clock.looks
            until(lambda: clock.looks > before + 1, "the call still waits", 30)
        return create(*args, **options)

    def look() -> float:
        clock.looks += 1
        return float(clock.now)

    port, certificate = misnamed
    create = ssl.create_default_context
    clock = SimpleNamespace(now=1.0, looks=0, monotonic=look)
    monkeypatch.setattr("ssl.create_default_context", slowly)
    monkeypatch.setattr("disqo._connections.pool.time", clock)
    client = disqo.Client(f"127.0.0.1:{port}", ssl=True, ssl_ca_certs=certificate, ssl_check_hostname=False)
    client._nodes._list[0].pool.await_connection(1.5, False).disconnect()


def test_dropped_client_closes_its_connections_and_ends_its_threads(broker: Broker) -> None:
    threads = set(threading.enumerate())
    gc.disable()
    try:
        client = disqo.Client(broker.address, client_name="dropped")
        client.add("later", "x", delay=60)
        client.add("q", "x")
        worker: list[disqo.Worker] = []
        worker.append(disqo.Worker(client, "q", lambda _: worker.pop().stop()))
        worker[0].run()
        del client
        until(lambda: b"name=dropped" not in broker.run("CLIENT", "LIST"), "its connections have ended")
    finally:
        gc.enable()
    until(lambda: set(threading.enumerate()) <= threads, "its threads have ended")


@pytest.mark.parametrize("confirmed", [0, 1])
def test_add_that_crosses_the_close_goes_to_another_node(broker: Broker, confirmed: int) -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        def serve() -> None:
            with server.accept()[0] as connection:
                server.close()
                first_command(connection)
                connection.sendall(b"+first\r\n" * confirmed + b"-LEAVING the node is stopping\r\n")

        address = f"127.0.0.1:{server.getsockname()[1]}"
        threading.Thread(target=serve, daemon=True).start()
        with disqo.Client(address, broker.address, socket_connect_timeout=30) as client:
            assert len(set(client.add_many("q", "abc"))) == 3
    assert broker.jobs() == 3 - confirmed


def test_connection_that_a_balancer_has_dropped_gets_no_job(broker: Broker, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("disqo._connections.node._STALE_TIME", 0)
    monkeypatch.setattr("disqo._connections.node._STALE_ANSWER_TIME", 0.1)
    with Balancer(broker) as balancer, disqo.Client(balancer.address, discover=False) as client:
        client.add("q", "a")
        balancer.drop_silently()
        client.add("q", "b")
    assert broker.jobs() == 2


@pytest.mark.parametrize("clock", ["monotonic", "time"])
def test_no_idle_connection_is_used_after_a_freeze(broker: Broker, monkeypatch: pytest.MonkeyPatch, clock: str) -> None:
    monkeypatch.setattr("disqo._connections.node._STALE_TIME", 600)  # no PING finds out
    with Balancer(broker) as balancer, disqo.Client(balancer.address, discover=False) as client:
        client.add("q", "a")
        balancer.drop_silently()
        clocks = {"monotonic": time.monotonic, "time": time.time, clock: lambda: getattr(time, clock)() + 31}
        monkeypatch.setattr("disqo._connections.connection.time", SimpleNamespace(**clocks))
        client.add("q", "b")
    assert broker.jobs() == 2


def test_no_connection_of_a_running_job_is_idle(broker: Broker, monkeypatch: pytest.MonkeyPatch) -> None:
    lease = Lease("job", print)
    assert lease.update(0, 300) and lease.next == 5
    monkeypatch.setattr("disqo._worker.leases.KEEPALIVE_TIME", 0.01)

    def are_used() -> bool:
        pings = sum(sent.partition(b"HELD")[2].count(b"PING") for sent in balancer.sent)
        return pings > 2 and sum(sent.count(b"WORKING") for sent in balancer.sent) > 2

    with Balancer(broker) as balancer, disqo.Client(balancer.address, discover=False) as client:
        client.add("q", "x", retry=3600, maxtries=1)
        work(client, "q", lambda _: until(are_used, "both connections are used"), held=True)
    assert broker.jobs() == 0


def test_show_finds_a_job_at_any_node_and_waits_for_no_frozen_one(cluster: list[Broker]) -> None:
    def search(job: str) -> list[Any]:
        with suppress(disqo.DisqoError):  # a node of a busy machine may be silent for too long
            return [client.show(job)]
        return []

    own, other, frozen = cluster
    job = own.run("ADDJOB", "q", "x", 0, "REPLICATE", 1, "DELAY", 600).decode()
    with disqo.Client(other.address, discover=False) as client:
        assert until(lambda: search(job), "all nodes answer")[0]["state"] == own.show(job)[b"state"]
        assert client.show(job, local=True) is None
        assert until(lambda: search(job[:11] + "A" * 24 + job[35:]), "all nodes answer") == [None]
    with frozen.frozen(), disqo.Client(own.address) as client:
        assert client.show(job)


def test_empty_settings_are_not_set(broker: Broker) -> None:
    empty: dict[str, Any] = dict.fromkeys(("password", "username", "socket_timeout", "ssl", "db", "discover"), "")
    with disqo.Client("", broker.address, **empty) as client:
        assert client.add("q", "x", unique="", group="") != client.add("q", "x", unique="", group="")
        assert len(client._everywhere([("PING",)])) == 1
