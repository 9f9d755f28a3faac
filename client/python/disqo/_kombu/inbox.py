"""Messages on their way from the threads that fetch them to the thread of kombu."""

import queue
import socket
from collections.abc import Callable

Item = Callable[[], bool | None]  # runs in the thread of kombu, and returns True if a consumer was called


class Inbox:
    """A queue for threads that an event loop can watch, too."""

    def __init__(self) -> None:
        self._items: queue.SimpleQueue[Item] = queue.SimpleQueue()
        self._reader: socket.socket | None = None
        self._writer: socket.socket | None = None

    def put(self, item: Item) -> None:
        """Add an item."""
        self._items.put(item)
        self._ring()

    def wake(self) -> None:
        """End the wait of the thread of kombu, unless it has something to do anyway."""
        if self._items.empty():
            self.put(lambda: None)

    def _ring(self) -> None:
        if self._writer and not self._items.empty():
            try:
                self._writer.send(b"x")
            except OSError:
                pass  # the loop has enough to read already, or is closed

    def get(self, timeout: float | None) -> Item:
        """Wait for an item. The error is queue.Empty after the timeout."""
        return self._items.get(timeout=timeout)

    def fileno(self) -> int:
        """Return a file descriptor that is readable when there are items."""
        if self._reader is None:
            self._reader, writer = socket.socketpair()
            self._reader.setblocking(False)
            writer.setblocking(False)
            self._writer = writer
            self._ring()
        return self._reader.fileno()

    def run_one(self) -> None:
        """Run the next item, if there is one. The event loop acknowledges tasks and sees signals between two."""
        try:
            if self._reader:
                self._reader.recv(4096)
        except BlockingIOError:
            pass  # another call has read it
        try:
            item = self._items.get_nowait()
        except queue.Empty:
            return
        self._ring()
        item()

    def close(self) -> None:
        """Close the file descriptors."""
        for end in self._reader, self._writer:
            if end:
                end.close()
