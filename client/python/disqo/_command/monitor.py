"""Serves a worker's /healthz and /metrics."""

import json
import socket
import socketserver
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler
from typing import Any

from .._worker.job_log import log
from .._worker.watch import Status
from .console import UsageError

_CONNECTIONS_MAX = 32  # each has a thread
_REQUEST_TIME = 5  # seconds for which a client may be silent
_POLL_TIME = 0.1  # so long it takes to close the server


class _Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True
    request_queue_size = _CONNECTIONS_MAX

    def __init__(self, host: str, port: int, status: Callable[[], Status], metrics: Callable[[], str]) -> None:
        self.status = status
        self.metrics = metrics
        self._connections: list[socket.socket] = []
        super().__init__((host, port), _Request, bind_and_activate=False)
        self.socket.close()
        is_dual = not host and socket.has_dualstack_ipv6()
        family = socket.AF_INET6 if is_dual or ":" in host else socket.AF_INET
        self.socket = socket.create_server((host, port), family=family, dualstack_ipv6=is_dual)

    def verify_request(self, request: Any, client_address: Any) -> bool:
        """Make room by closing the oldest connection. If new ones were refused, idle clients could fail a probe."""
        self._connections = [connection for connection in self._connections if connection.fileno() >= 0] + [request]
        if len(self._connections) > _CONNECTIONS_MAX:
            with suppress(OSError):
                self._connections.pop(0).shutdown(socket.SHUT_RDWR)
        return True


class _Request(BaseHTTPRequestHandler):
    server: _Server
    timeout = _REQUEST_TIME

    def handle(self) -> None:
        with suppress(OSError):  # the client has gone
            super().handle()

    def do_GET(self) -> None:
        path = self.path.partition("?")[0]
        if path.endswith("/healthz"):
            status = self.server.status()
            code = HTTPStatus.SERVICE_UNAVAILABLE if status.error else HTTPStatus.OK
            self._reply(code, "application/json", json.dumps(_health(status)) + "\n")
        elif path.endswith("/metrics"):
            self._reply(HTTPStatus.OK, "text/plain; version=0.0.4; charset=utf-8", self.server.metrics())
        else:
            self._reply(HTTPStatus.NOT_FOUND, "text/plain", "a worker serves /healthz and /metrics\n")

    do_HEAD = do_GET

    def _reply(self, code: HTTPStatus, content_type: str, text: str) -> None:
        body = text.encode()
        self.send_response(code)
        self.send_header("Content-Type", content_type)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    def log_message(self, format: str, *args: Any) -> None:
        """Probes would fill the log."""


def _health(status: Status) -> dict[str, object]:
    health = {"healthy": not status.error, "handlers": status.handlers, "busy": len(status.busy), "stuck": status.stuck}
    return {**health, "error": status.error} if status.error else health


@contextmanager
def serving(address: tuple[str, int] | None, status: Callable[[], Status],
            metrics: Callable[[], str]) -> Iterator[None]:
    """Serve from other threads, unless address is None. The error is a UsageError if it cannot be used."""
    if address is None:
        yield
        return
    try:
        server = _Server(*address, status, metrics)
    except (OSError, TypeError, UnicodeError) as e:
        raise UsageError(f"--http cannot listen on {address[0]}:{address[1]}: {e}") from None
    log.info("worker serves /healthz and /metrics on port %d", server.socket.getsockname()[1])
    threading.Thread(target=server.serve_forever, args=[_POLL_TIME], name="disqo-http", daemon=True).start()
    try:
        yield
    finally:
        server.shutdown()
        server.server_close()
