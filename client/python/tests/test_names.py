"""Workers name their connections."""

import os
import sys
from contextlib import closing
from pathlib import Path

import pytest
from broker import Broker, until

import disqo


def names(broker: Broker) -> list[str]:
    """Return the names of the connections that have one."""
    lines = [line.split() for line in broker.run("CLIENT", "LIST").decode().splitlines()]
    return [word[5:] for line in lines for word in line if word.startswith("name=") and word != "name="]


@pytest.mark.parametrize("script, given, name", [
    ("/srv/bücher shop.py", None, f":{os.getpid()}:b_cher_shop.py"),
    ("/lib/celery/__main__.py", None, f":{os.getpid()}:celery"),
    ("worker.py", "mailer", "mailer"),
])
def test_name_survives_a_reconnect(
        broker: Broker, monkeypatch: pytest.MonkeyPatch, script: str, given: str | None, name: str) -> None:
    monkeypatch.setattr(sys, "argv", [script])
    with disqo.Client(broker.address, client_name=given) as client:
        client.add("other", "the connection exists before the worker does")
        for _ in range(2):
            client._getjob(["q"], 1, 0, False)
            assert [n[-len(name):] for n in names(broker)] == [name]
            broker.run("CLIENT", "KILL", "TYPE", "normal")
            until(lambda: not names(broker), "the connection has ended")


def test_all_connections_of_a_worker_have_one_name(broker: Broker) -> None:
    with disqo.Client(broker.address) as client:
        job = client.add("q", "x")
        assert not names(broker), "a producer needs none"
        client._getjob(["q"], 1, 0, True)  # a held job keeps its connection, so the NACK takes another
        assert client._tell("NACK", [job]) == [1]
        with closing(client._subscribe("news")):
            client.execute("PING")
            first, *others = names(broker)
        assert f":{os.getpid()}:" in first and others == [first] * 2


def test_worker_needs_no_name(tmp_path: Path) -> None:
    broker = Broker(tmp_path / "broker", None, "--rename-command", "client", "")
    try:
        with disqo.Client(broker.start().address) as client:
            job = client.add("q", "x")
            assert client._getjob(["q"], 1, 0, False)[0][1].decode() == job
    finally:
        broker.stop()
