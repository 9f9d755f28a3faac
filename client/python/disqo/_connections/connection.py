"""Extends the connections of redis-py with a greeting, and with the checks for a discovered address."""

import copy
import functools
import ssl
import sys
import time
from dataclasses import dataclass, field
from typing import Any

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from ..errors import code, temporary

Members = dict[tuple[str, int], str]  # the IDs of nodes, by host and port

LOST = (redis.ConnectionError, redis.TimeoutError, redis.InvalidResponse, OSError)
"""The errors after which a connection cannot be used."""

_HELLO = b"*1\r\n$5\r\nHELLO\r\n"
_CAPA = b"*3\r\n$6\r\nCLIENT\r\n$4\r\nCAPA\r\n$7\r\nleaving\r\n"
_HEALTHY = "1"  # the priority in HELLO of a node that is neither silent nor leaving
_OFF = ("false", "no", "off", "0")  # as a URL says it


@dataclass
class Endpoint:
    """An address, and what is known about the node behind it."""

    host: str
    port: int
    discovered: bool = False
    id: str = ""
    """The node that must answer at a discovered address, or that answered last at a configured one."""
    names: list[str] = field(default_factory=list)
    """The host names for which the certificate at a discovered address may be valid."""
    members: Members | None = None
    """The nodes in the latest reply to HELLO, until Nodes has taken them."""
    healthy: Members = field(default_factory=dict)
    """Those of them that have the best priority."""

    def note_hello(self, reply: Any) -> bool:
        """Note a reply to HELLO, and return whether the node may be used."""
        try:
            _, own, *rows = reply
            members = {(_text(host), int(port)): _text(id) for id, host, port, *_ in rows if host}
            good = {_text(row[0]) for row in rows if list(map(_text, row[3:4])) == [_HEALTHY]}
        except (TypeError, ValueError):
            return not self.discovered  # HELLO may be disabled
        if self.discovered and _text(own) != self.id:
            return False
        self.healthy = {place: id for place, id in members.items() if id in good}
        self.id, self.members = _text(own), members
        return True


def _text(value: Any) -> str:
    return value.decode() if isinstance(value, bytes) else str(value)


@functools.cache
def _keeping_connection(parser: Any) -> type:
    """Return a parser for which LOADING is a reply like any other. redis-py would end the connection."""
    classes = {code: error for code, error in parser.EXCEPTION_CLASSES.items() if code != "LOADING"}
    return type(parser.__name__, (parser,), {"EXCEPTION_CLASSES": classes})


class _Greeting:
    """Sends HELLO after the login. A frozen node accepts connections too, so only a reply shows that it works.

    CLIENT CAPA asks the node to say LEAVING before it closes the connection. An ADDJOB that crosses the close is then
    known not to have run.
    """

    disqo_used = 0.0
    """The time.monotonic() of the last reply."""
    _used_at = 0.0  # the same as time.time()
    _has_connected = False
    _plain: Any = None  # see _BelowTLS

    def __init__(self: Any, **options: Any) -> None:
        self._custom_login = options.pop("redis_connect_func", None)
        super().__init__(**options)
        self.redis_connect_func = _Greeting.on_connect  # redis-py 6 does not call on_connect by itself

    def set_parser(self, parser_class: type) -> None:
        super().set_parser(_keeping_connection(parser_class))  # type: ignore[misc]

    def _connect(self) -> Any:
        if self._has_connected:  # redis-py reconnects by itself, which would bypass the pauses of Pool
            raise redis.ConnectionError("the connection has ended")
        sock = super()._connect()  # type: ignore[misc]
        self._has_connected = True
        return sock

    @property
    def has_ended(self: Any) -> bool:
        """Whether this side has closed the connection."""
        return self._sock is None

    @property
    def is_setting_up_tls(self) -> bool:
        """Whether redis-py is loading certificates. That takes long in a busy process, and is no fault of the node."""
        return self._plain is not None and self._plain.fileno() != -1

    def note_use(self) -> None:
        """Note that a reply has arrived."""
        self.disqo_used = time.monotonic()
        self._used_at = time.time()

    def idle_time(self) -> float:
        """Return the seconds since the last reply. The monotonic clock stands still in a suspended machine."""
        return max(time.monotonic() - self.disqo_used, time.time() - self._used_at)

    def on_connect(self: Any) -> None:
        try:
            if self._custom_login:
                login, self._custom_login = self._custom_login, None  # it may call on_connect
                try:
                    login(self)
                finally:
                    self._custom_login = login
            else:
                super().on_connect()  # type: ignore[misc]
            self._greet()
        except ValueError as e:
            raise redis.InvalidResponse(f"malformed reply: {e}") from e
        except (redis.AuthenticationError, redis.ResponseError) as e:
            if self.disqo_endpoint.discovered and not temporary(e):
                raise redis.ConnectionError(f"this discovered address refuses the login: {e}") from e
            raise

    def _greet(self: Any) -> None:
        self.send_packed_command([_HELLO + _CAPA], check_health=False)
        reply = self._read_optional()
        self._read_optional()
        if not self.disqo_endpoint.note_hello(reply):
            raise redis.ConnectionError(
                f"node {self.disqo_endpoint.id} is not at this discovered address; "
                "set discover=False if the nodes' own addresses cannot be reached from here")

    def _read_optional(self: Any) -> Any:
        """Return the reply to a command that may be unknown or disabled, or None in that case."""
        try:
            return self.read_response()
        except redis.ResponseError as e:
            if code(e) in ("DENIED", "LEAVING", "LOADING"):
                raise
            return None

    def connect_patiently(self: Any, seconds: float) -> None:
        """Connect with at least this timeout for each step after that of TCP."""
        usual = self.socket_timeout
        self.socket_timeout = usual and max(usual, seconds)
        self.connect()
        self.socket_timeout = usual
        self._sock.settimeout(usual)
        self._parser.on_connect(self)  # the parser has a copy of the timeout


class _BelowTLS(redis.Connection):  # type: ignore[misc]
    """Notes the TCP socket. That gives its file descriptor away when the TLS handshake begins."""

    def _connect(self: Any) -> Any:
        self._plain = super()._connect()
        return self._plain


class _FixedHost(redis.Connection):  # type: ignore[misc]
    """Connects to the endpoint's host. That leaves the attribute host to TLS, as the name to verify."""

    def _connect(self: Any) -> Any:
        name, self.host = self.host, self.disqo_endpoint.host
        try:
            return super()._connect()
        finally:
            self.host = name


class _DiscoveredTLS(redis.SSLConnection, _FixedHost):  # type: ignore[misc]
    """Accepts a certificate for any of the endpoint's names. A handshake can verify only one."""

    def _connect(self: Any) -> Any:
        names = self.disqo_endpoint.names
        for name in names:
            self.host = name
            try:
                sock = super()._connect()
            except ssl.SSLCertVerificationError:
                if name == names[-1]:
                    raise
            else:
                self.disqo_endpoint.names = [name, *(other for other in names if other != name)]
                return sock


def _checks_host(options: dict[str, Any]) -> bool:
    """Whether a certificate must be valid for the host. Before version 6, the default of redis-py is not to check."""
    if options.get("ssl_cert_reqs", "required") in (None, "none", ssl.CERT_NONE):
        return False
    return str(options.get("ssl_check_hostname")).lower() not in _OFF


def pool_for(endpoint: Endpoint, options: dict[str, Any]) -> Any:
    """Return a redis.ConnectionPool that makes such connections. options are those of redis.Redis."""
    settings: dict[str, Any] = {
        **options, "host": endpoint.host, "port": endpoint.port, "retry": Retry(NoBackoff(), 0),
        # The pool counts every connection that it has ever made, also those that failed. With
        # a limit (100 by default in redis-py 8), a long outage would use it up for good.
        "max_connections": sys.maxsize,
        "ssl_check_hostname": _checks_host(options),
    }
    pool = copy.copy(redis.Redis(**settings).connection_pool)  # the pool may be the user's
    pool.reset()
    base = pool.connection_class
    if options.get("connection_pool") and issubclass(base, redis.SSLConnection):
        pool.connection_kwargs = {**pool.connection_kwargs, "ssl_check_hostname": _checks_host(pool.connection_kwargs)}
    if endpoint.discovered and base is redis.SSLConnection:
        base = _DiscoveredTLS
    below = [_BelowTLS] if issubclass(base, redis.SSLConnection) else []
    pool.connection_class = type("Connection", (_Greeting, base, *below), {"disqo_endpoint": endpoint})
    return pool
