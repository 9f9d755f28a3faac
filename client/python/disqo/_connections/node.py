"""One node, and the round trips to it."""

import os
import re
import socket
import sys
import threading
import time
import weakref
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

import redis

from ..errors import Action, Unanswered, Unreachable, action, announces_stop, code, own, own_errors, temporary
from .connection import LOST, Endpoint
from .pool import ANSWER_TIME as ANSWER_TIME, Pool

Command = Sequence[str | bytes | int]

_QUIET_TIME = 1.0  # seconds without a reply, after which a node may be frozen
KEEPALIVE_TIME = 5.0  # the most seconds between two uses of a connection that a load balancer must not close
_STALE_TIME = KEEPALIVE_TIME + 1  # seconds without use, after which a load balancer may have dropped it silently
_STALE_ANSWER_TIME = 1.5  # seconds for the PING on such a connection
_IDLE_TIME_MAX = 30.0  # seconds without use, after which a connection is not even tried
_IDLE_MIN = 2  # connections that an idle worker keeps: to fetch, and to report

Release = Callable[[], None]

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
            except LOST:
                self._drop()

    def _read_reply(self) -> None:
        """Read the reply to PING if it has arrived, and notice if the connection has ended."""
        try:
            if self._connection and self._connection.can_read(0):
                self._pinged = False
                self._connection.read_response()
                self._connection.note_use()
        except LOST:
            self._drop()
        except redis.ResponseError as e:
            if announces_stop(e):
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
        self.endpoint = endpoint
        self.address = f"{endpoint.host}:{endpoint.port}"
        self.avoided = False
        self.failures = 0  # in a row
        self.waited = 0.0  # seconds that its last failure has cost
        self.probe_at = 0.0  # time.monotonic() when it is probed, if it is avoided
        self.probing = False
        self.reconnect_at = 0.0  # time.monotonic() from which a refusal may cost its connections again
        self.pool = Pool(endpoint, options)
        self._named: weakref.WeakSet[Any] = weakref.WeakSet()
        self._works = False  # whether this process has sent a command of a worker; then all its connections get a name

    @property
    def identity(self) -> str:
        """The node's ID, or its address until that is known."""
        return self.endpoint.id or self.address

    @property
    def is_untried(self) -> bool:
        """Whether it is a discovered address that has never answered. It may be out of reach, as behind NAT."""
        return self.endpoint.discovered and not self.pool.heard

    def run(self, commands: Sequence[Command], limit: float,
            kept: list[Release] | None = None, greeting_time: float | None = None,
            asides: Sequence[Aside] = (), is_last: bool = False) -> list[Any]:
        """Send commands in one round trip, and return their replies. Errors are among them.

        limit is how many seconds a reply may take. The error is Unreachable if no command was
        executed, and Unanswered if that is not known.

        With kept, no other command uses the connection until the function that is put into this
        list is called. With greeting_time, a new connection or a quiet node must first answer within
        so many seconds. If it does not, the commands were not sent, so another node can take them.
        is_last says that the call can go to no other node.
        """
        patience = greeting_time or (limit if self.avoided and limit < ANSWER_TIME else None)
        try:
            connection = self._idle_connection(limit) or self.pool.await_connection(patience, is_last)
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
            connection.note_use()
            self.pool.heard = connection.disqo_used
            reusable = not connection.has_ended and not any(map(announces_stop, replies))
        except redis.AuthenticationError:
            raise
        except LOST as e:
            self._note_loss()
            turned_away = not replies and action(e) is Action.OTHER_NODE
            raise (Unanswered if sent and not turned_away else Unreachable)(f"{self.address}: {e}") from e
        finally:
            if not reusable:
                connection.disconnect()
        refused = bool(replies) and all(action(reply) is Action.OTHER_NODE for reply in replies)
        if kept is not None and not refused:
            kept[:] = [Kept(connection if reusable else None, self.pool.give_back)]
        elif reusable:
            self.pool.give_back(connection)
        if refused:
            raise Unreachable(f"{self.address}: {replies[0]}") from replies[-1]
        return replies

    def _note_loss(self) -> None:
        """The idle connections have probably met the same fate, and an ADDJOB on one would be in doubt."""
        self.pool.note_loss()
        self.pool.close_unused(0)

    def _prepare(self, connection: Any, commands: Sequence[Command], limit: float, greeting_time: float | None) -> None:
        """Make sure that a quiet node answers, and that the connection of a worker has a name."""
        if greeting_time and time.monotonic() - self.pool.heard > _QUIET_TIME:
            self._ping(connection, greeting_time)
        if commands and commands[0][0] in _WORKER_COMMANDS:
            self._works = True
        if self._works and connection not in self._named:
            self._name(connection, min(limit, ANSWER_TIME))

    def _ping(self, connection: Any, limit: float) -> None:
        connection.send_command("PING", check_health=False)
        self._read_before_command(connection, limit)
        self.pool.heard = time.monotonic()

    def _read_before_command(self, connection: Any, limit: float) -> Any:
        """Return a reply. The error is Unreachable if the node is about to close the connection."""
        reply = self._read(connection, limit)
        if announces_stop(reply):
            raise Unreachable(f"{self.address}: {reply}") from reply
        return reply

    def _read_all(self, connection: Any, commands: Sequence[Command], replies: list[Any], limit: float) -> None:
        """Add the replies to a list. A node that has said LEAVING adds no more jobs, even if it does not say so."""
        try:
            for _ in commands:
                replies.append(self._read(connection, limit))
        except LOST:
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
        while connection := self.pool.take_idle():
            idle_time = connection.idle_time()
            stale = idle_time > _STALE_TIME
            try:
                if connection.pid == os.getpid() and idle_time <= _IDLE_TIME_MAX:
                    if connection.can_read(0):
                        raise redis.ConnectionError("the node has ended the connection")
                    if stale:
                        self._ping(connection, min(limit, _STALE_ANSWER_TIME))
                    return connection
            except (*LOST, Unreachable):
                self.pool.note_loss()
                if stale:
                    self.pool.close_unused(_STALE_TIME)  # the others have been idle for longer
            connection.disconnect()
        return None

    @own_errors()
    def subscribe(self, channel: str | bytes, greeting_time: float | None, is_last: bool) -> Any:
        """Return a redis.client.PubSub that has subscribed to a channel. The other arguments are those of run."""
        pubsub = redis.client.PubSub(self.pool.factory)
        connection = self._idle_connection(ANSWER_TIME) or self.pool.await_connection(greeting_time, is_last)
        try:
            self._name(connection, greeting_time or ANSWER_TIME)  # CLIENT is refused after SUBSCRIBE
            pubsub.connection = connection
            pubsub.subscribe(channel)
            if pubsub.get_message(timeout=ANSWER_TIME) is None:
                raise redis.TimeoutError("no reply to SUBSCRIBE")
        except redis.ResponseError as e:
            pubsub.connection = None
            if announces_stop(e):
                connection.disconnect()
            else:
                self.pool.give_back(connection)
            raise Unreachable(f"{self.address}: {e}") if temporary(e) else own(e) from e
        except Unreachable:
            connection.disconnect()
            raise
        except LOST as e:
            connection.disconnect()
            self._note_loss()
            raise Unreachable(f"{self.address}: {e}") from e
        return pubsub

    def close_spare(self, keep: int = _IDLE_MIN) -> None:
        """End the connections that have not been used for a while, such as those of a worker that was busy."""
        self.pool.close_unused(_STALE_TIME, keep)

    def forget_connections(self) -> None:
        """Leave the connections to the parent process after a fork."""
        self._works = False
        self.probing = False
        self.pool.forget_connections()
