"""Reads the setting DISQO, and the OPTIONS of a backend in TASKS. A wrong one raises ImproperlyConfigured."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from typing import Any, NamedTuple

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured

from .._tasks.options import changed, check_name
from .._tasks.outbox import USUAL_TABLE, check_table
from ..client import Client
from ..errors import DisqoError, InvalidType, InvalidValue

_RESULT_TIME = 86400  # seconds for which a result is kept by default
_TRIES_MAX = 100  # the job's body carries the traceback of each


class Project(NamedTuple):
    """What DISQO says."""

    client: Client
    name: str | None
    outbox: str


class Policy(NamedTuple):
    """What a backend's OPTIONS say."""

    maxtries: int
    keep: int | None

    def keep_in(self, queue_keep: int) -> int:
        """Return the KEEP of a job. The default never shortens that of its queue."""
        return max(_RESULT_TIME, queue_keep) if self.keep is None else self.keep


def read_project() -> Project:
    """Return the project's settings, with a client that has not connected yet."""
    given = _with_keys("DISQO", getattr(settings, "DISQO", {}), ("URL", "OPTIONS", "NAME", "OUTBOX"))
    with _blaming('DISQO["NAME"]'):
        name = None if given.get("NAME") is None else check_name("the name", given["NAME"])
    with _blaming('DISQO["OUTBOX"]'):
        outbox = check_table(check_name("the table", given.get("OUTBOX", USUAL_TABLE)))
    url = given.get("URL")
    options = given.get("OPTIONS", {})
    if url is not None and not isinstance(url, str):
        raise ImproperlyConfigured(f'DISQO["URL"] is a str, not {type(url).__name__}: separate the nodes with commas')
    with _blaming(('DISQO["URL"]' if url else "DISQO_URL") + (' or DISQO["OPTIONS"]' if options != {} else "")):
        if not isinstance(options, Mapping) or not all(isinstance(key, str) for key in options):
            raise InvalidType("OPTIONS is a dict of the keyword arguments of disqo.Client")
        client = Client(url, **options) if url else Client.from_env(**options)
    return Project(client, name, outbox)


def read_policy(alias: str, options: object) -> Policy:
    """Return the options of the backend with this alias."""
    place = f'TASKS["{alias}"]["OPTIONS"]'
    given = _with_keys(place, options, ("MAXTRIES", "KEEP"))
    with _blaming(place):
        checked = changed({"maxtries": 1}, maxtries=given.get("MAXTRIES"), keep=given.get("KEEP"))
        if checked["maxtries"] > _TRIES_MAX:
            raise InvalidValue(f"MAXTRIES is at most {_TRIES_MAX}")
    return Policy(checked["maxtries"], checked.get("keep"))


def _with_keys(place: str, value: object, keys: Sequence[str]) -> Mapping[str, Any]:
    if not isinstance(value, Mapping):
        raise ImproperlyConfigured(f"{place} is a dict with the keys {', '.join(keys)}, not {type(value).__name__}")
    for key in value:
        if key not in keys:
            raise ImproperlyConfigured(f"{place} has the unknown key {key!r}: use {', '.join(keys)}")
    return value


@contextmanager
def _blaming(place: str) -> Iterator[None]:
    try:
        yield
    except DisqoError as e:
        raise ImproperlyConfigured(f"{place} is wrong: {e}") from None
