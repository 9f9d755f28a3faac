"""How long the job of a message of kombu lives."""

from typing import Any, NamedTuple

from ..client import SECONDS_MAX

SPREAD_TTL = 3153600000  # 100 years. A TTL near SECONDS_MAX would give the queue to the leader.


class Lifetime(NamedTuple):
    """Both fields are seconds."""

    when_due: int = SECONDS_MAX
    """The time that a job has after its delay."""
    most: int = SECONDS_MAX
    """The highest TTL, which includes the delay."""

    def ttl(self, delay: int) -> int:
        """Return the TTL of a job with a delay."""
        return min(delay + self.when_due, self.most)

    def delay(self, seconds: int) -> int:
        """Return a delay that ends before the TTL does."""
        return min(seconds, self.most - 1)


def lifetime_of(settings: dict[str, Any], spread: bool) -> Lifetime:
    """Return the lifetime in a queue with these settings. With spread, only QSET can give the queue to the leader."""
    most = SPREAD_TTL if spread and settings.get("ttl", 0) <= SPREAD_TTL else SECONDS_MAX
    return Lifetime(settings.get("ttl", most), most)
