"""Lengths of time, which a caller may give as seconds or as timedelta."""

from datetime import timedelta
from typing import overload

Duration = float | timedelta


@overload
def seconds_of(duration: Duration) -> float:
    ...


@overload
def seconds_of(duration: None) -> None:
    ...


def seconds_of(duration: Duration | None) -> float | None:
    """Return a timedelta in seconds, and any other value as it is."""
    return duration.total_seconds() if isinstance(duration, timedelta) else duration
