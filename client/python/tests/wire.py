"""Records what the package writes to its connections, and injects faults."""

from collections.abc import Callable
from typing import Any

import pytest
import redis

from disqo._connections.connection import _Greeting
from disqo._connections.node import Node

Write = list[list[str]]  # commands, each with its words

_SETUP = ("CLIENT", "HELLO")


def _commands(data: bytes) -> Write:
    """Split a write. No word may contain a line break that is followed by * or $."""
    commands = data.decode()[:-2].split("\r\n*")
    return [[word.partition("\r\n")[2] for word in command.split("\r\n$")[1:]] for command in commands]


def names(write: Write) -> list[str]:
    """Return the names of the commands in a write."""
    return [command[0] for command in write]


class Wire:
    """Each write is one round trip."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.writes: list[Write] = []
        self.before: Callable[[Write], object] = lambda _: None  # may wait, and so hold up a write
        self._monkeypatch = monkeypatch

        def record(connection: Any, packed: Any, **options: Any) -> None:
            write = _commands(b"".join(packed))
            self.writes.append(write)
            self.before(write)
            super(_Greeting, connection).send_packed_command(packed, **options)  # type: ignore[misc]

        monkeypatch.setattr(_Greeting, "send_packed_command", record, raising=False)

    def having(self, name: str) -> list[Write]:
        """Return the writes that have a command."""
        return [write for write in self.writes if name in names(write)]

    def take(self) -> list[list[str]]:
        """Return the names of the commands in each write since the last call, except those that set up a connection."""
        writes = self.writes
        self.writes = []
        return [names(write) for write in writes if not all(name in _SETUP for name in names(write))]

    def refuse(self, rule: Callable[[Any], str | None]) -> None:
        """Let a command get the error that a rule returns for it. The node gets a PING in its place."""
        run = Node.run
        parser = redis.Connection()._parser

        def refusing(node: Node, commands: Any, *args: Any) -> Any:
            errors = [rule(command) for command in commands]
            replies = run(node, [("PING",) if error else command for command, error in zip(commands, errors)], *args)
            return [parser.parse_error(error) if error else reply for reply, error in zip(replies, errors)]

        self._monkeypatch.setattr(Node, "run", refusing)
