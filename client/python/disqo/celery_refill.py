"""Lets a worker of Celery send its next fetch with an acknowledgement.

The channel's one fetching thread sends both, so the prefetch limit, the order of the queues and the isolation of
suspects work as with any other fetch. While that thread is at the broker, acknowledgements go alone and at once.
"""

import functools
from typing import Any, Optional

from .acks import Acks, Refill, Success
from .celery_admission import Admission
from .fetching import Fetch


def offer(channel: Any, acks: Acks, success: Success) -> bool:
    """Hand a success to the thread that fetches. Return False if the caller must send it."""
    if channel._fetcher is None or not Admission(channel).may_refill():
        return False
    refill = Refill(lambda _: _plan(channel))
    is_taken: bool = channel._fetcher.offer(functools.partial(acks.send_here, success._replace(refill=refill)))
    if is_taken:
        channel.qos.changed.set()  # the thread may be waiting for a free place in the pool
    return is_taken


def _plan(channel: Any) -> Optional[Fetch]:
    names, count = channel._next_fetch(Admission(channel).room_now())
    if not count:
        return None
    return Fetch(names, count, in_turn=True, held=channel.held,
                 receive=lambda rows: functools.partial(channel._receive, rows, names))
