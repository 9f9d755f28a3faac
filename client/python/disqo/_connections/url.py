"""Reads the broker's URL, as docs/reference/url.md defines it.

No error quotes the URL: if a password is not percent-encoded, it can end up in any of its parts.
"""

import functools
import ipaddress
import os
import re
import ssl
from collections.abc import Callable, Collection
from typing import Any, NamedTuple, TypeVar, cast
from urllib.parse import unquote

from ..errors import InvalidValue
from .nodes import DEFAULT_PORT

F = TypeVar("F", bound=Callable[..., None])

FLAGS = ("discover", "spread")

_DEFAULT = f"disqo://127.0.0.1:{DEFAULT_PORT}"
_ENCODE = "percent-encode special characters in the login, such as @ , / ? # and %"
_NODE = re.compile(
    r"(?:(?P<scheme>[^:/?@]*)://)?(?:(?P<login>[^/?]*)@)?(?P<place>[^/?]*)(?P<path>[^?]*)\??(?P<query>.*)")
_BEYOND_ADDRESS = re.compile("[/@,?]")  # no host:port has these
_PLACE = re.compile(r"(?P<host>[\w.-]+|\[[^\]]+\])(?::(?P<port>[0-9]{0,5}))?")


class URL(NamedTuple):
    """The decoded parts of a URL. A text that is not set is empty."""

    addresses: list[str]
    tls: bool
    username: str
    password: str
    path: str
    query: dict[str, str]


def from_environment() -> str:
    """Return the URL in DISQO_URL, or the default."""
    return os.environ.get("DISQO_URL", "").strip() or _DEFAULT


def parse(text: str) -> URL:
    """Return the parts of a URL. The caller decides which path and which options are allowed."""
    if re.search(r";\s*disqos?://", text):
        raise bad("separates its nodes with a semicolon: use a comma")
    nodes = [node.strip() for node in text.split(",") if node.strip()]
    if not nodes:
        raise bad("names no node: write disqo://host:port")
    url = _parse_node(nodes[0], False)
    for node in nodes[1:]:
        url = _joined(url, _parse_node(node, url.tls))
    for name in FLAGS:
        flag(name, url.query.get(name, "true"))
    return url


def flag(name: str, value: str) -> bool:
    """Return the meaning of one of FLAGS."""
    if value not in ("true", "false"):
        raise bad(f"has a wrong value for {name}: write {name}=true or {name}=false")
    return value == "true"


def bad(problem: str) -> InvalidValue:
    """Return the error for a URL."""
    return InvalidValue(f"the broker's URL {problem}")


def _parse_node(text: str, tls: bool) -> URL:
    """Read what is between two commas. tls applies if it has no scheme."""
    parts = _NODE.fullmatch(text)
    if not parts or "#" in text:
        raise bad(f"has a # or a line break: {_ENCODE}")
    if parts["scheme"] is not None:
        if parts["scheme"].lower() not in ("disqo", "disqos"):
            raise bad("must begin with disqo:// or, for TLS, disqos://")
        tls = parts["scheme"].lower() == "disqos"
    username, _, password = (parts["login"] or "").partition(":")
    query: dict[str, str] = {}
    for pair in filter(None, parts["query"].replace("+", " ").split("&")):
        name, equals, value = pair.partition("=")
        if not equals:
            raise bad(f"has an option without a value: write name=value, and {_ENCODE}")
        _set_option(query, _decoded(name), _decoded(value))
    path = _decoded(parts["path"]).strip("/")
    return URL([_address(parts["place"])], tls, _decoded(username), _decoded(password), path, query)


def _address(text: str) -> str:
    place = _PLACE.fullmatch(text)
    port = int(place["port"] or DEFAULT_PORT) if place else 0
    if not place or not 0 < port < 65536 or not _is_host(place["host"]):
        raise bad(f"has a node that is not host:port: put an IPv6 address in brackets, and {_ENCODE}")
    return f"{place['host']}:{port}"


def _is_host(host: str) -> bool:
    """Whether what is in brackets, if anything, is an IPv6 address."""
    try:
        return not host.startswith("[") or bool(ipaddress.IPv6Address(host[1:-1].partition("%")[0]))
    except ValueError:
        return False


def _decoded(text: str) -> str:
    if re.search("%(?![0-9A-Fa-f]{2})", text):
        raise bad("has a % without two hexadecimal digits: write %25 for a percent sign")
    try:
        return unquote(text, errors="strict")
    except UnicodeDecodeError:
        raise bad("has percent-encoded bytes that are not UTF-8: write %25 for a percent sign") from None


def _set_option(query: dict[str, str], name: str, value: str) -> None:
    if value and query.setdefault(name, value) != value:
        raise bad("gives an option two different values: remove one")


def _joined(first: URL, other: URL) -> URL:
    """Add a further node, which may repeat what the first one says."""
    if other.tls != first.tls:
        raise bad("mixes disqo:// and disqos://: give the scheme once, before the first node")
    if other.username not in ("", first.username) or other.password not in ("", first.password):
        raise bad(f"has different logins: give the login once, before the first node, and {_ENCODE}")
    if first.path and other.path not in ("", first.path):
        raise bad("has different paths: give the path once, after the last node")
    query = dict(first.query)
    for name, value in other.query.items():
        _set_option(query, name, value)
    return first._replace(addresses=first.addresses + other.addresses, path=first.path or other.path, query=query)


def check_options(url: URL, text: str, of_tls: Collection[str]) -> None:
    """Refuse a URL with other options than FLAGS and these. text is the URL as it was given."""
    for name in url.query:
        if name not in FLAGS and name not in of_tls:
            may_be_password = "@" in text.partition("?")[2]
            shown = "" if may_be_password else f" {name!r}"
            raise bad(f"has an unknown option{shown}: it takes spread, discover and ssl_ca_certs")


def check_ca_file(file: str | None, tls: bool) -> None:
    """Refuse an ssl_ca_certs that cannot work. Otherwise it would be ignored, or look like a node that is down."""
    if not file:
        return
    if not tls:
        raise bad("has ssl_ca_certs, which needs TLS: begin it with disqos://")
    try:
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).load_verify_locations(file)
    except OSError as e:
        raise bad(f"has an ssl_ca_certs that is not a readable PEM file: {file}: {e.strerror}") from None


def _client_arguments(text: str, given: dict[str, Any]) -> tuple[list[str], dict[str, Any]]:
    """Return the addresses and options of Client for a URL, and the options that were given beside it."""
    url = parse(text)
    if url.path:
        raise bad(f"has a path: remove it, and {_ENCODE}")
    check_options(url, text, ["ssl_ca_certs"])
    own: dict[str, Any] = {name: flag(name, value) if name in FLAGS else value for name, value in url.query.items()}
    if url.tls:
        own["ssl"] = True
    if not given.get("credential_provider"):
        own.update(username=url.username, password=url.password)
    used = {name: value for name, value in own.items() if given.get(name) in (None, "")}
    options = {**given, **used}
    is_tls_switched_off = url.tls and not options["ssl"]
    if not is_tls_switched_off:
        check_ca_file(options.get("ssl_ca_certs"), bool(options.get("ssl")))
    return url.addresses, options


def takes_url(init: F) -> F:
    """Let the constructor of Client take a URL. Inside it, an option's default would look like an override."""
    @functools.wraps(init)
    def with_url(self: object, *addresses: str, **options: Any) -> None:
        for address in addresses:
            if not isinstance(address, str):
                raise InvalidValue(f"an address is a str with host:port or a URL, not {type(address).__name__}")
        if _BEYOND_ADDRESS.search("".join(addresses)):
            nodes, options = _client_arguments(",".join(addresses), options)
            addresses = tuple(nodes)
        init(self, *addresses, **options)

    return cast(F, with_url)
