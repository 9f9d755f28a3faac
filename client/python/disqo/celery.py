"""Disqo as the broker of Celery: broker_url = "disqo://host:7711".

It is a transport of kombu. Tasks, results and replies are jobs. Messages to all workers (control
commands and events) go through channels of PUBLISH and SUBSCRIBE.
"""

import queue as queues
import socket
import weakref
from typing import Any, Dict, List, Optional
from urllib.parse import urlsplit
from uuid import uuid4

import redis
from kombu.exceptions import OperationalError
from kombu.transport import virtual
from kombu.utils.json import dumps, loads

from . import kombu_plugin  # noqa: F401  an import of this module is enough to know disqo://
from .client import Client
from .consume import Fetcher, Held, Subscription
from .errors import DisqoError
from .inbox import Inbox
from .leases import Leases
from .message import options
from .node import ANSWER_TIME
from .nodes import DEFAULT_PORT
from .worker import Job, jobs_of

_ADD_TIME = 5.0  # seconds in which the broker must have the copies of a job
_KEY = "disqo_key"  # the property of a message that could not be published
_HEARTBEAT = "worker.heartbeat"  # the routing key of the event that a worker sends every two seconds


class Channel(virtual.Channel):  # type: ignore[misc]
    """Sends messages, and gets those of its consumers."""

    QoS = Held
    supports_fanout = True
    from_transport_options = virtual.Channel.from_transport_options + (
        "retry", "highest_first", "held")

    retry = 60
    """After how many seconds of silence the task of a worker goes to another one."""

    highest_first = False
    """Whether priority 0 is the least urgent one, as with AMQP, not the most, as with Redis."""

    held = False
    """Whether a task returns to its queue as soon as its worker is gone, and not only after retry."""

    def __init__(self, connection: Any, **kwargs: Any) -> None:
        super().__init__(connection, **kwargs)
        self._client: Client = connection.disqo
        self._prefix: str = connection.prefix
        self._fetcher: Optional[Fetcher] = None
        self._subscriptions: Dict[str, Subscription] = {}
        self._no_ack: Dict[str, bool] = {}

    def basic_publish(
            self, message: Dict[str, Any], exchange: str, routing_key: str, **kwargs: Any) -> Any:
        """Publish a message.

        After a lost connection, kombu does it again with the same properties, although the first
        try may have added a job. So they keep the key of the job.
        """
        properties = message["properties"]
        key = properties.pop(_KEY, None) or uuid4().hex
        try:
            return super().basic_publish(message, exchange, routing_key, key=key, **kwargs)
        except redis.ResponseError as e:
            raise OperationalError(str(e)) from e  # a refusal, for example because of a PAUSE
        except Exception:
            properties[_KEY] = key
            raise

    def _put(self, queue: str, message: Dict[str, Any], key: str = "", **kwargs: Any) -> None:
        words = options(message, self.retry, self.highest_first, key)
        reply = self._client.pipeline(
            [("ADDJOB", self._prefix + queue, dumps(message), int(_ADD_TIME * 1000), *words)],
            limit=_ADD_TIME + ANSWER_TIME, repeat=False)[0]
        if isinstance(reply, Exception):
            raise reply

    def _put_fanout(self, exchange: str, message: Any, routing_key: str, **kwargs: Any) -> None:
        try:
            self._client.execute("PUBLISH", self._prefix + exchange, dumps(message))
        except DisqoError:
            # Celery would repeat a heartbeat until a node is back, and not stop at SIGTERM meanwhile.
            if routing_key != _HEARTBEAT:
                raise

    def _get(self, queue: str, timeout: Optional[float] = None) -> Dict[str, Any]:
        jobs = jobs_of(self._client.getjob([self._prefix + queue], 1, 0, self.held))
        if not jobs:
            raise queues.Empty
        self.qos.hold(jobs[0].delivery)
        return _message(jobs[0])

    def basic_get(self, queue: str, no_ack: bool = False, **kwargs: Any) -> Any:
        """Return a message, or None."""
        message = super().basic_get(queue, no_ack=no_ack, **kwargs)
        if message is not None and no_ack:
            self.qos.ack(message.delivery_tag)
        return message

    def _size(self, queue: str) -> int:
        return int(self._client.execute("QLEN", self._prefix + queue, "CLUSTER"))

    def _purge(self, queue: str) -> int:
        """Delete the messages that no worker has."""
        return int(self._client.execute(
            "QPURGE", self._prefix + queue, "STATE", "queued", "STATE", "delayed", "bcast"))

    def _lookup(self, exchange: str, routing_key: str, default: Optional[str] = None) -> Any:
        """Return the queues for a message.

        A worker does not know the queue that a program has bound for replies to its control
        commands. But kombu always names it after the routing key and the exchange.
        """
        if exchange.startswith("reply.") and exchange.endswith(".pidbox"):
            return [f"{routing_key}.{exchange}"]
        return super()._lookup(exchange, routing_key, default)

    def _queue_bind(self, *binding: Any) -> None:
        """kombu calls this for a new binding. It remembers those of this process itself."""

    def basic_consume(self, queue: str, no_ack: bool, *args: Any, **kwargs: Any) -> None:
        """Begin to get the messages of a queue."""
        super().basic_consume(queue, no_ack, *args, **kwargs)
        self._no_ack[queue] = no_ack
        for exchange, _, _ in self.state.queue_bindings(queue):
            if self.typeof(exchange).type == "fanout":
                if queue not in self._subscriptions:
                    self._subscriptions[queue] = Subscription(
                        self._client, self._prefix + exchange,
                        lambda text: self.connection.inbox.put((self, queue, loads(text))))
                return
        if self._fetcher is None:
            self._fetcher = Fetcher(self._fetch, self.qos, self._deliver, self._failed)

    def _fetch(self, count: int, seconds: float) -> List[Job]:
        return jobs_of(self._client.getjob(self._job_queues(), count, seconds, self.held))

    def _job_queues(self) -> List[str]:
        return [self._prefix + q for q in list(self._active_queues) if q not in self._subscriptions]

    def _deliver(self, job: Job) -> None:
        """Pass a job to the thread that waits in drain_events."""
        queue = job.queue[len(self._prefix):]
        if self._no_ack.get(queue):
            self.qos.ack(job.delivery)
        self.connection.inbox.put((self, queue, _message(job)))

    def _failed(self, error: Exception) -> None:
        self.connection.inbox.put((self, "", error))

    def basic_cancel(self, consumer_tag: str) -> None:
        """Stop to get the messages of a queue."""
        queue = self._tag_to_queue.get(consumer_tag)
        super().basic_cancel(consumer_tag)
        subscription = self._subscriptions.pop(queue, None)
        if subscription:
            subscription.close()
        elif self._fetcher and not self._job_queues():
            self._fetcher.close()
            self._fetcher = None


def _message(job: Job) -> Dict[str, Any]:
    """Return the message in a job. Its delivery tag names this delivery of the job."""
    message: Dict[str, Any] = loads(job.body)
    message["properties"]["delivery_tag"] = job.delivery
    message["properties"]["delivery_info"]["redelivered"] = job.tries > 0
    return message


class Transport(virtual.Transport):  # type: ignore[misc]
    """A connection of kombu. It changes to another node by itself, so Celery sees no errors."""

    Channel = Channel
    default_port = DEFAULT_PORT
    driver_type = "redis"  # so Celery sends its events to a fanout exchange
    driver_name = "disqo"
    tls = False

    connection_errors = virtual.Transport.connection_errors + (
        DisqoError, redis.ConnectionError, OSError)
    channel_errors = virtual.Transport.channel_errors + (redis.ResponseError,)
    # After these, kombu connects and tries again, as often as the retry policy says. If they had
    # no such name, it would give up at the second one in a row.
    recoverable_connection_errors = connection_errors
    recoverable_channel_errors = ()
    implements = virtual.Transport.implements.extend(
        asynchronous=True, exchange_type=frozenset(["direct", "topic", "fanout"]))

    def __init__(self, client: Any, **kwargs: Any) -> None:
        super().__init__(client, **kwargs)
        settings: Dict[str, Any] = {"username": client.userid, "password": client.password}
        if self.tls or client.ssl:
            settings["ssl"] = True
            settings.update(client.ssl if isinstance(client.ssl, dict) else {})
        self.disqo = _shared_client(_addresses(client), settings)
        self.leases = Leases(self.disqo)
        vhost = (client.virtual_host or "").strip("/")
        self.prefix = f"{vhost}:" if vhost else ""
        self.inbox = Inbox()

    def driver_version(self) -> str:
        """Return the version of the library that connects."""
        return str(redis.__version__)

    def establish_connection(self) -> Any:
        """Connect to the first node that answers."""
        self.disqo.execute("PING")
        return super().establish_connection()

    def close_connection(self, connection: Any) -> None:
        """Close the channels. Other connections of this process may use the client."""
        super().close_connection(connection)
        self.inbox.close()
        self.leases.close()

    def drain_events(self, connection: Any, timeout: Optional[float] = None) -> None:
        """Wait for a message, and call its consumer."""
        try:
            self._handle(*self.inbox.get(timeout=timeout))
        except queues.Empty:
            raise socket.timeout() from None

    def register_with_event_loop(self, connection: Any, loop: Any) -> None:
        """Let the event loop of a worker call the consumers."""
        loop.add_reader(self.inbox.fileno(), self._on_readable)

    def _on_readable(self) -> None:
        for item in self.inbox.get_all():
            self._handle(*item)

    def _handle(self, channel: Any, queue: str, message: Any) -> None:
        if isinstance(message, Exception):
            raise message
        callback = self._callbacks.get(queue)
        if callback:
            callback(message)
        elif not channel.closed:  # the consumer was cancelled meanwhile
            channel.qos.give_back(message["properties"]["delivery_tag"])


class TLSTransport(Transport):
    """The same with TLS, for disqos://."""

    tls = True


_clients: "weakref.WeakValueDictionary[str, Client]" = weakref.WeakValueDictionary()


def _shared_client(addresses: List[str], settings: Dict[str, Any]) -> Client:
    """Return the client of this process for these nodes.

    So a new connection of kombu knows the nodes that HELLO has named to the others.
    """
    key = repr((addresses, sorted(settings.items())))
    client = _clients.get(key)
    if client is None:
        client = _clients[key] = Client(*addresses, **settings)
    return client


def _addresses(client: Any) -> List[str]:
    """Return the nodes in broker_url: the current one first."""
    found = [f"{client.hostname or '127.0.0.1'}:{client.port or DEFAULT_PORT}"]
    for url in client.alt:
        parts = urlsplit(url if "://" in url else "//" + url)
        found.append(f"{parts.hostname or '127.0.0.1'}:{parts.port or DEFAULT_PORT}")
    return found
