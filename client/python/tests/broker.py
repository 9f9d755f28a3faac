"""Runs real brokers in temporary directories."""

import os
import random
import signal
import socket
import subprocess
import time
import uuid
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import redis

PROGRAM = os.environ.get("DISQO", "disqo")
JOIN = os.path.join(os.path.dirname(PROGRAM), "joincluster")

# Linux takes none of these for the local end of a connection, and the tests of Ruby and PHP have others.
# Test processes that run at the same time have different slots, and so different ports.
_own_ports = range(20_000 + int(os.environ.get("DISQO_SLOT", 0)), 22_768, int(os.environ.get("DISQO_SLOTS", 1)))
_ports = iter(random.sample(_own_ports, len(_own_ports)))


def free_port() -> int:
    """Return a port that nobody uses now, nor the one 10,000 above, where nodes speak to each other.

    No port comes twice: a broker that has got it may not have started yet.
    """
    while True:
        port = next(_ports)
        try:
            for number in port, port + 10_000:
                with socket.create_server(("127.0.0.1", number)):
                    pass
            return port
        except OSError:
            pass  # try another one


def until(condition: Callable[[], Any], what: str, seconds: float = 90) -> Any:
    """Wait for a condition, and return its value."""
    end = time.monotonic() + seconds
    while time.monotonic() < end:
        value = condition()
        if value:
            return value
        time.sleep(0.02)
    raise AssertionError(f"not within {seconds} s: {what}")


def with_short_lease(check: Callable[[int], None]) -> None:
    """Run a check with a RETRY that its worker must renew in time, and that outlasts a busy machine's stalls."""
    check(4)


def first_command(connection: socket.socket) -> bytes:
    """Stand in for a node: answer the handshake and the greeting, and return what follows."""
    data = connection.recv(65536)
    while b"CLIENT" in data or b"HELLO" in data:
        hello = b"%1\r\n$5\r\nproto\r\n:3\r\n" if b"HELLO\r\n$1\r\n3" in data else b"*2\r\n:1\r\n$2\r\nid\r\n"
        connection.sendall(hello * data.count(b"HELLO") + b"+OK\r\n" * data.count(b"CLIENT"))
        data = connection.recv(65536)
    return data


class Broker:
    """One node. It keeps its port and its directory when it starts again."""

    def __init__(self, directory: Path, cluster: str | None = None, *options: str) -> None:
        self.port = free_port()
        self.address = f"127.0.0.1:{self.port}"
        self._directory = directory
        directory.mkdir()
        self._command = [
            PROGRAM, "--port", str(self.port), "--bind", "127.0.0.1", "--dir", str(directory),
            "--cluster-name", cluster or uuid.uuid4().hex, "--procs", "4", *options]
        self._process: subprocess.Popen[bytes] | None = None

    def start(self) -> "Broker":
        with open(self._directory / "log", "ab") as log:
            self._process = subprocess.Popen(self._command, stdout=log, stderr=log)
        until(self._answers, f"the broker answers; see {self._directory}/log")
        return self

    def _answers(self) -> bool:
        try:
            return bool(self.run("PING"))
        except redis.AuthenticationError:
            return True
        except redis.ConnectionError:
            return False

    def run(self, *command: Any) -> Any:
        """Run a command at this node."""
        with redis.Redis(port=self.port, socket_timeout=30) as r:
            return r.execute_command(*command)

    def jobs(self) -> int:
        """Return how many jobs this node knows."""
        return int(self.run("INFO", "jobs")["registered_jobs"])

    def show(self, job: str) -> Any:
        """Return all fields of this node's copy of a job."""
        fields: list[Any] = self.run("SHOW", job, "FULL", "LOCAL")
        return dict(zip(fields[::2], fields[1::2])) if fields else None

    def stop(self) -> None:
        """Stop the broker as an administrator does."""
        if self._process:
            self._process.terminate()
            self._process.wait(30)
            self._process = None

    @contextmanager
    def frozen(self) -> Iterator[None]:
        """Let the broker accept connections, but answer nothing."""
        assert self._process
        pid = self._process.pid
        self._process.send_signal(signal.SIGSTOP)
        try:
            until(lambda: os.waitid(os.P_PID, pid, os.WSTOPPED | os.WNOHANG), "all threads of the broker have stopped")
            yield
        finally:
            self._process.send_signal(signal.SIGCONT)

    def kill(self) -> None:
        """End the broker at once."""
        if self._process:
            self._process.kill()
            self._process.wait(30)
            self._process = None


def join(*nodes: Broker) -> None:
    """Form a cluster, and wait until it is ready."""
    subprocess.run([JOIN, *(node.address for node in nodes)], check=True)
