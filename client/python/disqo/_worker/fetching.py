"""The fetch that goes with a report, so that a busy worker pays one round trip for a job."""

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from .._connections.node import ANSWER_TIME, Command, Node, Release
from ..client import Client
from .threads import Work


class Fetch(NamedTuple):
    """Asks for the jobs that a node has at hand."""

    queues: Sequence[str]
    handlers: int
    in_turn: bool
    """Whether the queues take turns. Otherwise they are in order of preference."""
    held: bool
    receive: Callable[[list[Any]], Work]
    """Must get the rows of the replies, even if there are none. It returns a function that starts their jobs."""

    def commands(self) -> list[Command]:
        """Return the GETJOBs. COUNT takes from each queue in turn, so a preference needs one for each handler."""
        options = ("NOHANG", "LOCAL", "WITHCOUNTERS", "WITHTOKEN", "WITHTRIES", "WITHKICKS",
                   *(("HELD", "WITHCRASHES") if self.held else ()), "FROM", *self.queues)
        if self.in_turn or len(self.queues) == 1:
            return [("GETJOB", "COUNT", self.handlers, *options)]
        return [("GETJOB", *options)] * self.handlers


def run_and_fetch(client: Client, reports: Sequence[Command], fetch: Fetch | None) -> tuple[list[Any], list[Any]]:
    """Send reports and a fetch in one write. Return the replies to the reports, with errors, and the rows of the jobs.

    They go to the node from which the client would fetch anyway, and are not repeated after a lost reply.
    A refused fetch finds nothing. The worker's blocking GETJOB then meets the same error, and deals with it.
    """
    def ask(node: Node) -> tuple[list[Any], list[Any]]:
        if not fetch:
            return client._nodes.run(node, reports, ANSWER_TIME, repeat=False), []
        kept: list[Release] = []
        replies = client._nodes.run(
            node, [*reports, *fetch.commands()], ANSWER_TIME, kept if fetch.held else None, repeat=False)
        rows = [row for reply in replies[len(reports):] if isinstance(reply, list) for row in reply]
        client._hold(rows, kept)
        return replies[:len(reports)], rows

    return client._nodes.first(ask, repeat=False)
