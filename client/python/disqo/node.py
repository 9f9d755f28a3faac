"""One node, and the connections to it."""

import os
import re
import socket
import sys
import weakref
from typing import Any, Callable, Dict, List, Optional, Sequence, Union

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from .errors import Unanswered, Unreachable, code, temporary

Command = Sequence[Union[str, bytes, int]]

ANSWER_TIME = 5.0  # seconds for a reply, after what the broker may wait

Release = Callable[[], None]

_LOST = (redis.ConnectionError, redis.TimeoutError, OSError)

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

    def __init__(self, host: str, port: int, options: Dict[str, Any]) -> None:
        settings: Dict[str, Any] = {
            "socket_timeout": ANSWER_TIME, "socket_connect_timeout": ANSWER_TIME, **options,
            "host": host, "port": port, "retry": Retry(NoBackoff(), 0),
            # The pool counts every connection that it has ever made, also those that failed. With
            # a limit (100 by default in redis-py 8), a long outage would use it up for good.
            "max_connections": sys.maxsize,
        }
        self.address = f"{host}:{port}"
        # time.monotonic() when it is asked for the other nodes; 0 if it failed or was never used
        self.list_at = 0.0
        self.failures = 0
        self.not_until = 0.0  # time.monotonic() when it may be used again after a failure
        self.refuses: Dict[str, float] = {}  # options of GETJOB, with the time.monotonic() when they are tried again
        self._pool = redis.Redis(**settings).connection_pool
        self._idle: List[Any] = []
        self._open: "weakref.WeakSet[Any]" = weakref.WeakSet()
        self._named: "weakref.WeakSet[Any]" = weakref.WeakSet()
        self._works = False  # whether this process has sent a command of a worker; then all its connections get a name

    def run(self, commands: Sequence[Command], limit: float,
            kept: Optional[List[Release]] = None) -> List[Any]:
        """Send commands in one round trip, and return their replies. Errors are among them.

        limit is how many seconds a reply may take. The error is Unreachable if no command was
        executed, and Unanswered if that is not known.

        With kept, no other command uses the connection until the function that is put into this
        list is called.
        """
        connection = self._connect()
        done = False
        try:
            if commands and commands[0][0] in _WORKER_COMMANDS:
                self._works = True
            if self._works and connection not in self._named:
                self._name(connection, min(limit, ANSWER_TIME))
            connection.send_packed_command(connection.pack_commands(commands), check_health=False)
            replies = [self._read(connection, limit) for _ in commands]
            done = True
        except redis.BusyLoadingError as e:
            raise Unreachable(f"{self.address}: {e}") from e
        except redis.AuthenticationError:
            raise
        except _LOST as e:
            raise Unanswered(f"{self.address}: {e}") from e
        finally:
            if not done:
                connection.disconnect()
            elif kept is None:
                self._idle.append(connection)
            else:
                kept[:] = [lambda: self._idle.append(connection)]
        if all(isinstance(r, Exception) and str(r).startswith("LEAVING ") for r in replies):
            raise Unreachable(f"{self.address}: {replies[0]}")
        return replies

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

    def _connect(self) -> Any:
        """Return a connection that works, as far as this side can see."""
        while True:
            try:
                connection = self._idle.pop()
            except IndexError:
                break
            try:
                if not connection.can_read(0):
                    return connection
            except _LOST:
                pass  # the node has closed it meanwhile
            connection.disconnect()
        connection = self._pool.make_connection()
        self._open.add(connection)
        self.refuses = {}  # the node may have been upgraded
        try:
            connection.connect()
        except redis.AuthenticationError:
            raise
        except _LOST as e:
            raise Unreachable(f"{self.address}: {e}") from e
        except redis.ResponseError as e:
            connection.disconnect()
            if temporary(e):
                raise Unreachable(f"{self.address}: {e}") from e
            raise
        return connection

    def subscribe(self, channel: Union[str, bytes]) -> Any:
        """Return a redis.client.PubSub that has subscribed to a channel."""
        pubsub = redis.Redis(connection_pool=self._pool).pubsub()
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
        while self._idle:
            self._idle.pop().disconnect()

    def forget_connections(self) -> None:
        """Leave the connections to the parent process after a fork.

        They are closed here. Otherwise the broker would not see when the parent ends.
        """
        self._idle, self._works = [], False
        for connection in list(self._open):
            connection.disconnect()
        self._open.clear()
