"""Threads that wait for messages, so that kombu can wait for all of them at once."""

import functools
import queue
import threading
import time
import weakref
from collections.abc import Callable
from typing import Any

import redis

from .._connections.node import ANSWER_TIME, KEEPALIVE_TIME
from .._connections.pauses import pauses
from ..client import Client
from ..errors import DisqoError, temporary
from .inbox import Inbox

_POLL_TIME = 1.0  # seconds after which a subscription sees that it was closed
_BIND_AGAIN = 30.0


def weakly(method: Callable[..., None], *args: Any) -> Callable[..., None]:
    """Return a function that calls a method while its object exists. So a thread keeps no dropped channel alive."""
    reference = weakref.WeakMethod(method)

    def call(*more: Any) -> None:
        bound = reference()
        if bound:
            bound(*args, *more)

    return call


class Fetcher:
    """Runs the GETJOBs of a channel, one for each request of kombu's thread.

    So a channel takes jobs only while its program drains events, and when its prefetch limit allows.
    fetch gets up to so many jobs, and puts them into the inbox. bind stores the bindings of the
    channel. It is called from time to time and after an outage, since the broker may have lost them.
    """

    def __init__(self, inbox: Inbox, fetch: Callable[[int], None], bind: Callable[[], None]) -> None:
        self.busy = False  # a request, or one of its jobs, is on its way
        self._inbox = inbox
        self._fetch = fetch
        self._bind = bind
        self._requests: queue.SimpleQueue[int] = queue.SimpleQueue()
        self._closed = False
        self._thread = threading.Thread(target=self._run, name="disqo-fetch", daemon=True)
        self._thread.start()

    @property
    def closed(self) -> bool:
        """Whether close was called."""
        return self._closed

    def ask(self, count: int) -> None:
        """Get up to count jobs."""
        self.busy = True
        self._requests.put(count)

    def stop(self) -> None:
        """Get no more jobs. It takes no lock, so the garbage collector can call it."""
        self._closed = True
        self._requests.put(0)

    def close(self, seconds: float) -> None:
        """Stop, and wait so long for a GETJOB that is on its way."""
        self.stop()
        self._thread.join(seconds)

    def _run(self) -> None:
        waits = pauses()
        bind_at = time.monotonic() + _BIND_AGAIN
        count = 0
        while True:
            count = count or self._next_request(_BIND_AGAIN)
            if self._closed:
                return
            error: Exception | None = None
            try:
                if time.monotonic() >= bind_at:
                    self._bind()
                    bind_at = time.monotonic() + _BIND_AGAIN
                if count:
                    self._fetch(count)
                waits = pauses()
            except Exception as e:  # kombu's thread raises it, unless it passes
                if temporary(e):
                    bind_at = 0
                    count = self._next_request(next(waits)) or count
                    continue
                error = e
            if count:
                self._inbox.put(functools.partial(self._done, error))
            count = 0

    def _next_request(self, seconds: float) -> int:
        try:
            return self._requests.get(timeout=seconds)
        except queue.Empty:
            return 0

    def _done(self, error: Exception | None) -> None:
        self.busy = False
        if error and not self._closed:
            raise error


class Subscription:
    """Gets the messages of a Disqo channel, from one node after another.

    After check seconds without a message it sends a PING, so it also leaves a node that is frozen
    or cut off, and a load balancer does not close its connection. For the latter, check is at most
    KEEPALIVE_TIME. 0 turns that off.
    """

    def __init__(self, client: Client, channel: str, deliver: Callable[[bytes], object], check: float) -> None:
        self._client = client
        self._channel = channel
        self._deliver = deliver
        self._check = min(check, KEEPALIVE_TIME - _POLL_TIME)
        self._closed = False
        pubsub = client._subscribe(channel)
        threading.Thread(target=self._run, args=(pubsub,), name="disqo-subscribe", daemon=True).start()

    def close(self) -> None:
        """Get no more messages. The thread ends soon."""
        self._closed = True

    def _run(self, pubsub: Any) -> None:
        waits = pauses()
        while pubsub is not None or not self._closed:
            try:
                if pubsub is None:
                    pubsub = self._client._subscribe(self._channel)
                    waits = pauses()
                self._listen(pubsub)
            except (DisqoError, redis.RedisError, OSError):
                time.sleep(next(waits))
            if pubsub is not None:
                pubsub.close()
                pubsub = None

    def _listen(self, pubsub: Any) -> None:
        heard, pinged = time.monotonic(), False
        while not self._closed:
            message = pubsub.get_message(timeout=_POLL_TIME)
            silent = time.monotonic() - heard
            if message:
                heard, pinged = time.monotonic(), False
                if message["type"] == "message" and not self._closed:
                    self._deliver(message["data"])
            elif pinged and silent > ANSWER_TIME:
                raise redis.TimeoutError("no reply to PING")
            elif not pinged and 0 < self._check < silent:
                pubsub.ping("disqo")
                heard, pinged = time.monotonic(), True
