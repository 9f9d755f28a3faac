"""The transport with real brokers and without Celery. Each connection stands for a process: they share no bindings."""

import gc
import logging
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from types import MethodType
from typing import Any

import pytest
from balancer import Balancer
from broker import Broker, until
from kombu import Connection, Consumer, Exchange, Producer, Queue
from kombu.exceptions import OperationalError

import disqo.celery
from disqo._kombu.options import warn_once
from disqo._worker.failures import pause

Connect = Callable[..., Any]

TOPIC = Exchange("news", type="topic")
FANOUT = Exchange("all", type="fanout")
YEAR = 365 * 86400


@pytest.fixture
def connect() -> Iterator[Connect]:
    """Open connections with transport options."""
    warn_once.cache_clear()
    with ExitStack() as connections:
        yield lambda node, user="", **options: connections.enter_context(Connection(
            f"disqo://{user}{node.address}", transport_options={"polling_interval": 0.05, **options}))


def send(connection: Any, queue: str, *bodies: object, **options: Any) -> None:
    """Publish messages to a queue."""
    for body in bodies:
        Producer(connection).publish(body, routing_key=queue, **options)


def consume(connection: Any, *queues: Any, prefetch: int = 0, ack: bool = True) -> list[Any]:
    """Start a consumer, and return the list to which it adds its messages."""
    messages: list[Any] = []

    def on_message(message: Any) -> None:
        messages.append(message)
        if ack:
            message.ack()

    Consumer(connection, [Queue(q) if isinstance(q, str) else q for q in queues], on_message=on_message,
             prefetch_count=prefetch).consume()
    return messages


def drain(connection: Any, messages: list[Any], count: int) -> list[Any]:
    """Wait until there are so many messages, and return their bodies."""
    while len(messages) < count:
        connection.drain_events(timeout=90)
    return [message.payload for message in messages]


def only_job(broker: Broker, queue: str) -> Any:
    """Return the fields of the one job of a queue."""
    job, = broker.run("JSCAN", 0, "BUSYLOOP", "QUEUE", queue)[1]
    return broker.show(job)


def lengths(broker: Broker, *queues: str) -> list[int]:
    return [broker.run("QLEN", queue, "LOCAL") for queue in queues]


def test_bindings_outlive_their_process_and_a_restart(broker: Broker, connect: Connect) -> None:
    direct = Exchange("shop")
    for _ in range(2):
        with connect(broker) as worker:
            for queue in (Queue("feeds", TOPIC, "feed.#"), Queue("log", TOPIC, "#"), Queue("paid", direct, "pay")):
                queue(worker).declare()
    assert lengths(broker, "_kombu.binding.news", "_kombu.binding.shop") == [2, 1]
    broker.stop()
    broker.start()
    producer = connect(broker)
    send(producer, "feed.load", 1, exchange=TOPIC, declare=[TOPIC])
    send(producer, "other", 2, exchange=TOPIC)
    send(producer, "pay", 3, exchange="shop")
    assert lengths(broker, "feeds", "log", "paid") == [1, 2, 1]

    other = connect(broker)
    late, log = Queue("late", TOPIC, "feed.*")(other), Queue("log", TOPIC, "#")(other)
    late.declare()
    log.declare()
    log.delete()
    send(producer, "feed.load", 4, exchange=TOPIC)
    late.unbind_from(TOPIC, "feed.*")
    send(producer, "feed.load", 5, exchange=TOPIC)
    assert lengths(broker, "feeds", "log", "late") == [3, 0, 1]


def test_default_binding_needs_no_job(broker: Broker, connect: Connect) -> None:
    exchange = Exchange("celery")
    Queue("celery", exchange, "celery")(connect(broker)).declare()
    assert broker.jobs() == 0
    send(connect(broker), "celery", 1, exchange="celery")
    Queue("audit", exchange, "celery")(connect(broker)).declare()
    send(connect(broker), "celery", 2, exchange="celery")
    assert lengths(broker, "celery", "audit") == [2, 1]


def test_message_without_a_queue(broker: Broker, connect: Connect, caplog: pytest.LogCaptureFixture) -> None:
    send(connect(broker), "nobody", 1, exchange=TOPIC, declare=[TOPIC])
    assert "no queue is bound to the exchange news for the key 'nobody'" in caplog.text
    send(connect(broker, deadletter_queue="rest"), "nobody", 1, exchange="shop")
    assert (broker.jobs(), lengths(broker, "rest")) == (1, [1])


@pytest.mark.parametrize("scope", ["node", "cluster"])
def test_binding_of_a_lost_node(cluster: list[Broker], connect: Connect, scope: str) -> None:
    for node in cluster:
        node.run("CONFIG", "SET", "command-scope", scope)
    Queue("feeds", TOPIC, "feed.#")(connect(cluster[0])).declare()
    producer = connect(cluster[1])
    send(producer, "feed.a", 1, exchange=TOPIC, declare=[TOPIC])
    cluster[0].kill()
    send(producer, "feed.b", 2, exchange=TOPIC)
    until(lambda: lengths(cluster[1], "feeds") == [2], "the takeover")
    cluster[2].kill()
    with pytest.raises(disqo.Unreachable, match="too few nodes"):
        send(producer, "other", 3, exchange=TOPIC)


@pytest.mark.parametrize("scope", ["node", "cluster"])
def test_purge_counts_at_all_nodes(cluster: list[Broker], connect: Connect, scope: str) -> None:
    for node in cluster:
        node.run("CONFIG", "SET", "command-scope", scope)
        send(connect(node), "q", 1, 2)
    assert connect(cluster[0]).default_channel.queue_purge("q") == 6
    assert [lengths(node, "q") for node in cluster] == [[0]] * 3


def test_consumer_binds_again_after_an_outage(broker: Broker, connect: Connect) -> None:
    worker = connect(broker, polling_interval=1)
    consume(worker, Queue("feeds", TOPIC, "feed.#"))
    with pytest.raises(TimeoutError):
        worker.drain_events(timeout=0)
    broker.run("QPURGE", "_kombu.binding.news")
    broker.stop()
    broker.start()

    def bound() -> bool:
        with pytest.raises(TimeoutError):
            worker.drain_events(timeout=0)
        return lengths(broker, "_kombu.binding.news") == [1]

    until(bound, "the binding is back")


def test_user_who_may_not_see_bindings(broker: Broker, connect: Connect, caplog: pytest.LogCaptureFixture) -> None:
    broker.run("ACL", "SETUSER", "ann", "on", ">secret", "~feeds", "+@all")
    connection = connect(broker, "ann:secret@")
    send(connection, "feed.a", 1, exchange=TOPIC, declare=[Queue("feeds", TOPIC, "feed.#")])
    assert lengths(broker, "feeds") == [1]
    assert "other processes cannot see the binding" in caplog.text
    with pytest.raises(OperationalError):
        send(connection, "other", 2, exchange=TOPIC)


def test_fanout(broker: Broker, connect: Connect) -> None:
    """Keys filter, prefixes separate, and neither garbage nor an undeclared exchange is in the way."""
    options = [{}, {"fanout_patterns": False}, {"global_keyprefix": "staging:"}, {"fanout_prefix": "/own."}]
    workers = [connect(broker, **given) for given in options]
    got = [consume(worker, Queue("q", FANOUT, "task.#")) for worker in workers]
    broker.run("PUBLISH", "all", "garbage")
    send(connect(broker), "worker.online", 1, exchange=FANOUT, declare=[FANOUT])
    send(connect(broker), "task.sent", 2, exchange="all")
    send(workers[2], "task.sent", 3, exchange=FANOUT)
    send(workers[3], "task.sent", 4, exchange=FANOUT)
    for worker, messages, bodies in zip(workers, got, ([2], [1, 2], [3], [4])):
        assert drain(worker, messages, len(bodies)) == bodies


def test_global_keyprefix(broker: Broker, connect: Connect) -> None:
    staging, production = (connect(broker, global_keyprefix=name) for name in ("staging:", "production:"))
    messages = consume(staging, Queue("feeds", TOPIC, "feed.#"))
    send(production, "feeds", 1)
    send(production, "feed.a", 2, exchange=TOPIC, declare=[TOPIC])
    send(staging, "feeds", 3)
    assert drain(staging, messages, 1) == [3]
    assert staging.default_channel.queue_purge("feeds") == 0
    assert lengths(broker, "production:feeds", "feeds") == [1, 0]


@pytest.mark.parametrize("prefetch", [1, 3])
@pytest.mark.parametrize("strategy, order", [("round_robin", "cacaca"), ("priority", "cccaaa"), ("sorted", "aaaccc")])
def test_turns(broker: Broker, connect: Connect, strategy: str, order: str, prefetch: int) -> None:
    connection = connect(broker, queue_order_strategy=strategy)
    for queue in "ac":
        send(connection, queue, *queue * 3)
    assert "".join(drain(connection, consume(connection, "c", "b", "a", prefetch=prefetch), 6)) == order


def test_priorities_across_queues_and_steps(broker: Broker, connect: Connect) -> None:
    connection = connect(broker, priority_steps=[0, 5])
    for queue, priority in ("a", 200), ("a", 5), ("b", 4), ("b", -2000), ("b", 1):
        send(connection, queue, priority, priority=priority)
    assert drain(connection, consume(connection, "a", "b", prefetch=10), 5) == [4, -2000, 1, 200, 5]


def test_prefetch(broker: Broker, connect: Connect) -> None:
    connection = connect(broker)
    send(connection, "q", *range(10))
    messages = consume(connection, "q", prefetch=3, ack=False)
    drain(connection, messages, 3)
    with pytest.raises(TimeoutError):
        connection.drain_events(timeout=0.1)
    assert lengths(broker, "q") == [7]

    # This is how Celery 5.6 carries out worker_disable_prefetch.
    qos = connection.default_channel.qos
    qos.can_consume = MethodType(lambda _: len(messages) < 4, qos)
    for message in messages:
        message.ack()
    drain(connection, messages, 4)
    with pytest.raises(TimeoutError):
        connection.drain_events(timeout=0.1)
    assert lengths(broker, "q") == [6]


def test_cancelled_consumer_loses_nothing(broker: Broker, connect: Connect) -> None:
    connection = connect(broker)
    send(connection, "q", *range(10))
    with Consumer(connection, [Queue("q")], no_ack=True, prefetch_count=5, on_message=lambda _: None):
        connection.drain_events(timeout=90)
    until(lambda: lengths(broker, "q") == [9], "the others are back")
    assert Queue("q")(connection).get().delivery_info["redelivered"] is False


@pytest.mark.parametrize("options, least, most", [
    ({"expiration": 1, "headers": {"task": "t"}}, 100 * YEAR, 200 * YEAR),
    ({"delivery_mode": 1, "correlation_id": "1", "reply_to": "r"}, 100 * YEAR, 200 * YEAR),
    ({"delivery_mode": 1, "headers": {"eta": 5}}, 100 * YEAR, 200 * YEAR),
    ({"delivery_mode": 1, "correlation_id": "1"}, 86000, 86400),
])
def test_only_replies_expire(broker: Broker, connect: Connect, options: Any, least: int, most: int) -> None:
    send(connect(broker), "q", 1, **options)
    assert least < only_job(broker, "q")[b"ttl"] <= most


@pytest.fixture
def long_pauses(monkeypatch: pytest.MonkeyPatch) -> None:
    """No pause ends before the test has seen it."""
    monkeypatch.setattr("disqo._kombu.held.pause", lambda tries: 600 * pause(tries))


@pytest.mark.usefixtures("long_pauses")
def test_rejected_message_waits_from_the_second_time(broker: Broker, connect: Connect) -> None:
    connection = connect(broker)
    send(connection, "q", 1)
    messages = consume(connection, "q", ack=False)
    for count, waits in (1, 0), (2, 1):
        drain(connection, messages, count)
        messages[-1].requeue()
        assert only_job(broker, "q")[b"backing-off"] == waits
    assert [message.delivery_info["redelivered"] for message in messages] == [False, True]


@pytest.mark.usefixtures("long_pauses")
def test_message_that_crashes_its_consumer_waits(broker: Broker, connect: Connect) -> None:
    send(connect(broker), "q", 1)
    for waits in 0, 1:
        with pytest.raises(KeyError), connect(broker) as connection:
            Consumer(connection, [Queue("q")], on_message=lambda message: message.headers["id"]).consume()
            connection.drain_events(timeout=90)
        assert only_job(broker, "q")[b"backing-off"] == waits


def test_jobs_that_are_no_messages_are_buried(broker: Broker, connect: Connect) -> None:
    bodies = [b"\xff", "[]", '{"properties": 1}', '{"body": "x", "properties": {"body_encoding": "base64"}}']
    for body in bodies:
        broker.run("ADDJOB", "q", body, 0)
    connection = connect(broker)
    send(connection, "q", 1)
    assert drain(connection, consume(connection, "q"), 1) == [1]
    assert len(broker.run("JSCAN", 0, "BUSYLOOP", "STATE", "dead")[1]) == len(bodies)


def test_options_are_honoured_or_named(broker: Broker, connect: Connect, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.WARNING)
    connection = connect(broker, visibility_timeout=7, client_name="shop", ack_emulation=True, max_retries=1)
    send(connection, "q", 1)
    assert only_job(broker, "q")[b"retry"] == 7
    assert "shop" in str(broker.run("CLIENT", "LIST"))
    assert not caplog.text
    ignored = {"visibility_timeout": 3600, "ack_emulation": False, "fanout_prefix": False, "sep": ":",
               "unacked_key": "u", "max_connections": 5, "master_name": "m"}
    for _ in range(2):
        Queue("q", expires=10)(connect(broker, **ignored)).declare()
    assert [caplog.text.count(f"option {name} has no effect") for name in ignored] == [1] * len(ignored)
    assert "the queue q does not expire" in caplog.text


def test_keep_is_for_tasks_but_not_for_replies(
        broker: Broker, connect: Connect, caplog: pytest.LogCaptureFixture) -> None:
    connection = connect(broker, keep=600)
    send(connection, "q", 1)
    send(connection, "replies", 1, correlation_id="a task", delivery_mode=1)
    assert b"keep" not in only_job(broker, "replies")
    job = only_job(broker, "q")[b"id"]
    drain(connection, consume(connection, "q"), 1)
    assert (broker.show(job)[b"state"], broker.show(job)[b"keep"]) == (b"finished", 600)
    assert "no effect" not in caplog.text


def test_undeclared_broadcast_reaches_a_node_that_the_producer_does_not_know(
        cluster: list[Broker], connect: Connect) -> None:
    consumer = connect(cluster[0], discover=False)
    messages = consume(consumer, Queue("mine", FANOUT))
    until(lambda: cluster[1].run("PUBLISH", "all", "not a message"), "the other node knows of the subscriber")
    Producer(connect(cluster[1], discover=False)).publish("hello", exchange="all", routing_key="celery")
    assert drain(consumer, messages, 1) == ["hello"]


def test_bindings_are_known_at_every_node_without_discovery(cluster: list[Broker], connect: Connect) -> None:
    producers = [Producer(connect(node, discover=False), TOPIC) for node in cluster]
    for producer in producers:
        producer.publish("nobody is bound yet", routing_key="a.b")
    consumer = connect(cluster[1], discover=False)
    messages = consume(consumer, Queue("feeds", TOPIC, "a.*"))
    for i, producer in enumerate(producers):
        producer.publish(i, routing_key="a.b")
    assert sorted(drain(consumer, messages, 3)) == [0, 1, 2]


@pytest.mark.timeout(900)  # thousands of round trips, which take minutes on a busy machine
def test_first_binding_is_known_everywhere_as_soon_as_it_is_declared(cluster: list[Broker], connect: Connect) -> None:
    channels = [connect(node, discover=False).default_channel for node in cluster]
    readers = [connect(node, discover=False).default_channel for node in cluster]
    for i in range(300):
        exchange = Exchange(f"news-{i}", "topic")
        for reader in readers:
            assert not reader.get_table(exchange.name)  # only the first read looks for copies too
        channel = channels[i % 3]
        exchange(channel).declare()
        channel.queue_bind("feeds", exchange.name, "a.*")
        for reader in readers:
            assert reader.get_table(exchange.name), i


def test_message_with_retry_0_is_added_again_unless_its_consumer_has_got_it(broker: Broker, connect: Connect) -> None:
    connection = connect(broker, retry=0)
    send(connection, "q", "first", "second")
    assert drain(connection, consume(connection, "q", prefetch=2, ack=False), 1) == ["first"]
    connection.close()
    other = connect(broker)
    assert drain(other, consume(other, "q"), 1) == ["second"]
    assert broker.run("QLEN", "q") == 0


def test_empty_settings_are_not_set(broker: Broker) -> None:
    names = "retry", "keep", "socket_timeout", "polling_interval", "discover", "priority_steps", "early_ack"
    with Connection(f"disqo://:@{broker.address}/", alternates=[""], ssl={},
                    transport_options=dict.fromkeys(names, "")) as connection:
        send(connection, "q", "x")
        assert connection.default_channel.early_ack is False
    assert broker.show(broker.run("QPEEK", "q", 1)[0][1])[b"retry"] == 60


@pytest.mark.parametrize("option", ["count_retries", "keep_place"])
def test_a_removed_option_is_an_error(broker: Broker, option: str) -> None:
    for value in True, False, None:
        with pytest.raises(ValueError, match=f"remove the transport option {option}"):
            send(Connection(f"disqo://{broker.address}", transport_options={option: value}), "q", "x", retry=True)
    with pytest.raises(TypeError, match=option):
        Connection(f"disqo://{broker.address}?{option}=true")
    assert broker.jobs() == 0


def test_refusal_is_an_error_of_both_packages(broker: Broker, connect: Connect) -> None:
    broker.run("PAUSE", "q", "in")
    with pytest.raises(OperationalError, match="PAUSED") as refused:
        send(connect(broker), "q", "x", retry=True)  # for ever, if it counted as a failed connection
    assert isinstance(refused.value, disqo.DisqoError)


def test_key_lasts_only_as_long_as_a_publish_may_be_repeated(broker: Broker) -> None:
    with Balancer(broker) as balancer, Connection(f"disqo://{balancer.address}") as connection:
        send(connection, "q", "x", retry=False)
        assert b"UNIQUE" not in b"".join(balancer.sent)
        send(connection, "q", "x", retry=True)
        assert b"FOR\r\n$2\r\n30\r\n" in b"".join(balancer.sent)


def test_dropped_connection_ends_its_threads(broker: Broker) -> None:
    def has_ended() -> bool:
        gc.collect()  # the objects of kombu refer to each other
        return set(threading.enumerate()) <= threads and b"name=dropped" not in broker.run("CLIENT", "LIST")

    threads = set(threading.enumerate())
    connection = Connection(f"disqo://{broker.address}", transport_options={"client_name": "dropped"})
    send(connection, "q", "x")
    drain(connection, consume(connection, "q", Queue("mine", FANOUT)), 1)
    del connection
    until(has_ended, "its threads and connections have ended")
