"""The nodes of a cluster, in the order in which they are tried."""

import os
import random
import threading
import time
import weakref
from typing import Any, Dict, Iterable, List, Tuple
from urllib.parse import urlsplit

import redis

from .errors import DisqoError
from .node import Node

DEFAULT_PORT = 7711

_FIRST_PAUSE = 0.1  # seconds until a node is used again after its first failure
_LONGEST_PAUSE = 10.0  # the same after many
_NEWS_AGAIN = 8  # after so many failures in a row, there is another line in the log
_LIST_TIME = 1.0
_LIST_AGAIN = 10.0  # nodes are added and replaced while a client runs

_all: "weakref.WeakSet[Nodes]" = weakref.WeakSet()


class Nodes:
    """Knows the nodes that the user named, and those that HELLO named."""

    def __init__(self, addresses: Iterable[str], options: Dict[str, Any]) -> None:
        self._options = options
        self._lock = threading.Lock()
        self._list: List[Node] = []
        for address in addresses:
            if not isinstance(address, str) or "/" in address or "@" in address:
                raise ValueError(
                    f"an address is host:port, not {address!r}; password and ssl are options")
            parts = urlsplit("//" + address)
            self._add(parts.hostname or "127.0.0.1", parts.port or DEFAULT_PORT)
        self._given = {n.address for n in self._list}
        _all.add(self)

    def _add(self, host: str, port: int) -> None:
        if all(n.address != f"{host}:{port}" for n in self._list):
            self._list.append(Node(host, port, self._options))

    def in_order(self) -> List[Node]:
        """Return the nodes that may be used now, or else the one whose turn is next."""
        now = time.monotonic()
        with self._lock:
            usable = [n for n in self._list if n.not_until <= now]
            return usable or [min(self._list, key=lambda n: n.not_until)]

    def count(self) -> int:
        """Return how many nodes are known."""
        with self._lock:
            return len(self._list)

    def lost(self, node: Node) -> Tuple[float, bool]:
        """Note that a node did not answer, and move it to the end of the list.

        Return for how many seconds it is not used, and whether its failure is news.
        """
        with self._lock:
            if node.not_until > time.monotonic():
                return 0.0, False  # another thread has noted it
            news = node.failures % _NEWS_AGAIN == 0
            wait = min(_FIRST_PAUSE * 2 ** min(node.failures, 10), _LONGEST_PAUSE)
            wait *= random.uniform(0.5, 1.5)
            node.failures += 1
            node.not_until = time.monotonic() + wait
            node.list_at = 0.0
            self._list.sort(key=lambda n: n is node)
            return wait, news

    def answered(self, node: Node) -> None:
        """Note that a node works. From time to time, ask it for the others."""
        now = time.monotonic()
        with self._lock:
            node.failures, node.not_until = 0, 0.0
            if node.list_at > now:
                return
            node.list_at = now + _LIST_AGAIN
        try:
            reply = node.run([("HELLO",)], _LIST_TIME)[0]
        except (DisqoError, redis.RedisError):
            return  # it is asked again later
        if isinstance(reply, list):
            # 1, the own id, then id, host, port and priority of each node
            self._update([(host.decode(), int(port)) for _, host, port, *_ in reply[2:] if host])

    def _update(self, named: List[Tuple[str, int]]) -> None:
        """Add the nodes that HELLO named. Remove others, unless they work or the user gave them."""
        stay = self._given | {f"{host}:{port}" for host, port in named}
        with self._lock:
            for host, port in named:
                self._add(host, port)
            for node in [n for n in self._list if not n.list_at and n.address not in stay]:
                self._list.remove(node)
                node.close()

    def close(self) -> None:
        """End all connections."""
        with self._lock:
            for node in self._list:
                node.close()

    def after_fork(self) -> None:
        """Make the nodes usable in a child process, which must not share connections."""
        self._lock = threading.Lock()
        for node in self._list:
            node.forget_connections()


def _after_fork() -> None:
    for nodes in list(_all):
        nodes.after_fork()


os.register_at_fork(after_in_child=_after_fork)
