"""What a handler says about how far it is. The text travels with the renewals of its lease."""

import math

from .._connections.node import Command
from ..errors import InvalidType

_BYTES_MAX = 512
_CHANGE_PAUSE = 1.0  # seconds between two texts


def encode(text: str | bytes) -> bytes:
    """Return as much of a text as the broker takes, without splitting a character."""
    if isinstance(text, bytes):
        text = text.decode(errors="replace")
    if not isinstance(text, str):
        raise InvalidType(f"progress is a text such as '42%', not {type(text).__name__}")
    return text[:_BYTES_MAX].encode(errors="replace")[:_BYTES_MAX].decode(errors="ignore").encode()


class Progress:
    """The text of one delivery. The lock of its Leases guards it."""

    def __init__(self) -> None:
        self.latest: bytes | None = None
        self._sent: bytes | None = None
        self._change_at = 0.0  # time.monotonic() from which another text may be sent

    def due(self) -> float:
        """Return the time.monotonic() at which a new text needs a renewal."""
        return math.inf if self.latest == self._sent else self._change_at

    def option(self, now: float) -> Command:
        """Return the option for a WORKING that is sent now."""
        if self.due() <= now:
            self._sent = self.latest
            self._change_at = now + _CHANGE_PAUSE
        return [] if self._sent is None else ["PROGRESS", self._sent]
