"""The random order in which a client with the option spread prefers the nodes."""

import functools
import hashlib
import os

from .connection import Members
from .node import Node

_SEED_BYTES = 16
_CACHED_MAX = 1024

_LISTED, _CONFIGURED, _UNHEALTHY = range(3)


class Ranks:
    """A rank is a hash of a seed and the node's ID. So it outlasts a restart of the node, and takes no state."""

    def __init__(self) -> None:
        self.healthy: Members = {}
        """The nodes that the latest reply to HELLO calls neither failed nor leaving."""
        self.draw()

    def draw(self) -> None:
        """Choose another order. It does not depend on the seed of the module random."""
        self._seed = os.urandom(_SEED_BYTES)

    def of(self, node: Node) -> tuple[int, bytes]:
        """Return a key for sorting: the healthy nodes by their IDs, then the other configured addresses, then the rest.

        So a load balancer, or a second address of a node, is only a fallback, and no node counts twice.
        """
        at = node.endpoint
        id = self.healthy.get((at.host, at.port))
        if id:
            return _LISTED, _rank(self._seed, id)
        return _UNHEALTHY if at.discovered else _CONFIGURED, _rank(self._seed, node.address)


@functools.lru_cache(maxsize=_CACHED_MAX)
def _rank(seed: bytes, name: str) -> bytes:
    return hashlib.sha256(seed + name.encode()).digest()
