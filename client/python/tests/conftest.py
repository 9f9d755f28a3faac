"""Fixtures with real brokers."""

import uuid
from pathlib import Path
from typing import Iterator, List

import pytest

from broker import Broker, until


@pytest.fixture
def broker(tmp_path: Path) -> Iterator[Broker]:
    """One broker whose jobs survive a restart."""
    b = Broker(tmp_path / "broker", None, "--appendonly", "yes")
    try:
        yield b.start()
    finally:
        b.stop()


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[List[Broker]]:
    """Three connected nodes."""
    name = uuid.uuid4().hex
    nodes = [Broker(tmp_path / str(i), name) for i in range(3)]
    try:
        for n in nodes:
            n.start()
        for n in nodes[1:]:
            nodes[0].run("CLUSTER", "MEET", "127.0.0.1", n.port)
        until(lambda: all(len(n.run("HELLO")) == 5 for n in nodes), "the nodes know each other")
        until(lambda: all("disconnected" not in str(n.run("CLUSTER", "NODES")) for n in nodes), "the nodes are linked")
        yield nodes
    finally:
        for n in nodes:
            n.stop()
