"""What a worker of Celery needs beyond kombu: its delayed tasks are in the broker, and its leases can end.

kombu can be used without Celery, so Celery is imported only in a process that is a worker.
"""

import functools
import sys
from collections.abc import Iterator
from contextvars import ContextVar
from operator import attrgetter
from typing import Any
from uuid import uuid4

from .._connections.replies import fields
from .._worker.job_log import keep_enabled, log
from ..client import Client
from ..errors import DisqoError
from . import admission, maxtries, outbox, process, revoked

_LISTED_MAX = 10_000  # tasks of a queue at one node; the worker starts no task while it lists them
_CLAIM_TIME = 10  # seconds in which all workers have got a control command
_TIMER_PRIORITY = 6  # what Celery shows for a task with an eta

broadcast: ContextVar[str] = ContextVar("broadcast", default="")
"""Names the broadcast that is being handled. All workers get the same name."""


def prepare_pool() -> None:
    """Add what the pool's processes must inherit, if this process is a worker. Call it before the pool forks."""
    maxtries.extend_retry()
    if "celery.worker" in sys.modules:
        from celery.signals import worker_process_shutdown, worker_shutdown

        keep_enabled()
        admission.watch_joins()
        outbox.prepare_pool()
        worker_process_shutdown.connect(outbox.flush)
        worker_shutdown.connect(revoked.stop)
        worker_shutdown.connect(outbox.flush)


def extend() -> None:
    """Add to the commands of the worker, if this process is one."""
    control = sys.modules.get("celery.worker.control")
    if control and control.Panel.data["scheduled"] is control.scheduled:
        from celery.signals import task_received, worker_ready, worker_shutting_down

        from .outcomes import on_received

        control.inspect_command(name="scheduled", alias="dump_schedule")(_scheduled)
        worker_ready.connect(_on_ready)
        worker_shutting_down.connect(process.on_shutting_down)
        task_received.connect(on_received)


def _on_ready(sender: Any, **_: Any) -> None:
    from .outcomes import on_decode_error

    keep_enabled()
    process.register(sender)
    channel = sender.task_consumer.channel
    if getattr(channel.connection, "driver_name", None) == "disqo":
        process.note_broker(channel.identity)
        outbox.serve_pool(channel)
        revoked.start(sender)
    for consumer in sender, sender.task_consumer:
        consumer.on_decode_error = functools.partial(on_decode_error, consumer.on_decode_error)


def _scheduled(state: Any, **kwargs: Any) -> list[dict[str, Any]]:
    """List of currently scheduled ETA/countdown tasks."""
    tasks: list[dict[str, Any]] = sys.modules["celery.worker.control"].scheduled(state, **kwargs)
    consumer = state.consumer.task_consumer
    transport = consumer.channel.connection if consumer else None
    if transport is None or transport.driver_name != "disqo":
        return tasks
    known = {task["request"]["id"] for task in tasks}
    for queue in consumer.queues:
        if _claim(transport.disqo, transport.prefix, queue.name):
            requests = _delayed(state, transport.disqo, transport.prefix + queue.name)
            tasks += [{"eta": request.eta.isoformat(), "priority": _TIMER_PRIORITY, "request": request.info()}
                      for request in sorted(requests, key=attrgetter("eta")) if request.id not in known]
    return tasks


def _claim(client: Client, prefix: str, queue: str) -> bool:
    """Whether this worker lists a queue. Of all that were asked, the first does, so each task is shown once."""
    own = uuid4().hex
    key = (broadcast.get() or own) + queue
    try:
        job = client.add(prefix + "_kombu.scheduled", own, ttl=_CLAIM_TIME, unique=key, unique_for=_CLAIM_TIME)
    except DisqoError:
        return True  # better twice than not at all
    shown = client._tell("SHOW", [job], "LOCAL")[0]
    first = isinstance(shown, list) and fields(shown)["body"] == own.encode()
    if first:
        client._tell("ACKJOB", [job])  # its key stays taken, but it does not count as an expired job
    return first or isinstance(shown, Exception)


def _delayed(state: Any, client: Client, queue: str) -> Iterator[Any]:
    """Yield a request of Celery for each task that waits for its eta in a queue."""
    jobs = client._scan(queue, "delayed", most=_LISTED_MAX)
    if len(jobs) >= _LISTED_MAX:
        log.warning("the list of scheduled tasks of %s may be incomplete: it has %d", queue, len(jobs))
    for job in jobs:
        try:
            request = revoked.request_of(state.consumer, job["body"])
        except Exception as e:  # for example an unknown task, which Celery reports when it is due
            log.warning("job %s is left out of the scheduled tasks: %r", job["id"].decode(), e, exc_info=e)
            continue
        if request.eta:
            yield request
