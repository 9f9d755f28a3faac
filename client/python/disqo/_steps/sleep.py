"""A step that waits until a time. It sends nothing itself: the NACK that ends the delivery saves it."""

import math
from collections.abc import Callable
from datetime import datetime

from .._connections.durations import Duration, seconds_of
from ..verdicts import StepError
from .journal import Ending, Journal
from .state import is_number

_TIME_MAX = 1e12  # seconds. Up to here, a float has three exact decimals.


def in_milliseconds(time: float) -> float:
    """Return a Unix time with up to three decimals. It rounds down, so that a sleep of 0 is over at once."""
    return math.floor(min(max(time, 0), _TIME_MAX) * 1000) / 1000


def sleep_for(journal: Journal, name: str, duration: Duration) -> None:
    """Sleep for a length of time."""
    seconds = seconds_of(duration)
    if not is_number(seconds):
        raise StepError(f"sleep {name!r} takes a finite number of seconds or a timedelta, not {duration!r}")
    _sleep(journal, name, lambda now: now + seconds)


def sleep_until(journal: Journal, name: str, time: datetime) -> None:
    """Sleep until a time."""
    if not isinstance(time, datetime) or time.utcoffset() is None:
        raise StepError(f"sleep {name!r} takes a datetime with a time zone, as from datetime.now(timezone.utc), "
                        f"not {time!r}")
    _sleep(journal, name, lambda _: time.timestamp())


def _sleep(journal: Journal, name: str, end_after: Callable[[float], float]) -> None:
    with journal.running(name, "until") as entry:
        now = journal.link.now()
        if entry is None:
            journal.end_if_cancelled()
            entry = {"until": in_milliseconds(end_after(now))}
            journal.record(name, entry)
        seconds = math.ceil(round(entry["until"] - now, 3))
        if seconds > 0 and journal.link.can_sleep:
            journal.end(Ending(f"the task sleeps at {name!r} for {seconds} s", seconds))
