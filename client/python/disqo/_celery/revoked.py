"""Ends revoked tasks that wait for their eta in the broker.

A worker remembers a revocation for only a few hours. With Redis it has the task long before, and discards it. Here the
task could arrive after that, so the worker looks for it in the broker.
"""

import functools
import logging
import os
import threading
import time
from collections.abc import Iterator
from typing import Any

from .._connections.replies import fields
from .._kombu.message import decode
from .._kombu.options import warn_once
from ..client import Client
from ..errors import DisqoError, temporary
from . import carrier, tasks

log = logging.getLogger("disqo")

_POLL_TIME = 0.5  # seconds. Revocations come from control commands, other workers and a file; none sends a signal.
_AGAIN_TIME = 600.0  # seconds until the next search without news: a step of a chain is added after its revocation
_ERROR_PAUSE = 5.0
_REST_FACTOR = 50  # the pause after a search is so many times as long as the search
_REST_MAX = 1800.0  # seconds; well below the three hours of Celery's memory
_PAGE = 500

_stops: dict[int, threading.Event] = {}  # by process id


def start(consumer: Any) -> None:
    """Search in the background whenever the worker has learned of a revocation, until stop()."""
    stop()
    stopped = _stops[os.getpid()] = threading.Event()
    threading.Thread(target=_run, args=(consumer, stopped), name="disqo-revoked", daemon=True).start()


def stop(**_: Any) -> None:
    """End the thread of start()."""
    stopped = _stops.pop(os.getpid(), None)
    if stopped:
        stopped.set()


def request_of(consumer: Any, body: bytes) -> Any:
    """Return the request of Celery for the body of a job that the worker has not fetched."""
    from celery.worker.request import Request

    source = consumer.task_consumer
    message = source.channel.Message(decode(body), channel=source.channel, accept=source.accept)
    return Request(message, app=consumer.app, hostname=consumer.hostname, eventer=consumer.event_dispatcher)


def _run(consumer: Any, stopped: threading.Event) -> None:
    revoked = consumer.controller.state.revoked
    known, again_at, pause = 0, 0.0, 0.0
    while not stopped.wait(pause):
        count, start, pause = len(revoked), time.monotonic(), _POLL_TIME
        source = consumer.task_consumer
        transport = source.channel.connection if source and source.channel else None
        if not count or not transport or (count == known and start < again_at):
            continue
        try:
            for queue in list(source.queues):
                _search(consumer, transport, transport.prefix + queue.name, stopped)
        except DisqoError as e:
            if temporary(e):
                pause = _ERROR_PAUSE
                continue
            warn_once(f"a revoked task runs if the workers forget the revocation before its eta: {e}")
        known, again_at = count, time.monotonic() + _AGAIN_TIME
        pause = min(max(_POLL_TIME, _REST_FACTOR * (time.monotonic() - start)), _REST_MAX)


def _search(consumer: Any, transport: Any, queue: str, stopped: threading.Event) -> None:
    """End the revoked tasks of a queue. Of several workers, the one whose ACKJOB counts tells Celery."""
    client: Client = transport.disqo
    for job in _delayed(client, queue, stopped):
        if _is_revoked(consumer, job["body"]) and client.execute("ACKJOB", job["id"]):
            transport.inbox.put(functools.partial(_announce, consumer, job["body"]))


def _delayed(client: Client, queue: str, stopped: threading.Event) -> Iterator[dict[str, Any]]:
    cursor = b"0"
    while not stopped.is_set():
        # A third element names the nodes that are down. A later search finds the jobs that only they have.
        cursor, rows, *_ = client.execute(
            "JSCAN", cursor, "QUEUE", queue, "STATE", "delayed", "COUNT", _PAGE, "REPLY", "all", "CLUSTER")
        yield from map(fields, rows)
        if cursor == b"0":
            return


def _is_revoked(consumer: Any, body: bytes) -> bool:
    try:
        message = decode(body)
    except ValueError:
        return False
    if not tasks.is_task(message) or carrier.CARRIED in message["properties"]:
        return False
    return str(message["headers"]["id"]) in consumer.controller.state.revoked


def _announce(consumer: Any, body: bytes) -> None:
    """Store the state REVOKED, and send the signal and the event. This runs in the thread of kombu."""
    try:
        request_of(consumer, body).revoked()
    except Exception:  # for example an unknown task, or a result backend that is down
        log.exception("a revoked task has been deleted, but Celery could not note that")
