"""Pauses between attempts."""

import random
from collections.abc import Iterator

_random = random.SystemRandom()  # processes may share the seed of the module random

_FIRST_PAUSE = 0.1  # seconds
_LONGEST_PAUSE = 2.0  # it adds to the time that a cluster needs to recover from a fault


def jitter(seconds: float) -> float:
    """Return between half of a time and all of it, so that clients do not act in step."""
    return seconds * _random.uniform(0.5, 1)


def pauses(longest: float = _LONGEST_PAUSE) -> Iterator[float]:
    """Yield growing, random pauses in seconds."""
    wait = _FIRST_PAUSE
    while True:
        yield jitter(wait)
        wait = min(2 * wait, longest)
