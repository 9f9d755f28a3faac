"""Keeps the bindings of direct and topic exchanges in the broker, where every process finds them.

A binding is a job that nobody gets, in the queue _kombu.binding.EXCHANGE. So it has copies and is
in the log like a task, and its key keeps it from being added twice.
"""

import hashlib
import json
from collections.abc import Iterable
from typing import NamedTuple

from .._connections.node import ANSWER_TIME
from ..client import SECONDS_MAX, Client
from ..errors import temporary
from .options import warn_once

_BINDINGS_MAX = 100_000  # of one exchange
_RETRY = 60
_ADD_TIME = 2.0

Row = tuple[str, str, str]  # as in kombu's tables: the routing key, its regular expression or "", and the queue


class Table(NamedTuple):
    """The bindings of an exchange."""

    rows: set[Row]
    certain: bool
    """False if so many nodes are silent that all copies of a binding may be on them."""


class Bindings:
    """The bindings under one prefix."""

    def __init__(self, client: Client, prefix: str) -> None:
        self._client = client
        self._prefix = prefix + "_kombu.binding."
        self._known: dict[str, set[bytes]] = {}  # the bodies that the last read found

    def add(self, bindings: Iterable[tuple[str, Row]]) -> None:
        """Store rows of exchanges. A refusal is only logged: a worker must be able to empty a full broker."""
        commands = []
        for exchange, row in bindings:
            body = json.dumps(row)
            commands.append((
                "ADDJOB", self._prefix + exchange, body, int(_ADD_TIME * 1000), "TTL", SECONDS_MAX, "RETRY", _RETRY,
                "UNIQUE", hashlib.sha256(body.encode()).hexdigest()))
        if not commands:
            return
        # A node hands a job with this TTL to the leader after its reply, and other processes could miss the job on
        # its way. A read of the queue follows it there, and so ends when it has arrived.
        reads = [("QPEEK", queue, 1, "LOCAL") for queue in dict.fromkeys(command[1] for command in commands)]
        replies = self._client._pipeline([*commands, *reads], limit=_ADD_TIME + ANSWER_TIME)
        for command, reply in zip(commands, replies):
            if isinstance(reply, Exception):
                warn_once(f"other processes cannot see the binding {command[2]} in {command[1]}: {reply}")

    def remove(self, exchange: str, row: Row) -> None:
        """Delete a row of an exchange."""
        jobs = [job for job, body in self._scan(exchange).items() if body == json.dumps(row).encode()]
        if jobs:
            self._client.execute("ACKJOB", *jobs)

    def read(self, exchange: str) -> Table:
        """Return the rows of an exchange, as they are now.

        QPEEK is cheap, but does not show the copies of jobs that were queued at a lost node. JSCAN
        does, but takes longer the more jobs a node has. So it is used only if a row may be missing.
        """
        answers = self._client._survey("QPEEK", self._prefix + exchange, _BINDINGS_MAX)
        replies = [answer[0] for answer in answers if answer and not temporary(answer[0])]
        for reply in replies:
            if isinstance(reply, Exception):
                raise reply
        bodies = {job[2] for reply in replies for job in reply or []}
        known = self._known.get(exchange)
        if len(replies) < len(answers) or known is None or not known <= bodies:
            bodies.update(self._scan(exchange).values())
        self._known[exchange] = bodies
        return Table(_rows(bodies), certain=2 * len(replies) > len(answers))

    def _scan(self, exchange: str) -> dict[bytes, bytes]:
        """Return the bodies of an exchange's jobs by their ids."""
        jobs = self._client._scan(self._prefix + exchange, "queued", "active", most=_BINDINGS_MAX)
        return {job["id"]: job["body"] for job in jobs}


def _rows(bodies: Iterable[bytes]) -> set[Row]:
    rows = set()
    for body in bodies:
        try:
            key, pattern, queue = map(str, json.loads(body))
        except (TypeError, ValueError):
            warn_once(f"a job among the bindings is no binding: {body[:100]!r}")
        else:
            rows.add((key, pattern, queue))
    return rows
