"""A step that runs a function."""

import asyncio
import inspect
from collections.abc import Callable
from typing import Any

from .._tasks.offload import in_thread
from .._worker.handlers import is_unfinished
from ..verdicts import StepError
from .journal import CANCELLED, Change, Journal
from .values import Values, of_step


def running_loop() -> asyncio.AbstractEventLoop | None:
    """Return the event loop that runs in this thread."""
    try:
        return asyncio.get_running_loop()
    except RuntimeError:
        return None


def refuse_event_loop(journal: Journal, method: str) -> None:
    """Refuse a blocking call in a coroutine. With await before it, a sleep would fail only when it is over."""
    journal.raise_if_ended()
    if running_loop() not in (None, journal.link.tolerated_loop):
        raise StepError(f"{method}() would block the event loop: await {method}_async() instead")


def refuse_awaitable(value: object, name: str, method: str) -> None:
    """Refuse work that a blocking call would never await."""
    if not is_unfinished(value):
        return
    if inspect.iscoroutine(value):
        value.close()
    raise StepError(f"the function of step {name!r} has returned an awaitable: in an async def, "
                    f"await {method}_async() instead")


def run_step(journal: Journal, name: str, function: Callable[[], Any], returns: object) -> Any:
    """Return the saved result of a step, or run it and save that."""
    refuse_event_loop(journal, "step")
    with journal.running(name, "value") as entry:
        values = of_step(name, function, returns)
        if entry:
            return values.decode(entry["value"])
        _prepare(journal, values)
        value = function()
        refuse_awaitable(value, name, "step")
        change, result = _record(journal, values, value, awaited=False)
        journal.save(change)
        return result


async def run_step_async(journal: Journal, name: str, function: Callable[[], Any], returns: object) -> Any:
    """Run a step as run_step does, and await what its function returns if that is possible."""
    with journal.running(name, "value") as entry:
        values = of_step(name, function, returns)
        if entry:
            return values.decode(entry["value"])
        _prepare(journal, values)
        value = function()
        awaited = is_unfinished(value)
        change, result = _record(journal, values, await value if awaited else value, awaited)
        await in_thread(lambda: journal.save(change))
        return result


def _prepare(journal: Journal, values: Values) -> None:
    journal.end_if_unwanted()
    values.check_type()


def _record(journal: Journal, values: Values, value: object, awaited: bool) -> tuple[Change, Any]:
    """Record a result, and return it as a later delivery gets it."""
    journal.raise_if_ended()
    if journal.link.is_interrupted(awaited):  # the function may have left its work unfinished
        journal.end(CANCELLED)
    encoded, result = values.convert(value)
    return journal.record(values.name, {"value": encoded}), result
