"""What QSET has set for queues, as far as a client must know it."""

import functools
import threading
import time
from collections.abc import Callable, Iterable
from typing import Any

from ..errors import DisqoError, temporary
from .node import Aside
from .replies import fields

_FRESH_TIME = 5.0  # seconds for which a reply is used
_REFUSAL_TIME = 60.0  # seconds for which QGET is not repeated after a refusal
_GRACE_TIME = 55.0  # seconds after those, in which an add uses the old reply and asks for a new one in the same write
_QUEUES_MAX = 1000
_PATIENCE = 0.25  # seconds for which a caller who does not need the broker waits for it

Queue = str | bytes


class Settings:
    """Caches the replies to QGET. Threads can share it: at worst, two of them ask at once."""

    def __init__(self, ask: Callable[[Queue], Any]) -> None:
        self._ask = ask
        self._known: dict[Queue, tuple[float, dict[str, Any]]] = {}  # with the time.monotonic() when they are old
        self._ask_again_at: dict[Queue, float] = {}  # see without_broker

    def of(self, queue: Queue) -> dict[str, Any]:
        """Return the settings of a queue.

        If QGET fails, they are the last known ones, or none: a job must not be refused because its
        user may not run QGET.
        """
        until, settings = self._known.get(queue, (0.0, {}))
        if time.monotonic() < until:
            return settings
        try:
            reply = self._ask(queue)
        except DisqoError as e:
            reply = e
        return self._note(queue, reply)

    def for_add(self, queue: Queue) -> dict[str, Any]:
        """Return settings that may be a minute old. The add must take refresh() along."""
        until, settings = self._known.get(queue, (0.0, {}))
        return settings if until and time.monotonic() < until + _GRACE_TIME else self.of(queue)

    def without_broker(self, queue: Queue) -> dict[str, Any]:
        """Return the last known settings to a caller that must work while the cluster is down.

        Once a minute, a thread asks for new ones. The caller waits for it only a moment.
        """
        now = time.monotonic()
        if self._ask_again_at.get(queue, 0.0) <= now:
            if len(self._ask_again_at) >= _QUEUES_MAX:
                self._ask_again_at = {}
            asker = threading.Thread(target=self.of, args=[queue], name="disqo-settings", daemon=True)
            asker.start()
            asker.join(_PATIENCE)
            self._ask_again_at[queue] = now + _REFUSAL_TIME
        return self._known.get(queue, (0.0, {}))[1]

    def knows(self, queue: Queue) -> bool:
        """Return whether a node has answered for a queue, so that its settings are no guess."""
        return queue in self._known

    def forget(self) -> None:
        """Ask again at the next use, because the settings have changed."""
        self._known = {}
        self._ask_again_at = {}

    def refresh(self, queues: Iterable[Any]) -> list[Aside]:
        """Return a QGET for each of these queues whose settings are known but old."""
        known = self._known
        now = time.monotonic()
        old = [queue for queue in queues if queue in known and known[queue][0] <= now]
        return [Aside(("QGET", queue), functools.partial(self._note, queue)) for queue in old]

    def _note(self, queue: Queue, reply: Any) -> dict[str, Any]:
        """Note a reply to QGET, and return the settings."""
        until, settings = self._known.get(queue, (0.0, {}))
        seconds = _FRESH_TIME
        if not isinstance(reply, Exception):
            settings = fields(reply or [])
        elif not temporary(reply):
            seconds = _REFUSAL_TIME
        elif not until:
            return settings  # a guess must not outlast the outage
        if len(self._known) >= _QUEUES_MAX:
            self._known = {}
        self._known[queue] = (time.monotonic() + seconds, settings)
        return settings
