"""The part of a channel that finds the queues for a message."""

from collections.abc import Iterable
from typing import Any

import redis
from kombu.transport import virtual
from kombu.transport.base import to_rabbitmq_queue_arguments

from .._celery import followups
from ..client import Client
from ..errors import Unreachable, code
from .bindings import Bindings, Row
from .message import is_reply_exchange
from .options import warn_once


class Routing(virtual.Channel):  # type: ignore[misc]
    """Shares the bindings of direct and topic exchanges with other processes.

    Two kinds follow from names and are not stored, so that most applications store none: those for
    replies to control commands, and Celery's default, in which exchange, key and queue have one name.
    """

    def __init__(self, connection: Any, **kwargs: Any) -> None:
        super().__init__(connection, **kwargs)
        self._client: Client = connection.disqo
        self._prefix: str = connection.prefix
        self._bindings = Bindings(self._client, self._prefix)

    def prepare_queue_arguments(self, arguments: Any, **kwargs: Any) -> Any:
        """Return the arguments of a queue under their names in AMQP."""
        return to_rabbitmq_queue_arguments(arguments, **kwargs)

    def _new_queue(self, queue: str, auto_delete: bool = False, arguments: Any = None, **kwargs: Any) -> None:
        # Celery gives its own queues for events and replies an expiry. They need none here.
        if "x-expires" in (arguments or {}) and not auto_delete and not queue.endswith(".pidbox"):
            warn_once(f"the queue {queue} does not expire: its messages stay until they are consumed or purged")

    def _queue_bind(self, exchange: str, routing_key: str, pattern: str | None, queue: str) -> None:
        row = (routing_key or "", pattern or "", queue)
        if self._is_stored(exchange, row):
            followups.persist(lambda: self._bindings.add([(exchange, row)]))

    def _bind_again(self, queues: Iterable[str]) -> None:
        """Store the bindings of queues again, for a broker that has lost or refused them."""
        wanted = set(queues)
        rows = [(key.exchange, self._row(*key)) for key in list(self.state.bindings) if key.queue in wanted]
        self._bindings.add((exchange, row) for exchange, row in rows if self._is_stored(exchange, row))

    def queue_unbind(self, queue: str, exchange: str = "", routing_key: str = "", *args: Any, **kwargs: Any) -> None:
        """Remove a binding, for all processes."""
        self.state.binding_delete(queue, exchange, routing_key)
        self._unbind(exchange, self._row(queue, exchange, routing_key))

    def _delete(self, queue: str, exchange: str, routing_key: str, *args: Any, **kwargs: Any) -> None:
        self._unbind(exchange, self._row(queue, exchange, routing_key))
        self._purge(queue)

    def _unbind(self, exchange: str, row: Row) -> None:
        if not self._is_stored(exchange, row):
            return
        try:
            self._bindings.remove(exchange, row)
        except redis.ResponseError as e:
            warn_once(f"other processes may still see a binding of the queue {row[2]}: {e}")

    def _row(self, queue: str, exchange: str, routing_key: str) -> Row:
        _, pattern, _ = self.typeof(exchange).prepare_bind(queue, exchange, routing_key or "", None)
        return routing_key or "", pattern or "", queue

    def _is_stored(self, exchange: str, row: Row) -> bool:
        follows_from_name = is_reply_exchange(exchange) or row == (exchange, "", exchange)
        return not follows_from_name and self.typeof(exchange).type != "fanout"

    def _own_rows(self, exchange: str) -> set[Row]:
        return {self._row(*key) for key in list(self.state.bindings) if key.exchange == exchange}

    def get_table(self, exchange: str) -> list[Row]:
        """Return the bindings of an exchange."""
        return list(self._own_rows(exchange) | self._bindings.read(exchange).rows)

    def _lookup(self, exchange: str, routing_key: str, default: str | None = None) -> list[str]:
        """Return the queues for a message. It is an error if there are none, but the broker may know one."""
        if is_reply_exchange(exchange):
            return [f"{routing_key}.{exchange}"]
        rows = self._own_rows(exchange)
        doubt: Exception | None = None
        try:
            table = self._bindings.read(exchange)
            rows |= table.rows
            if not table.certain:
                doubt = Unreachable(f"too few nodes answer to know the bindings of the exchange {exchange}")
        except redis.ResponseError as e:
            if code(e) != "NOPERM":
                raise
            doubt = e
            warn_once(f"only this process's bindings of the exchange {exchange} are used: {e}")
        kind = self.typeof(exchange)
        queues = set(kind.lookup(rows, exchange, routing_key, None))
        if kind.type == "direct" and routing_key == exchange and exchange not in queues:
            if not queues or self._in_use(exchange):
                queues.add(exchange)
        if queues:
            return sorted(queues)
        if doubt:
            raise doubt
        default = default or self.deadletter_queue
        outcome = f"go to the queue {default}" if default and kind.type == "direct" else "are dropped"
        warn_once(f"no queue is bound to the exchange {exchange} for the key {routing_key!r}; such messages {outcome}")
        return [default] if default else []

    def _has_bindings(self, exchange: str) -> bool:
        """Whether a queue is known to be bound to a direct or topic exchange."""
        try:
            return bool(self.get_table(exchange))
        except redis.ResponseError as e:
            if code(e) != "NOPERM":
                raise
            return False

    def _in_use(self, queue: str) -> bool:
        """Whether a queue has had jobs or consumers in the last minutes."""
        answers = self._client._survey("QSTAT", self._prefix + queue)
        return any(answer and isinstance(answer[0], (list, dict)) for answer in answers)
