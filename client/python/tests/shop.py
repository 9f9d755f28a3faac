"""An application of Celery that was written for Redis. A test changes only BROKER."""

import os
from typing import Any

from celery import Celery, chain, group
from kombu import Queue

app = Celery("shop", broker=os.environ.get("BROKER", "redis://127.0.0.1:6379/0"), backend="rpc://")
app.conf.update(
    broker_transport_options={
        "visibility_timeout": 3600,
        "priority_steps": list(range(10)),
        "queue_order_strategy": "priority",
        "socket_keepalive": True,
        "health_check_interval": 25,
        "global_keyprefix": "shop:",
        "fanout_prefix": True,
        "fanout_patterns": True,
    },
    broker_connection_retry_on_startup=True,
    task_acks_late=True,
    task_compression="gzip",
    task_create_missing_queues=True,
    task_default_priority=5,
    task_default_queue="orders",
    task_queues=[Queue("orders"), Queue("mails")],
    task_routes={"shop.mail": {"queue": "mails"}},
    worker_prefetch_multiplier=1,
)


@app.task
def add(x: int, y: int) -> int:
    return x + y


@app.task(rate_limit="100/s", time_limit=30, soft_time_limit=20)
def mail(to: str) -> str:
    return f"mail to {to}"


@app.task(bind=True, autoretry_for=(KeyError,), retry_backoff=1, retry_jitter=False, max_retries=2)
def stock(self: Any, item: str) -> int:
    if self.request.retries == 0:
        raise KeyError(item)
    return int(self.request.retries)


def sell() -> dict[str, Any]:
    """Run tasks, and return what they return."""
    queues = app.control.inspect(["w@test"], timeout=90).active_queues()["w@test"]
    return {
        "chain": chain(add.s(1, 2), add.s(3), add.s(4))().get(timeout=90),
        "group": group(add.s(i, i) for i in range(5))().get(timeout=90),
        "routed": mail.apply_async(["ann"], countdown=1, expires=600, priority=0).get(timeout=90),
        "retried": stock.delay("book").get(timeout=90),
        "queues": sorted(q["name"] for q in queues),
        "ping": app.control.ping(["w@test"], timeout=90),
    }
