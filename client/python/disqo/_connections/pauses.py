"""Pauses between attempts."""

import random
from collections.abc import Iterator

_FIRST_PAUSE = 0.1  # seconds
_LONGEST_PAUSE = 5.0


def pauses(longest: float = _LONGEST_PAUSE) -> Iterator[float]:
    """Yield growing, random pauses in seconds."""
    wait = _FIRST_PAUSE
    while True:
        yield min(wait * random.uniform(0.5, 1.5), longest)
        wait = min(2 * wait, longest)
