"""The order in which a channel gets from its queues."""

from collections.abc import Callable, Sequence
from typing import Any

from kombu.utils.scheduling import cycle_by_name, round_robin_cycle

from ..client import Client
from .message import USUAL_PRIORITY, decode


class Turns:
    """Orders queues as kombu's Redis transport does: by their next priority, then by queue_order_strategy.

    GETJOB does not compare the priorities of different queues. That takes a look at each queue
    before each job, so it is done only at the start, and after a priority has been seen.
    """

    def __init__(self, client: Client, prefix: str, strategy: Any, priority: Callable[[dict[str, Any]], int]) -> None:
        self._client = client
        self._prefix = prefix
        self._cycle = cycle_by_name(strategy or "round_robin")()
        self._priority = priority
        self._queues: list[str] = []
        self._started = False
        self._priorities_seen = False

    def order(self, queues: Sequence[str]) -> list[str]:
        """Return the queues in the order for the next GETJOB."""
        if self._queues != list(queues):
            self._queues = list(queues)
            self._cycle.update(queues)
        order = list(self._cycle.consume(len(queues)))
        if len(order) > 1 and (self._priorities_seen or not self._started):
            heads = self._client._pipeline([("QPEEK", self._prefix + queue, 1, "LOCAL") for queue in order])
            priorities = dict(zip(order, map(self._priority_of_head, heads)))
            order.sort(key=priorities.__getitem__)
        return order

    def _priority_of_head(self, reply: Any) -> int:
        if not reply or isinstance(reply, Exception):
            return USUAL_PRIORITY
        try:
            return self._note(decode(reply[0][2]))
        except ValueError:
            return USUAL_PRIORITY  # it is buried when its turn comes

    def _note(self, message: dict[str, Any]) -> int:
        priority = self._priority(message)
        self._priorities_seen |= priority != USUAL_PRIORITY
        return priority

    def allow_batch(self) -> bool:
        """Whether a GETJOB with a COUNT, which takes from each queue in turn, keeps the order."""
        return len(self._queues) == 1 or (type(self._cycle) is round_robin_cycle and not self._priorities_seen)

    def served(self, queue: str, message: dict[str, Any]) -> None:
        """Note that a queue has had its turn."""
        self._started = True
        self._cycle.rotate(queue)
        self._note(message)
