"""The transport options of kombu: which ones are honoured, and what is said about the others."""

import functools
import logging
from collections.abc import Iterable
from typing import Any

from kombu.utils.imports import symbol_by_name

from ..errors import InvalidValue
from .url import flags_of

log = logging.getLogger("disqo")

_OF_CONNECTIONS = (
    "socket_timeout", "socket_connect_timeout", "socket_keepalive", "socket_keepalive_options", "client_name",
    "discover", "spread")

# kombu reads these itself. The broker always confirms a message.
_OF_KOMBU = (
    "max_retries", "interval_start", "interval_step", "interval_max", "connect_retries_timeout", "errback", "callback",
    "polling_interval", "confirm_publish")

_NO_KEYS = "the broker keeps track of unacknowledged tasks itself"
_WHY_NOT = {
    "ack_emulation": "tasks are always acknowledged",
    "fanout_prefix": "broadcasts never cross databases",
    "max_connections": "a process opens as many connections as it uses at once",
    "reauth_check_interval": "credentials are read when a connection is opened",
    "sep": "a queue holds all priorities under one name",
    "visibility_timeout": "a worker keeps its tasks while it lives, and loses them after `retry` seconds of silence",
    **dict.fromkeys((
        "unacked_key", "unacked_index_key", "unacked_mutex_key", "unacked_mutex_expire", "unacked_restore_limit",
        "unacked_restore_interval", "unacked_restore_throttle"), _NO_KEYS),
}

# Other unknown options only cause a warning, because each version of kombu and Celery has some of its own.
_REMOVED = {
    "count_retries": "a retry after an error always counts for MAXTRIES, so set that above max_retries, or not at all",
    "keep_place": "a retry without an error keeps its place in an ORDERED group only if its task has max_retries",
}


@functools.lru_cache(maxsize=1024)
def warn_once(text: str) -> None:
    """Log a warning, unless this process has done so."""
    log.warning("Disqo: %s", text)


def without_empty(options: dict[str, Any]) -> dict[str, Any]:
    """Return the transport options that are set. None is a value for some, such as max_retries."""
    return {name: value for name, value in options.items() if value != "" and (name, value) != ("retry", None)}


def refuse_removed(options: dict[str, Any]) -> None:
    """Raise InvalidValue for an option that no longer exists."""
    for name, advice in _REMOVED.items():
        if name in options:
            raise InvalidValue(f"remove the transport option {name}: {advice}")


def warn_of_ignored(options: dict[str, Any], of_channel: Iterable[str], retry: int) -> None:
    """Warn of each option that has no effect. retry is the one that tasks get."""
    honoured = {*of_channel, *_OF_CONNECTIONS, *_OF_KOMBU, "global_keyprefix"}
    if options.get("ack_emulation"):
        honoured.add("ack_emulation")
    if not options.get("fanout_prefix"):
        honoured.discard("fanout_prefix")
    if options.get("visibility_timeout") and abs(float(options["visibility_timeout"]) - retry) >= 1:
        honoured.discard("visibility_timeout")
    for name in options:
        if name not in honoured:
            warn_once(f"the transport option {name} has no effect: {_WHY_NOT.get(name, 'it is unknown')}")


def of_client(connection: Any, tls: bool) -> dict[str, Any]:
    """Return the options of Client for a kombu.Connection."""
    given = connection.transport_options
    options: dict[str, Any] = dict(flags_of(connection))
    options.update({name: given[name] for name in _OF_CONNECTIONS if given.get(name) is not None})
    provider = getattr(connection, "credential_provider", None)  # since kombu 5.6
    if provider:
        options["credential_provider"] = _instance(provider) if isinstance(provider, str) else provider
    else:
        options.update(username=connection.userid, password=connection.password)
    if tls or connection.ssl:
        options["ssl"] = True
        options.update(connection.ssl if isinstance(connection.ssl, dict) else {})
    return options


@functools.lru_cache(maxsize=16)
def _instance(name: str) -> Any:
    """Return the one instance of a class in this process, so that connections can share a client."""
    return symbol_by_name(name)()
