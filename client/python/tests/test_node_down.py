"""Celery reads the replies that name a node which is down."""

import threading

from broker import Broker, until
from kombu import Connection, Exchange, Queue

import disqo
import disqo.celery
from disqo._celery import revoked


def test_the_search_for_revoked_tasks_goes_on(cluster: list[Broker]) -> None:
    with disqo.Client(cluster[0].address) as client:
        job = client.add("q", "x", delay=3600)
        cluster[2].stop()
        assert [found["id"].decode() for found in revoked._delayed(client, "q", threading.Event())] == [job]


def test_bindings_are_read_behind_a_load_balancer(cluster: list[Broker]) -> None:
    def connect(node: Broker) -> Connection:
        return Connection(f"disqo://{node.address}", transport_options={"discover": False})

    exchange = Exchange("events", "topic")
    with connect(cluster[0]) as consumer, connect(cluster[1]) as producer:
        Queue("orders", exchange, "order.*")(consumer.default_channel).declare()
        cluster[2].stop()
        producer.Producer(exchange=exchange).publish("x", routing_key="order.paid")
        until(lambda: cluster[1].run("QLEN", "orders") == 1, "the message is in its queue")
