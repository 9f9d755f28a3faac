"""A load balancer that gives each connection to the next node that accepts it."""

import itertools
import select
import socket
import threading
from contextlib import suppress

from broker import Broker

_POLL_TIME = 0.05


class Balancer:
    """It runs within a with statement."""

    def __init__(self, *nodes: Broker) -> None:
        self._nodes = nodes
        self._turns = itertools.cycle(nodes)
        self._server = socket.create_server(("127.0.0.1", 0))
        self.address = f"127.0.0.1:{self._server.getsockname()[1]}"
        self.sent: list[bytearray] = []  # by the client of each connection
        self._dropped: set[int] = set()
        self._closed = False
        self._threads = [threading.Thread(target=self._accept)]

    def __enter__(self) -> "Balancer":
        self._threads[0].start()
        return self

    def __exit__(self, *_: object) -> None:
        self._closed = True
        for thread in self._threads:
            thread.join()
        self._server.close()

    def drop_silently(self) -> None:
        """Forward nothing more on the connections that exist now."""
        self._dropped.update(range(len(self.sent)))

    def _accept(self) -> None:
        while not self._closed:
            if select.select([self._server], [], [], _POLL_TIME)[0]:
                self.sent.append(bytearray())
                thread = threading.Thread(target=self._forward, args=(self._server.accept()[0], len(self.sent) - 1))
                self._threads.append(thread)
                thread.start()

    def _connect(self) -> socket.socket:
        for _ in self._nodes:
            with suppress(ConnectionError):
                return socket.create_connection(("127.0.0.1", next(self._turns).port))
        raise ConnectionRefusedError

    def _forward(self, client: socket.socket, number: int) -> None:
        with client, suppress(OSError), self._connect() as node:
            while not self._closed:
                for source in select.select([client, node], [], [], _POLL_TIME)[0]:
                    data = source.recv(65536)
                    if not data:
                        return
                    if source is client:
                        self.sent[number] += data
                    if number not in self._dropped:
                        (node if source is client else client).sendall(data)
