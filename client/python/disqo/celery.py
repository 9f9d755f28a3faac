"""Disqo as the broker of Celery: broker_url = "disqo://host:7711".

It is a transport of kombu. Tasks, results and replies are jobs. Messages to all workers (control
commands and events) go through channels of PUBLISH and SUBSCRIBE.
"""

import contextlib
import functools
import hashlib
import logging
import math
import queue as queues
import time
import weakref
from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase
from typing import Any
from uuid import uuid4

import redis
from kombu.transport import virtual
from kombu.utils.json import dumps

from . import kombu_plugin  # noqa: F401  an import of this module is enough to know disqo://
from ._celery import attempts, calls, carrier, chords, followups, keys, process, retries, tasks, version, worker
from ._celery.admission import Admission
from ._celery.outbox import Step
from ._celery.rates import Rates
from ._celery.running import progress as progress, raise_if_cancelled as raise_if_cancelled  # noqa: F401  for tasks
from ._connections.node import ANSWER_TIME, KEEPALIVE_TIME
from ._connections.nodes import DEFAULT_PORT
from ._kombu.consume import Fetcher, Subscription, weakly
from ._kombu.held import Held
from ._kombu.inbox import Inbox
from ._kombu.lifetime import Lifetime, lifetime_of
from ._kombu.message import USUAL_PRIORITY, decode, is_reply, is_result, one_call_key, options, priority, seconds_until
from ._kombu.options import of_client, refuse_removed, warn_of_ignored, without_empty
from ._kombu.routing import Routing
from ._kombu.turns import Turns
from ._kombu.url import addresses_of, broker_url as broker_url, extend_kombu  # noqa: F401  for applications
from ._worker.leases import Leases, repeats
from ._worker.reasons import reason_of
from .client import Client
from .errors import NODE_FAILURES, Action, QueueFull, Unanswered, action, code
from .job import Job, jobs_of

log = logging.getLogger("disqo")

extend_kombu()

_ADD_TIME = 5.0  # seconds in which the broker must have the copies of a job
_MOVE_TIME = 1.0  # seconds for which basic_get waits for a job that it has seen at some node
_KEY = "disqo_key"  # the property of a message that could not be published
_HEARTBEAT = "worker.heartbeat"  # the routing key of the event that a worker sends every two seconds


class Channel(Routing, virtual.Channel):  # type: ignore[misc]
    """Sends messages, and gets those of its consumers."""

    QoS = Held
    supports_fanout = True
    from_transport_options = virtual.Channel.from_transport_options + (
        "retry", "highest_first", "held", "keep", "early_ack",
        "fanout_patterns", "fanout_prefix", "health_check_interval", "priority_steps", "queue_order_strategy",
        "retry_on_timeout", "socket_timeout", "visibility_timeout")

    retry = 60
    """After how many seconds of silence the task of a worker goes to another one. Unless it is given, the RETRY of
    the queue (QSET) comes first."""

    highest_first = False
    """Whether priority 0 is the least urgent one, as with AMQP, not the most, as with Redis."""

    held = False
    """Whether a task returns to its queue as soon as its worker is gone, and not only after retry."""

    keep: float | None = None
    """For how many seconds the broker keeps the job of a task after it was acknowledged, as history."""

    early_ack = False
    """Whether a task without acks_late is acknowledged at its start despite KEEP, MAXTRIES, FAIR or a rate."""

    # These mean what they do in kombu's Redis transport.
    fanout_patterns = True
    fanout_prefix: bool | str = True
    health_check_interval = 25.0
    priority_steps: Sequence[int] | None = None
    queue_order_strategy = "round_robin"
    retry_on_timeout = False
    socket_timeout: float | None = None
    visibility_timeout: float | None = None

    def __init__(self, connection: Any, **kwargs: Any) -> None:
        super().__init__(connection, **kwargs)
        given = connection.client.transport_options
        if self.visibility_timeout and "retry" not in given:
            # Long timeouts are set for the sake of long tasks and etas, which do not need them here.
            self.retry = min(self.retry, math.ceil(float(self.visibility_timeout)))
        self._retry_is_given = "retry" in given or self.retry != type(self).retry
        warn_of_ignored(given, self.from_transport_options, self.retry)
        self._inbox: Inbox = connection.inbox
        self.identity: bytes = connection.identity
        self._spread: bool = connection.spread
        self._ordered_client: Client = connection.ordered_disqo
        self._fetch_time = min(float(connection.polling_interval or 1), KEEPALIVE_TIME)
        self._rates = Rates()
        self._turns = Turns(self._client, self._prefix, self.queue_order_strategy, self._priority)
        self._fetcher: Fetcher | None = None
        self._subscriptions: dict[str, Subscription] = {}
        self._no_ack: dict[str, bool] = {}

    def _execute(self, *command: str | int) -> Any:
        return self._client.execute(*command, limit=self.socket_timeout or ANSWER_TIME)

    def _priority(self, message: dict[str, Any]) -> int:
        return priority(message, self.priority_steps, self.highest_first)

    def _lifetime(self, settings: dict[str, Any]) -> Lifetime:
        return lifetime_of(settings, self._spread)

    def basic_publish(
            self, message: dict[str, Any], exchange: str, routing_key: str, **kwargs: Any) -> Any:
        """Publish a message.

        After a lost connection, kombu does it again with the same properties, although the first
        try may have added a job. So they keep the key of the job.
        """
        properties = message["properties"]
        key = properties.pop(_KEY, None) or followups.key(message) or self._key_of_call()
        tasks.set_group(message)
        keys.settle(message)
        self._inplace_augment_message(message, exchange, routing_key)
        route = functools.partial(self._route, message, exchange, routing_key, key=key, **kwargs)
        try:
            return followups.persist(route)
        except redis.ResponseError as e:
            properties[_KEY] = key
            error = retries.refusal(e)
            # kombu's retry policy applies to a full queue too.
            if not isinstance(error, self.connection.recoverable_connection_errors) or calls.is_last_publish():
                chords.abandon(self._client, message)
            raise error from e
        except Exception:
            properties[_KEY] = key
            raise

    def _key_of_call(self) -> str:
        """Return a new key, or "" if nothing repeats the publish. A key takes the broker's memory after its job."""
        is_single = calls.is_last_publish() and not self.retry_on_timeout and not followups.in_worker()
        return "" if is_single else one_call_key()

    def _route(self, message: dict[str, Any], exchange: str, routing_key: str, **kwargs: Any) -> Any:
        """Send a message to its queues. Unlike kombu's basic_publish, which encodes the body, this can be repeated."""
        if self._is_undeclared_fanout(exchange):
            return self._put_fanout(exchange, message, routing_key)
        # If the key is the exchange's name, the queue of that name gets it too: a pattern may be the only subscriber.
        if self._broadcasts_unbound(exchange, message) and routing_key != exchange:
            return None
        if exchange:
            return self.typeof(exchange).deliver(message, exchange, routing_key, **kwargs)
        return self._put(routing_key, message, **kwargs)

    def _put(self, queue: str, message: dict[str, Any], key: str = "", **kwargs: Any) -> None:
        if not retries.hand_over(self._client, self._prefix, queue, message):
            if calls.continues_work() or tasks.is_retry(message):
                chords.note(message, followups.add(self, Step(queue, message, key)))
            else:
                chords.note(message, self._add(queue, message, key, followup=False))

    def _add(self, queue: str, message: dict[str, Any], key: str, followup: bool) -> str:
        """Add the job of a message, and return its id.

        An ORDERED queue refuses delays and priorities. Accepted work does without: its worker waits for the eta.
        """
        try:
            return self._addjob(queue, message, key, followup, in_order=False)
        except redis.ResponseError as e:
            if not followup or "is ORDERED" not in str(e):
                raise
        return self._addjob(queue, message, key, followup, in_order=True)

    def _addjob(self, queue: str, message: dict[str, Any], key: str, followup: bool, in_order: bool) -> str:
        settings = {} if is_reply(message) else self._client._settings.for_add(self._prefix + queue)
        # RETRY 0 would lose the prefetched tasks of a worker that stops.
        retry = self.retry if self._retry_is_given else settings.get("retry") or self.retry
        # Of a task's states, rpc:// keeps the one that it gets last. So they are not spread, which would reorder them.
        spread = self._spread and not is_result(message)
        client = self._client if spread else self._ordered_client
        level = USUAL_PRIORITY if in_order else self._priority(message)
        keying = keys.keying(message["properties"])
        words = options(message, retry, level, key, self.keep, lifetime_of(settings, spread), delayed=not in_order,
                        followup=followup, own_key=keying.words)
        repeat = followup or bool(self.retry_on_timeout)
        try:
            reply = client._add_jobs(
                [("ADDJOB", self._prefix + queue, dumps(message), int(_ADD_TIME * 1000), *words)], followup,
                limit=self.socket_timeout or _ADD_TIME + ANSWER_TIME, repeat=repeat)[0]
        except Unanswered as e:
            reply = e
        if keying.replaces and not repeat and action(reply) is Action.REPEAT_WITH_KEY:
            # kombu does not repeat this error.
            raise retries.Refused(
                f"the task may have been added; it is not sent again, because it could replace a later one: {reply}"
            ) from reply
        if isinstance(reply, Exception):
            raise reply
        return str(reply.decode())

    def _put_fanout(self, exchange: str, message: Any, routing_key: str, **kwargs: Any) -> None:
        try:
            self._execute("PUBLISH", self._fanout_channel(exchange), dumps(message))
        except NODE_FAILURES:
            # Celery would repeat a heartbeat until a node is back, and not stop at SIGTERM meanwhile.
            if routing_key != _HEARTBEAT:
                raise

    def _is_undeclared_fanout(self, exchange: str) -> bool:
        """Celery does not declare the exchange of a Broadcast before it publishes. Its subscribers show its type."""
        if not exchange or exchange in self.state.exchanges:
            return False
        answers = self._client._everywhere([("PUBSUB", "NUMSUB", self._fanout_channel(exchange))])
        replies = [answer[0] for answer in answers if answer and isinstance(answer[0], list)]
        return any(count for reply in replies for count in reply[1:])

    def _broadcasts_unbound(self, exchange: str, message: dict[str, Any]) -> bool:
        """Broadcast a message for an undeclared exchange without bindings, and return whether anybody has got it.

        PUBSUB misses the subscribers at nodes that the client does not know, as behind a load balancer. PUBLISH
        counts those too.
        """
        if not exchange or exchange in self.state.exchanges or is_reply(message) or self._has_bindings(exchange):
            return False
        with _unless_forbidden():
            return bool(self._execute("PUBLISH", self._fanout_channel(exchange), dumps(message)))
        return False

    def _fanout_channel(self, exchange: str) -> str:
        return self._prefix + (self.fanout_prefix if isinstance(self.fanout_prefix, str) else "") + exchange

    def _get(self, queue: str, timeout: float | None = None) -> dict[str, Any]:
        while True:
            seconds = _MOVE_TIME if self._spread and self._has_job(queue) else 0
            jobs = jobs_of(self._client._getjob([self._prefix + queue], 1, seconds, self.held))
            if not jobs:
                raise queues.Empty
            # A program that polls sets its own pace. rpc:// requeues a result each time that it looks at it.
            message = self._hold(jobs[0], queue, tries=0)
            if message:
                self.qos.pass_on(jobs[0].delivery)
                self.qos.started(jobs[0].delivery)
                return message

    def _has_job(self, queue: str) -> bool:
        """Whether any node has a job of a queue. With command-scope node, GETJOB NOHANG looks only at one.

        Ask before GETJOB: that makes other nodes send their jobs, and no node shows a job that is on its way.
        """
        def shows_job(answer: list[Any] | None) -> bool:
            return bool(answer and answer[0] and isinstance(answer[0], list))

        peek = ("QPEEK", self._prefix + queue, 1)
        return shows_job(self._client._pipeline([(*peek, "LOCAL")])) or any(map(shows_job, self._client._survey(*peek)))

    def _hold(self, job: Job, queue: str, tries: int) -> dict[str, Any] | None:
        """Keep a job, and return its message. If it has none, bury it. A job with only steps left ends here too."""
        self.qos.hold(job.delivery, queue, tries, None if repeats(job.id) else lambda: self._add_again(job))
        try:
            message = decode(job.body)
            self.Message(message, channel=self)
            carried = carrier.take(message)
            message["properties"] = {**retries.unmarked(message["properties"]), "delivery_tag": job.delivery}
            message["properties"]["delivery_info"]["redelivered"] = job.tries > 0
            if tasks.is_task(message):
                attempts.update(self._client, job, message)
                self.qos.set_due(job.delivery, seconds_until(message["headers"].get("eta")))
        except Exception as e:  # whatever kombu makes of it, every consumer would fail in the same way
            self.qos.bury(job.delivery, reason_of(e), e)
            return None
        if carried:
            carrier.resume(self, job.delivery, message, carried)
            return None
        return message

    def _add_again(self, job: Job) -> None:
        """Add a job with RETRY 0 that has not started, since NACK cannot give it back."""
        message = decode(job.body)
        words = options(message, 0, self._priority(message), job.id, self.keep, self._lifetime({}))
        reply = self._client._add_jobs(
            [("ADDJOB", job.queue, job.body, int(_ADD_TIME * 1000), *words, "REPLICATE", 1)], followup=True,
            limit=_ADD_TIME + ANSWER_TIME, repeat=True)[0]
        if isinstance(reply, Exception):
            raise reply

    def basic_get(self, queue: str, no_ack: bool = False, **kwargs: Any) -> Any:
        """Return a message, or None."""
        message = super().basic_get(queue, no_ack=no_ack, **kwargs)
        if message is not None and no_ack:
            self.qos.ack(message.delivery_tag)
        return message

    def queue_declare(self, queue: str | None = None, passive: bool = False, **kwargs: Any) -> Any:
        """Declare a queue. Workers do not use its size, so only a passive declaration needs the right to read that."""
        queue = queue or f"amq.gen-{uuid4()}"
        if passive:
            return super().queue_declare(queue, passive=True, **kwargs)
        with _unless_forbidden():
            return super().queue_declare(queue, **kwargs)
        return virtual.base.queue_declare_ok_t(queue, 0, 0)

    def after_reply_message_received(self, queue: str) -> None:
        """Delete the remaining replies to a control command. Without the right to do so, they expire."""
        with _unless_forbidden():
            super().after_reply_message_received(queue)

    def _size(self, queue: str) -> int:
        return 0 if calls.ignores_size() else int(self._execute("QLEN", self._prefix + queue, "CLUSTER"))

    def _purge(self, queue: str) -> int:
        """Delete the messages that no worker has.

        bcast also reaches nodes that are away, but neither waits for other nodes nor counts their jobs.
        """
        command = ("QPURGE", self._prefix + queue, "STATE", "queued")
        delayed = ("STATE", "delayed") if self._spread else ()  # otherwise the leader has them, and bcast counts them
        answers = self._client._everywhere([(*command, *delayed, "LOCAL")])
        counts = [answer[0] for answer in answers if answer and isinstance(answer[0], int)]
        return sum(counts) + int(self._execute(*command, "STATE", "delayed", "bcast"))

    def basic_consume(self, queue: str, no_ack: bool, *args: Any, **kwargs: Any) -> None:
        """Begin to get the messages of a queue."""
        worker.extend()
        for exchange, key, _ in self.state.queue_bindings(queue):
            if self.typeof(exchange).type == "fanout" and queue not in self._subscriptions:
                self._subscriptions[queue] = Subscription(
                    self._client, self._fanout_channel(exchange), weakly(self._on_broadcast, queue, key),
                    self.health_check_interval or 0)
                weakref.finalize(self, self._subscriptions[queue].close).atexit = False
        super().basic_consume(queue, no_ack, *args, **kwargs)
        self._no_ack[queue] = no_ack

    def _on_broadcast(self, queue: str, pattern: str, body: bytes) -> None:
        """Pass a message of a fanout exchange to the thread of kombu, if its key matches that of the queue."""
        try:
            message = decode(body)
        except ValueError as e:
            log.warning("a broadcast for %s is dropped: %s", queue, e, exc_info=e)
            return
        key = str(message["properties"]["delivery_info"].get("routing_key") or "")
        filtered = self.fanout_patterns and pattern and key
        if not filtered or fnmatchcase(key, pattern.replace("#", "*")):
            self._inbox.put(functools.partial(self._deliver_broadcast, queue, message))

    def _deliver_broadcast(self, queue: str, message: dict[str, Any]) -> bool:
        if queue not in self._active_queues:
            return False
        worker.broadcast.set(message["properties"]["delivery_tag"])
        self.connection._callbacks[queue](message)
        return True

    def _job_queues(self) -> list[str]:
        return [queue for queue in dict.fromkeys(list(self._active_queues)) if queue not in self._subscriptions]

    def _ask(self) -> None:
        """Ask for jobs, if the channel may have more and waits for none."""
        if (self._fetcher and self._fetcher.busy) or not self._job_queues() or not self.qos.can_consume():
            return
        if self._fetcher is None:
            self._fetcher = Fetcher(self._inbox, weakly(self._fetch), weakly(self._bind_job_queues))
            weakref.finalize(self, self._fetcher.stop).atexit = False
        self._fetcher.ask(self.qos.batch())

    def _bind_job_queues(self) -> None:
        self._bind_again(self._job_queues())

    def _fetch(self, count: int) -> None:
        """Get jobs, and pass them to the thread of kombu."""
        admission = Admission(self, self._fetches)
        count = admission.room([self._prefix + queue for queue in self._job_queues()], count)
        names = [self._prefix + queue for queue in self._turns.order(self._job_queues())]
        if not names or not count:
            return
        count = count if self._turns.allow_batch() else 1
        reply = self._client._getjob(names, count, self._fetch_time, self.held)
        jobs = [job for job in jobs_of(reply)
                if not self.qos.adopt(job.delivery) and not self.qos.has_ended(job.delivery)]
        suspect = admission.first_suspect(jobs)
        if suspect:
            self.connection.leases.give_back([job.delivery for job in jobs if job is not suspect and repeats(job.id)])
            jobs = [*(job for job in jobs if not repeats(job.id)), suspect]
        may_wait = admission.may_prefetch(names)
        for job in jobs:
            queue = job.queue[len(self._prefix):]
            message = self._hold(job, queue, job.tries)
            if not message or not self._rates.admit(self.qos, job, message, may_wait and job is not suspect):
                continue
            if job is suspect:
                admission.run_alone(job.delivery, functools.partial(self._pass, queue, job.delivery, message))
            else:
                self._pass(queue, job.delivery, message)

    def _fetches(self) -> bool:
        """Whether the channel still wants jobs."""
        return bool(self._fetcher and not self._fetcher.closed and self._job_queues())

    def _pass(self, queue: str, tag: str, message: dict[str, Any]) -> None:
        if queue in self._active_queues:
            self._turns.served(queue, message)
            self._inbox.put(functools.partial(self._deliver, queue, tag, message))
        else:  # the consumer was cancelled meanwhile
            self.qos.give_back(tag)

    def _deliver(self, queue: str, tag: str, message: dict[str, Any]) -> bool:
        if queue not in self._active_queues or self.qos.is_lost(tag):
            self.qos.give_back(tag)
        if not self.qos.pass_on(tag):
            return False
        if not process.consumer() or not tasks.is_task(message):  # a task starts in the pool
            self.qos.started(tag)
        if self._no_ack[queue]:
            self.qos.ack(tag)
        try:
            self.connection._callbacks[queue](message)
        except BaseException:
            self.qos.crashed(tag)
            raise
        return True

    def basic_cancel(self, consumer_tag: str) -> None:
        """Stop to get the messages of a queue."""
        queue = self._tag_to_queue.get(consumer_tag)
        super().basic_cancel(consumer_tag)
        subscription = self._subscriptions.pop(queue, None)
        if subscription:
            subscription.close()
        elif queue:
            self.qos.give_back_waiting(queue)

    def close(self) -> None:
        """Cancel the consumers, and give back what they have not acknowledged."""
        if self._fetcher:
            self._fetcher.close(self._fetch_time + ANSWER_TIME)
        super().close()


class Transport(virtual.Transport):  # type: ignore[misc]
    """A connection of kombu. It changes to another node by itself, so Celery sees no errors."""

    Channel = Channel
    default_port = DEFAULT_PORT
    driver_type = "redis"  # so Celery sends its events to a fanout exchange
    driver_name = "disqo"
    tls = False

    connection_errors = virtual.Transport.connection_errors + (
        *NODE_FAILURES, QueueFull, retries.NotReady, redis.ConnectionError, OSError)
    channel_errors = virtual.Transport.channel_errors + (redis.ResponseError,)
    # After these, kombu connects and tries again, as often as the retry policy says. If they had
    # no such name, it would give up at the second one in a row.
    recoverable_connection_errors = connection_errors
    recoverable_channel_errors = ()
    implements = virtual.Transport.implements.extend(
        asynchronous=True, exchange_type=frozenset(["direct", "topic", "fanout"]))

    def __init__(self, client: Any, **kwargs: Any) -> None:
        version.warn_if_untested()
        client.transport_options = without_empty(client.transport_options)
        refuse_removed(client.transport_options)
        super().__init__(client, **kwargs)
        addresses, settings = addresses_of(client), of_client(client, self.tls)
        self.disqo = _shared_client(addresses, settings)
        self.spread = bool(settings.pop("spread", False))
        self.ordered_disqo = _shared_client(addresses, settings) if self.spread else self.disqo
        self.leases = Leases(self.disqo)
        vhost = (client.virtual_host or "").strip("/")
        self.prefix = (f"{vhost}:" if vhost else "") + (client.transport_options.get("global_keyprefix") or "")
        # It is equal for transports that add the same job for a message, whichever of the nodes they use now.
        self.identity = hashlib.sha256(repr((sorted(set(addresses)), self.prefix, client.userid)).encode()).digest()
        self.inbox = Inbox()
        self._loop: Any = None
        worker.prepare_pool()

    def driver_version(self) -> str:
        """Return the version of the library that connects."""
        return str(redis.__version__)

    def establish_connection(self) -> Any:
        """Connect to the first node that answers."""
        limit = self.client.transport_options.get("socket_timeout") or ANSWER_TIME
        followups.persist(functools.partial(self.disqo.execute, "PING", limit=limit))
        return super().establish_connection()

    def close_connection(self, connection: Any) -> None:
        """Close the channels. Other connections of this process may use the client."""
        super().close_connection(connection)
        if self._loop:
            self._loop.on_tick.discard(self._ask)
        self.inbox.close()
        self.leases.close()

    def drain_events(self, connection: Any, timeout: float | None = None) -> None:
        """Wait for a message, and call its consumer."""
        end = None if timeout is None else time.monotonic() + timeout
        while True:
            self._ask()
            try:
                item = self.inbox.get(None if end is None else max(0, end - time.monotonic()))
            except queues.Empty:
                raise TimeoutError() from None
            if item():
                return

    def register_with_event_loop(self, connection: Any, loop: Any) -> None:
        """Let the event loop of a worker call the consumers."""
        self._loop = loop
        loop.on_tick.add(self._ask)
        loop.add_reader(self.inbox.fileno(), self.inbox.run_one)

    def _ask(self) -> None:
        for channel in self.channels:
            channel._ask()


class TLSTransport(Transport):
    """The same with TLS, for disqos://."""

    tls = True


@contextlib.contextmanager
def _unless_forbidden() -> Iterator[None]:
    """Skip the rest of a block if the user may not run one of its commands."""
    try:
        yield
    except redis.ResponseError as e:
        if code(e) != "NOPERM":
            raise


_clients: weakref.WeakValueDictionary[str, Client] = weakref.WeakValueDictionary()


def _shared_client(addresses: list[str], settings: dict[str, Any]) -> Client:
    """Return the client of this process for these nodes.

    So a new connection of kombu knows the nodes that HELLO has named to the others.
    """
    key = repr((addresses, sorted(settings.items())))
    client = _clients.get(key)
    if client is None:
        client = _clients[key] = Client(*addresses, **settings)
    return client
