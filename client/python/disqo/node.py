"""One node, and the connections to it."""

import os
import re
import socket
import sys
import time
import weakref
from contextlib import suppress
from typing import Any, Callable, Dict, List, Optional, Sequence, Union

import redis

from .compat import lacks_local
from .connection import Endpoint, pool_for
from .errors import Action, Unanswered, Unreachable, action, code, temporary

Command = Sequence[Union[str, bytes, int]]

ANSWER_TIME = 5.0  # seconds for a reply, after what the broker may wait
_QUIET_TIME = 1.0  # seconds without a reply, after which a node may be frozen

Release = Callable[[], None]

_LOST = (redis.ConnectionError, redis.TimeoutError, redis.InvalidResponse, OSError)

_WORKER_COMMANDS = ("GETJOB", "WORKING", "ACKJOB", "NACK", "BURY")


def _process_name() -> str:
    """Return host:pid:program, in the characters that CLIENT SETNAME takes."""
    folder, program = os.path.split(sys.argv[0] if sys.argv else "")
    if program == "__main__.py":  # python -m celery
        program = os.path.basename(folder)
    if program in ("", "-", "-c"):
        program = "python"
    return re.sub("[^!-~]", "_", f"{socket.gethostname()}:{os.getpid()}:{program}")


class Node:
    """Sends commands to one node.

    It uses the connections of redis-py, but not its execute_command: that repeats a command when
    the reply is lost, and a repeated ADDJOB adds a second job.
    """

    def __init__(self, endpoint: Endpoint, options: Dict[str, Any]) -> None:
        self.endpoint = endpoint
        self.address = f"{endpoint.host}:{endpoint.port}"
        self.avoided = False
        self.failures = 0  # in a row
        self.waited = 0.0  # seconds that its last failure has cost
        self.probe_at = 0.0  # time.monotonic() when it is probed, if it is avoided
        self.probing = False
        self.refuses: Dict[str, float] = {}  # options of GETJOB, with the time.monotonic() when they are tried again
        self._options = {"socket_timeout": ANSWER_TIME, "socket_connect_timeout": ANSWER_TIME, **options}
        self._pool = pool_for(endpoint, {**self._options, "decode_responses": False})
        self._heard = 0.0  # time.monotonic() of the last reply
        self._idle: List[Any] = []
        self._open: "weakref.WeakSet[Any]" = weakref.WeakSet()
        self._named: "weakref.WeakSet[Any]" = weakref.WeakSet()
        self._works = False  # whether this process has sent a command of a worker; then all its connections get a name

    @property
    def identity(self) -> str:
        """The node's ID, or its address until that is known."""
        return self.endpoint.id or self.address

    def run(self, commands: Sequence[Command], limit: float,
            kept: Optional[List[Release]] = None, greeting_time: Optional[float] = None) -> List[Any]:
        """Send commands in one round trip, and return their replies. Errors are among them.

        limit is how many seconds a reply may take. The error is Unreachable if no command was
        executed, and Unanswered if that is not known.

        With kept, no other command uses the connection until the function that is put into this
        list is called. With greeting_time, a new connection or a quiet node must first answer within
        so many seconds. If it does not, the commands were not sent, so another node can take them.
        """
        try:
            connection = self._idle_connection() or self._connect(greeting_time)
        except redis.ResponseError as e:
            if code(e) == "DENIED":  # the node's reply to any command
                return [e] * len(commands)
            raise
        replies: List[Any] = []
        sent = done = False
        try:
            if greeting_time and time.monotonic() - self._heard > _QUIET_TIME:
                connection.send_command("PING", check_health=False)
                self._read(connection, greeting_time)
            if commands and commands[0][0] in _WORKER_COMMANDS:
                self._works = True
            if self._works and connection not in self._named:
                self._name(connection, min(limit, ANSWER_TIME))
            sent = True
            connection.send_packed_command(connection.pack_commands(commands), check_health=False)
            for _ in commands:
                replies.append(self._read(connection, limit))
            self._repeat_without_local(connection, commands, replies, limit)
            if replies and all(action(reply) is Action.OTHER_NODE for reply in replies):
                raise Unreachable(f"{self.address}: {replies[0]}")
            self._heard, done = time.monotonic(), True
        except redis.AuthenticationError:
            raise
        except _LOST as e:
            turned_away = not replies and action(e) is Action.OTHER_NODE
            raise (Unanswered if sent and not turned_away else Unreachable)(f"{self.address}: {e}") from e
        finally:
            if not done:
                connection.disconnect()
            elif kept is None:
                self._idle.append(connection)
            else:
                kept[:] = [lambda: self._idle.append(connection)]
        return replies

    def _repeat_without_local(self, connection: Any, commands: Sequence[Command], replies: List[Any],
                              limit: float) -> None:
        """Replace the replies in which an old node refuses the word LOCAL."""
        refused = [i for i, reply in enumerate(replies) if lacks_local(commands[i], reply)]
        if refused:
            again = [commands[i][:-1] for i in refused]
            connection.send_packed_command(connection.pack_commands(again), check_health=False)
            for i in refused:
                replies[i] = self._read(connection, limit)

    def _name(self, connection: Any, limit: float) -> None:
        """Name a worker's connection, unless the user has. The broker shows that name as the worker of a job.

        A refusal is no error: CLIENT may be disabled, and a worker needs no name to work.
        """
        connection.send_command("CLIENT", "GETNAME", check_health=False)
        reply = self._read(connection, limit)
        if reply is None:
            connection.send_command("CLIENT", "SETNAME", _process_name(), check_health=False)
            reply = self._read(connection, limit)
        if code(reply) == "DENIED":  # the node turns the connection itself away
            raise reply
        if not temporary(reply):
            self._named.add(connection)

    @staticmethod
    def _read(connection: Any, limit: float) -> Any:
        if not connection.can_read(limit):
            raise redis.TimeoutError(f"no reply within {limit:.1f} s")
        try:
            return connection.read_response()
        except redis.ResponseError as e:
            return e
        except ValueError as e:
            raise redis.InvalidResponse(f"malformed reply: {e}") from e

    def _idle_connection(self) -> Any:
        """Return a connection that works, as far as this side can see, or None."""
        while True:
            try:
                connection = self._idle.pop()
            except IndexError:
                return None
            try:
                if connection.pid == os.getpid() and not connection.can_read(0):
                    return connection
            except _LOST:
                pass  # the node has closed it meanwhile
            connection.disconnect()

    def _connect(self, greeting_time: Optional[float]) -> Any:
        connection = self._pool.make_connection()
        self._open.add(connection)
        self.refuses = {}  # the node may have been upgraded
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

    def subscribe(self, channel: Union[str, bytes]) -> Any:
        """Return a redis.client.PubSub that has subscribed to a channel."""
        pubsub = redis.Redis(connection_pool=pool_for(self.endpoint, self._options)).pubsub()
        try:
            pubsub.ping()  # it takes its connection with the first command, and CLIENT is refused after SUBSCRIBE
            self._read(pubsub.connection, ANSWER_TIME)
            self._name(pubsub.connection, ANSWER_TIME)
            pubsub.subscribe(channel)
            if pubsub.get_message(timeout=ANSWER_TIME) is None:
                raise redis.TimeoutError("no reply to SUBSCRIBE")
        except _LOST as e:
            pubsub.close()
            raise Unreachable(f"{self.address}: {e}") from e
        except redis.ResponseError as e:
            pubsub.close()
            if temporary(e):
                raise Unreachable(f"{self.address}: {e}") from e
            raise
        return pubsub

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
