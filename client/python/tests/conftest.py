"""Fixtures with real brokers."""

import uuid
from collections.abc import Iterator
from pathlib import Path

import pytest
from broker import Broker, join
from wire import Wire

import disqo


@pytest.fixture
def broker(tmp_path: Path) -> Iterator[Broker]:
    """One broker whose jobs survive a restart."""
    b = Broker(tmp_path / "broker")
    try:
        yield b.start()
    finally:
        b.stop()


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[list[Broker]]:
    """Three connected nodes."""
    name = uuid.uuid4().hex
    nodes = [Broker(tmp_path / str(i), name) for i in range(3)]
    try:
        join(*(n.start() for n in nodes))
        yield nodes
    finally:
        for n in nodes:
            n.stop()


@pytest.fixture
def wire(monkeypatch: pytest.MonkeyPatch) -> Wire:
    """The writes of all clients of the package in this process."""
    return Wire(monkeypatch)


@pytest.fixture
def quick_stop(monkeypatch: pytest.MonkeyPatch) -> None:
    """Let idle workers stop without waiting for a long GETJOB."""
    monkeypatch.setattr("disqo.worker._FETCH_TIME", 0.05)


@pytest.fixture
def app(broker: Broker, quick_stop: None) -> Iterator[disqo.App]:
    """An app without tasks."""
    with disqo.Client(broker.address) as client:
        yield disqo.App(client)
