"""Teaches kombu the broker's URL. By itself, it reads neither commas between nodes, nor spread and discover."""

import re
from collections.abc import Callable, Sequence
from typing import Any
from urllib.parse import quote, urlencode, urlsplit

import kombu.connection

from .._connections import url as urls
from .._connections.nodes import DEFAULT_PORT

_parse_as_kombu: Callable[[str], dict[str, Any]] = kombu.connection.parse_url


class _Host(str):
    """The host of a kombu.Connection, with the parts of its URL for which kombu has no place. Clones keep it."""

    others: Sequence[str] = ()
    flags: dict[str, bool] = {}


def broker_url(url: str | None = None) -> str:
    """Return Celery's broker_url for the broker's URL. Without one, it reads DISQO_URL.

    The URL may also have a path, which is a prefix for queues, and the ssl_ options of redis-py.
    """
    parts = _parse(re.sub(r";(?=\s*disqos?://)", ",", (url or "").strip() or urls.from_environment()))
    return ";".join(_for_node(parts, address) for address in parts.addresses)


def _parse(text: str) -> urls.URL:
    url = urls.parse(text)
    of_tls = [name for name in url.query if re.fullmatch("ssl_[a-z_]+", name)]
    urls.check_options(url, text, of_tls)
    if of_tls and not url.tls:
        raise urls.bad(f"has {of_tls[0]}, which needs TLS: begin it with disqos://")
    if "@" in url.path:
        raise urls.bad("has an @ in its path: write %2F for a / in the password")
    urls.check_ca_file(url.query.get("ssl_ca_certs"), url.tls)
    return url


def _for_node(url: urls.URL, address: str) -> str:
    login = f"{quote(url.username, safe='')}:{quote(url.password, safe='')}@" if url.username or url.password else ""
    path = f"/{quote(url.path)}" if url.path else ""
    query = f"?{urlencode(url.query, safe='/')}" if url.query else ""
    return f"{'disqos' if url.tls else 'disqo'}://{login}{address}{path}{query}"


def _as_kombu_reads(text: str) -> dict[str, Any] | None:
    """Return kombu's reading of a URL, unless that cannot work. It is more lenient, and applications rely on that."""
    try:
        params = _parse_as_kombu(text)
    except ValueError:
        return None
    has_several_nodes = "," in (params["hostname"] or "") or re.search(r",\s*disqos?://", text)
    return None if has_several_nodes or params.keys() & urls.FLAGS else params


def _parse_url(text: str) -> dict[str, Any]:
    """Return the arguments of kombu.Connection for a URL. Those of other transports are left to kombu."""
    if not re.match("disqos?://", text):
        return _parse_as_kombu(text)
    params = _as_kombu_reads(text)
    if params is None:
        url = _parse(text)
        flags = {name: urls.flag(name, url.query.pop(name)) for name in urls.FLAGS if name in url.query}
        params = _parse_as_kombu(_for_node(url, url.addresses[0]))
        host = params["hostname"] = _Host(params["hostname"])
        host.others = url.addresses[1:]
        host.flags = flags
    return params


def extend_kombu() -> None:
    """Replace kombu's parser. kombu imports a transport before it parses that transport's URL, so this is in time."""
    kombu.connection.parse_url = _parse_url


def flags_of(connection: Any) -> dict[str, bool]:
    """Return what the URL of a kombu.Connection says about spread and discover."""
    return connection.hostname.flags if isinstance(connection.hostname, _Host) else {}


def addresses_of(connection: Any) -> list[str]:
    """Return the nodes in the URL of a kombu.Connection: the current one first."""
    found = [_address(connection.hostname, connection.port)]
    if isinstance(connection.hostname, _Host):
        found += connection.hostname.others
    for url in (url for url in connection.alt if url):
        parts = urlsplit(url if "://" in url else "//" + url)
        found.append(_address(parts.hostname, parts.port))
    return found


def _address(host: str | None, port: int | None) -> str:
    if host and ":" in host and not host.startswith("["):
        host = f"[{host}]"
    return f"{host or '127.0.0.1'}:{port or DEFAULT_PORT}"
