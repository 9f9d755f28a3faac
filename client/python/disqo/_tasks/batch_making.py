"""Adds the job of a batch, for App.batch and for a step."""

from collections.abc import Sequence
from typing import Any

from ..client import SECONDS_MAX
from ..errors import AddError, DisqoError
from .batch_state import KEEP_TIME, State, parts_of, write_state
from .calls import Call
from .options import Options, changed, check_flag, check_name, for_now
from .registry import Registry

_OPTIONS = {"retry": 30, "maxtries": 25}
_TTL = 7 * 86400  # seconds after its delay


def batch_options(**given: Any) -> Options:
    """Return the options of a batch's job."""
    options = for_now(changed(_OPTIONS, **given))
    return {**options, "ttl": min(options.get("delay", 0) + _TTL, SECONDS_MAX)}


def add_batch(registry: Registry, tasks: Sequence[Call], then: Call | None, queue: str, options: Options,
              priority: int | None, clean_up: bool) -> str:
    """Pass checked tasks through the middleware, add their batch, and return its id."""
    urgency = changed({}, priority=priority)
    keep = max(KEEP_TIME, registry.store.keep_of(check_name("queue", queue), "add"))

    def encode(call: Call) -> tuple[str, Options, bytes]:
        return call._queue, {**urgency, **call._options}, registry.send(call._name, call._values, call._args, bytes)

    state = State(len(tasks), parts=parts_of(map(encode, tasks)), then=parts_of([encode(then)])[0] if then else None,
                  clean_up=check_flag("clean_up", clean_up))
    body = write_state(state, {})
    try:
        return registry.store.add(queue, body, changed(options, keep=keep, priority=state.priority_in(queue, priority)))
    except DisqoError as e:
        if "max-job-size" not in str(e):
            raise
        raise AddError(f"the batch has {len(body):,} bytes, which is too much for one job: pass ids instead of "
                       f"data, split the batch, or raise the broker's max-job-size ({e})") from e
