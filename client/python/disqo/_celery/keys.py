"""The key that an application gives to a task. kombu can be used without Celery, so nothing here imports it."""

from typing import Any, NamedTuple

from .._connections.keys import key_options
from .._kombu.options import warn_once
from ..errors import InvalidType, InvalidValue
from . import calls, tasks

_UNIQUE = "disqo_unique"
_REPLACE = "disqo_replace"
_MAX_DELAY = "disqo_max_delay"
_KEYING = "disqo_keying"  # the property of a message with its Keying


class Keying(NamedTuple):
    """What has become of the key of a message."""

    origin: str | None = None  # the key of this task, or of the one that it continues
    keeps_job: bool = False  # so that its retries keep the key, and end if the job is replaced or cancelled
    replaces: bool = False
    words: list[str | bytes | int] | None = None  # the options of ADDJOB


def keying(properties: dict[str, Any]) -> Keying:
    """Return what settle has noted in a message."""
    noted = properties.get(_KEYING)
    if not isinstance(noted, dict):
        return Keying()
    return Keying(*(noted.get(name) for name in Keying._fields))  # type: ignore[arg-type]


def settle(message: dict[str, Any]) -> None:
    """Decide which key the job of a message gets, and note that in the message.

    A router or an attribute gives its key to retries and to the steps of a chain too. These must neither be dropped as
    duplicates of the job that they continue, nor replace a newer job.
    """
    properties, request = message["properties"], tasks.running()
    running = keying(request.properties) if request else Keying()
    new = _wanted(message)
    if (new.origin or running.origin) and calls.continues_work():
        if calls.sends_retry():
            new = Keying(running.origin, running.keeps_job)
        elif new.origin in (None, running.origin):
            new = Keying(running.origin)
        elif new.replaces:
            warn_once(f"a step of a chain gets no key with {_REPLACE}, because it could replace a newer task. "
                      "Send it with apply_async from the task before it")
            new = Keying(running.origin)
    if new.origin:
        properties[_KEYING] = new._asdict()


def _wanted(message: dict[str, Any]) -> Keying:
    """Return what the options of apply_async or of a route ask for, or else the attributes of the task."""
    properties = message["properties"]
    key = _option(message, _UNIQUE)
    if key in (None, "", b""):
        if key is None and (properties.get(_REPLACE) or properties.get(_MAX_DELAY) is not None):
            raise InvalidValue(f"{_REPLACE} and {_MAX_DELAY} need a key: {_UNIQUE}")
        return Keying()
    replace = _option(message, _REPLACE)
    if not isinstance(replace, (bool, type(None))):
        raise InvalidType(f"{_REPLACE} is True or False, not {replace!r}: give the key as {_UNIQUE}")
    if not replace and properties.get(_MAX_DELAY) is not None:
        raise InvalidValue(f"{_MAX_DELAY} limits how long a task can be postponed: add {_REPLACE}=True")
    key = key.decode() if isinstance(key, bytes) else str(key)
    if _UNIQUE in properties:
        properties[_UNIQUE] = key  # the message must be JSON
    words = key_options(key, None, bool(replace), _option(message, _MAX_DELAY) if replace else None)
    return Keying(key, keeps_job=True, replaces=bool(replace), words=words)


def _option(message: dict[str, Any], name: str) -> Any:
    given = message["properties"].get(name)
    if given is None and tasks.is_task(message):
        return tasks.declared(message["headers"]["task"], name)
    return given
