"""One node, and the connections to it."""

import os
import re
import socket
import sys
import threading
import time
import weakref
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

import redis

from ..errors import Action, Unanswered, Unreachable, action, code, own, temporary
from .connection import Endpoint, pool_for

Command = Sequence[str | bytes | int]

ANSWER_TIME = 5.0  # seconds for a reply, after what the broker may wait
_QUIET_TIME = 1.0  # seconds without a reply, after which a node may be frozen
KEEPALIVE_TIME = 5.0  # the most seconds between two uses of a connection that a load balancer must not close
_STALE_TIME = KEEPALIVE_TIME + 1  # seconds without use, after which a load balancer may have dropped it silently
_STALE_ANSWER_TIME = 1.5  # seconds for the PING on such a connection
_IDLE_TIME_MAX = 30.0  # seconds without use, after which a connection is not even tried
_IDLE_MIN = 2  # connections that an idle worker keeps: to fetch, and to report

Release = Callable[[], None]

_LOST = (redis.ConnectionError, redis.TimeoutError, redis.InvalidResponse, OSError)

_WORKER_COMMANDS = ("GETJOB", "WORKING", "ACKJOB", "NACK", "BURY")


class Aside(NamedTuple):
    """A read that a node answers at once. It goes before other commands in their write, and so costs no round trip."""

    command: Command
    note: Callable[[Any], object]
    """Gets the reply, which may be an error."""


def _process_name() -> str:
    """Return host:pid:program, in the characters that CLIENT SETNAME takes."""
    folder, program = os.path.split(sys.argv[0] if sys.argv else "")
    if program == "__main__.py":  # python -m celery
        program = os.path.basename(folder)
    if program in ("", "-", "-c"):
        program = "python"
    return re.sub("[^!-~]", "_", f"{socket.gethostname()}:{os.getpid()}:{program}")


class Kept:
    """A connection that no other command may use, because jobs return to their queues when it ends."""

    def __init__(self, connection: Any, reuse: Callable[[Any], None]) -> None:
        self._connection = connection
        self._reuse = reuse
        self._lock = threading.Lock()
        self._pinged = False  # whether a reply is due

    def __call__(self) -> None:
        """Release the connection."""
        with self._lock:
            if self._pinged:
                self._read_reply()
            if self._connection and self._pinged:
                self._drop()
            connection, self._connection = self._connection, None
        if connection:
            self._reuse(connection)

    def ping(self) -> None:
        """Keep a load balancer from closing the connection. It waits for no reply: the next call reads that."""
        with self._lock:
            self._read_reply()
            if not self._connection or self._pinged:
                return
            try:
                self._connection.send_command("PING", check_health=False)
                self._pinged = True
            except _LOST:
                self._drop()

    def _read_reply(self) -> None:
        """Read the reply to PING if it has arrived, and notice if the connection has ended."""
        try:
            if self._connection and self._connection.can_read(0):
                self._pinged = False
                self._connection.read_response()
                self._connection.note_use()
        except _LOST:
            self._drop()
        except redis.ResponseError as e:
            if code(e) == "LEAVING":
                self._drop()

    def _drop(self) -> None:
        self._connection.disconnect()
        self._connection = None


class Node:
    """Sends commands to one node.

    It uses the connections of redis-py, but not its execute_command: that repeats a command when
    the reply is lost, and a repeated ADDJOB adds a second job.
    """

    def __init__(self, endpoint: Endpoint, options: dict[str, Any]) -> None:
        self._idle: list[Any] = []
        self.endpoint = endpoint
        self.address = f"{endpoint.host}:{endpoint.port}"
        self.avoided = False
        self.failures = 0  # in a row
        self.waited = 0.0  # seconds that its last failure has cost
        self.probe_at = 0.0  # time.monotonic() when it is probed, if it is avoided
        self.probing = False
        self._options = {"socket_timeout": ANSWER_TIME, "socket_connect_timeout": ANSWER_TIME, **options}
        self._pool = pool_for(endpoint, {**self._options, "decode_responses": False})
        self._heard = 0.0  # time.monotonic() of the last reply
        self._open: weakref.WeakSet[Any] = weakref.WeakSet()
        self._named: weakref.WeakSet[Any] = weakref.WeakSet()
        self._works = False  # whether this process has sent a command of a worker; then all its connections get a name

    def __del__(self) -> None:
        self.close()

    @property
    def identity(self) -> str:
        """The node's ID, or its address until that is known."""
        return self.endpoint.id or self.address

    @property
    def is_untried(self) -> bool:
        """Whether it is a discovered address that has never answered. It may be out of reach, as behind NAT."""
        return self.endpoint.discovered and not self._heard

    def run(self, commands: Sequence[Command], limit: float,
            kept: list[Release] | None = None, greeting_time: float | None = None,
            asides: Sequence[Aside] = ()) -> list[Any]:
        """Send commands in one round trip, and return their replies. Errors are among them.

        limit is how many seconds a reply may take. The error is Unreachable if no command was
        executed, and Unanswered if that is not known.

        With kept, no other command uses the connection until the function that is put into this
        list is called. With greeting_time, a new connection or a quiet node must first answer within
        so many seconds. If it does not, the commands were not sent, so another node can take them.
        """
        try:
            connection = self._idle_connection(limit) or self._connect(greeting_time)
            return self._run_on(connection, commands, limit, kept, greeting_time, asides)
        except (redis.RedisError, UnicodeError) as e:
            if code(e) == "DENIED":  # the node's reply to any command
                return [own(e)] * len(commands)
            raise own(e) from e

    def _run_on(self, connection: Any, commands: Sequence[Command], limit: float,
                kept: list[Release] | None, greeting_time: float | None, asides: Sequence[Aside]) -> list[Any]:
        replies: list[Any] = []
        sent = reusable = False
        try:
            self._prepare(connection, commands, limit, greeting_time)
            data = b"".join(connection.pack_commands([*(aside.command for aside in asides), *commands]))
            sent = len(commands) > 1  # a lone command is incomplete if the write fails
            connection.send_packed_command([data], check_health=False)
            sent = True
            for aside in asides:
                aside.note(self._read_before_command(connection, limit))
            self._read_all(connection, commands, replies, limit)
            errors = [reply for reply in replies if isinstance(reply, Exception)]
            if errors and all(action(reply) is Action.OTHER_NODE for reply in replies):
                raise Unreachable(f"{self.address}: {replies[0]}") from replies[0]
            connection.note_use()
            self._heard = connection.disqo_used
            reusable = not any(code(error) == "LEAVING" for error in errors)
        except redis.AuthenticationError:
            raise
        except _LOST as e:
            turned_away = not replies and action(e) is Action.OTHER_NODE
            raise (Unanswered if sent and not turned_away else Unreachable)(f"{self.address}: {e}") from e
        finally:
            if not reusable:
                connection.disconnect()
        if kept is not None:
            kept[:] = [Kept(connection if reusable else None, self._idle.append)]
        elif reusable:
            self._idle.append(connection)
        return replies

    def _prepare(self, connection: Any, commands: Sequence[Command], limit: float, greeting_time: float | None) -> None:
        """Make sure that a quiet node answers, and that the connection of a worker has a name."""
        if greeting_time and time.monotonic() - self._heard > _QUIET_TIME:
            self._ping(connection, greeting_time)
        if commands and commands[0][0] in _WORKER_COMMANDS:
            self._works = True
        if self._works and connection not in self._named:
            self._name(connection, min(limit, ANSWER_TIME))

    def _ping(self, connection: Any, limit: float) -> None:
        connection.send_command("PING", check_health=False)
        self._read_before_command(connection, limit)
        self._heard = time.monotonic()

    def _read_before_command(self, connection: Any, limit: float) -> Any:
        """Return a reply. The error is Unreachable if the node is about to close the connection."""
        reply = self._read(connection, limit)
        if code(reply) == "LEAVING":
            raise Unreachable(f"{self.address}: {reply}") from reply
        return reply

    def _read_all(self, connection: Any, commands: Sequence[Command], replies: list[Any], limit: float) -> None:
        """Add the replies to a list. A node that has said LEAVING adds no more jobs, even if it does not say so."""
        try:
            for _ in commands:
                replies.append(self._read(connection, limit))
        except _LOST:
            rest = commands[len(replies):]
            if not replies or code(replies[-1]) != "LEAVING" or any(command[0] != "ADDJOB" for command in rest):
                raise
            replies += replies[-1:] * len(rest)

    def _name(self, connection: Any, limit: float) -> None:
        """Name a worker's connection, unless the user has. The broker shows that name as the worker of a job.

        A refusal is no error: CLIENT may be disabled, and a worker needs no name to work.
        """
        connection.send_command("CLIENT", "GETNAME", check_health=False)
        reply = self._read_before_command(connection, limit)
        if reply is None:
            connection.send_command("CLIENT", "SETNAME", _process_name(), check_health=False)
            reply = self._read_before_command(connection, limit)
        if code(reply) == "DENIED":  # the node turns the connection itself away
            raise reply
        if not temporary(reply):
            self._named.add(connection)

    @staticmethod
    def _read(connection: Any, limit: float) -> Any:
        # read_response has a timeout of its own, and saves system calls.
        if limit != connection.socket_timeout and not connection.can_read(limit):
            raise redis.TimeoutError(f"no reply within {limit:.1f} s")
        try:
            return connection.read_response()
        except redis.ResponseError as e:
            return own(e)
        except ValueError as e:
            raise redis.InvalidResponse(f"malformed reply: {e}") from e

    def _idle_connection(self, limit: float) -> Any:
        """Return a connection that works, as far as this side can see, or None."""
        while True:
            try:
                connection = self._idle.pop()
            except IndexError:
                return None
            idle_time = connection.idle_time()
            stale = idle_time > _STALE_TIME
            try:
                if connection.pid == os.getpid() and idle_time <= _IDLE_TIME_MAX and not connection.can_read(0):
                    if stale:
                        self._ping(connection, min(limit, _STALE_ANSWER_TIME))
                    return connection
            except (*_LOST, Unreachable):
                if stale:
                    self.close()  # the others have been idle for longer
            connection.disconnect()

    def _connect(self, greeting_time: float | None) -> Any:
        connection = self._pool.make_connection()
        self._open.add(connection)
        try:
            if greeting_time:
                connection.connect_within(greeting_time)
            else:
                connection.connect()
        except redis.AuthenticationError:
            raise
        except _LOST as e:
            connection.disconnect()
            raise Unreachable(f"{self.address}: {e}") from e
        except redis.ResponseError as e:
            connection.disconnect()
            if temporary(e):
                raise Unreachable(f"{self.address}: {e}") from e
            raise
        self._heard = time.monotonic()
        return connection

    def subscribe(self, channel: str | bytes) -> Any:
        """Return a redis.client.PubSub that has subscribed to a channel."""
        pubsub = redis.Redis(connection_pool=pool_for(self.endpoint, self._options, adds=False)).pubsub()
        try:
            pubsub.ping()  # it takes its connection with the first command, and CLIENT is refused after SUBSCRIBE
            self._read(pubsub.connection, ANSWER_TIME)
            self._name(pubsub.connection, ANSWER_TIME)
            pubsub.subscribe(channel)
            if pubsub.get_message(timeout=ANSWER_TIME) is None:
                raise redis.TimeoutError("no reply to SUBSCRIBE")
        except Unreachable:
            pubsub.close()
            raise
        except _LOST as e:
            pubsub.close()
            raise Unreachable(f"{self.address}: {e}") from e
        except redis.ResponseError as e:
            pubsub.close()
            if temporary(e):
                raise Unreachable(f"{self.address}: {e}") from e
            raise own(e) from e
        return pubsub

    def close_spare(self) -> None:
        """End the connections that a worker has needed while it was busy, and has not used for a while."""
        now = time.monotonic()
        for connection in self._idle[:-_IDLE_MIN]:
            if now - connection.disqo_used > _STALE_TIME:
                with suppress(ValueError):  # another thread has just taken it
                    self._idle.remove(connection)
                    connection.disconnect()

    def close(self) -> None:
        """End the idle connections."""
        with suppress(IndexError):  # other threads take connections too
            while True:
                self._idle.pop().disconnect()

    def forget_connections(self) -> None:
        """Leave the connections to the parent process after a fork.

        They are closed here. Otherwise the broker would not see when the parent ends.
        """
        self._idle, self._works, self.probing = [], False, False
        for connection in list(self._open):
            connection.disconnect()
        self._open.clear()
