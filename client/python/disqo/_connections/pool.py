"""The connections to one address, and the attempts to make more."""

import copy
import threading
import time
import weakref
from collections import deque
from concurrent.futures import Future
from contextlib import suppress
from typing import Any

import redis

from ..errors import Unreachable, temporary
from .connection import LOST, Endpoint, pool_for
from .pauses import jitter

ANSWER_TIME = 5.0  # seconds for a reply, after what the broker may wait

_ATTEMPTS_MAX = 4  # at once, while the address is known to work
_FIRST_PAUSE = 0.05  # seconds after a failed attempt
_LONGEST_PAUSE = 1.0
_SHORT_PAUSE = 0.1  # a call without another address waits so long for the end of a pause
_LOOK_TIME = 0.05  # seconds between two looks of a waiting call at the progress of the attempts


class Pool:
    """Follows "Connecting" in the client contract. An attempt lasts until the reply to the greeting.

    Calls that need a connection wait in line for the next one that is made or given back. Attempts run in threads of
    their own, so a call that gives up or is interrupted does not waste a handshake: the next call gets the connection.
    """

    def __init__(self, endpoint: Endpoint, options: dict[str, Any]) -> None:
        self._idle: list[Any] = []
        self._address = f"{endpoint.host}:{endpoint.port}"
        options = {"socket_timeout": ANSWER_TIME, "socket_connect_timeout": ANSWER_TIME, **options}
        self.factory = pool_for(endpoint, {**options, "decode_responses": False})
        """A redis.ConnectionPool. It only makes the connections."""
        self._timeout: float | None = options["socket_timeout"]
        self._open: weakref.WeakSet[Any] = weakref.WeakSet()
        self.heard = 0.0
        """The time.monotonic() of the last reply."""
        self.failure: Exception | None = None
        """The error of the last attempt."""
        self.wasted = 0.0
        """The seconds that the last attempt took, if it failed."""
        self._pause = 0.0  # before its jitter
        self._pause_end = 0.0
        self._connected_at = 0.0
        self._reset()

    def _reset(self) -> None:
        self._lock = threading.Lock()  # for all but taking an idle connection
        self._line: deque[Future[Any]] = deque()  # empty while a connection is idle
        self._attempts = 0
        self._making: list[Any] = []  # the connections of the attempts
        self._works = False  # whether several attempts may run at once
        self._wanted = False  # whether a call has needed a connection since close()

    def __del__(self) -> None:
        self.close()

    @property
    def pause_left(self) -> float:
        """The seconds until the next attempt may begin."""
        return max(0.0, self._pause_end - time.monotonic())

    def take_idle(self) -> Any:
        """Return the idle connection that was used last, or None."""
        try:
            return self._idle.pop()
        except IndexError:
            return None

    def await_connection(self, patience: float | None, is_last: bool) -> Any:
        """Return the next free connection, or raise the error of a failed attempt.

        The call gives up if no attempt succeeds for patience seconds. is_last says that it has no other address.
        """
        pause = self.pause_left
        if is_last and 0 < pause <= _SHORT_PAUSE:
            time.sleep(pause)
        if self.failure and self._timeout and self._timeout < ANSWER_TIME:  # the attempt itself has more time now
            patience = min(patience or self._timeout, self._timeout)
        turn: Future[Any] = Future()
        try:
            self._join_line(turn)
            self._start_attempt()
            error = self._wait(turn, patience)
        except BaseException:
            self._leave_line(turn)
            raise
        if error:
            raise _copy_of(error)
        return turn.result()

    def _join_line(self, turn: Future[Any]) -> None:
        with self._lock:
            self._wanted = True
            connection = self.take_idle()
            if connection:
                turn.set_result(connection)
            elif self.pause_left:
                turn.set_exception(self.failure)
            else:
                self._line.append(turn)

    def _wait(self, turn: Future[Any], patience: float | None) -> BaseException | None:
        """Return the error of the attempt, if any. Only time in which the node may be silent uses up the patience."""
        since = time.monotonic()
        while True:
            try:
                return turn.exception(patience and min(patience, _LOOK_TIME))
            except TimeoutError:
                now = time.monotonic()
                is_own_delay = any(connection.is_setting_up_tls for connection in self._making.copy())
                since = now if is_own_delay else max(since, self._connected_at)
                if patience and now - since >= patience:
                    raise Unreachable(f"{self._address}: no connection within {patience:.1f} s") from None

    def _leave_line(self, turn: Future[Any]) -> None:
        with self._lock, suppress(ValueError):  # its turn has just come
            self._line.remove(turn)
        if turn.done() and not turn.exception():
            self.give_back(turn.result())

    def give_back(self, connection: Any) -> None:
        """Pass a connection that has no reply due to the next call."""
        with self._lock:
            if self._line:
                self._line.popleft().set_result(connection)
            else:
                self._idle.append(connection)

    def note_loss(self) -> None:
        """Note that a connection has broken or timed out."""
        self._works = False

    def _needs_attempt(self) -> bool:
        return self._attempts < min(len(self._line), _ATTEMPTS_MAX if self._works else 1)

    def _start_attempt(self) -> None:
        if self._needs_attempt():
            try:
                threading.Thread(target=self._attempt, name="disqo-connect", daemon=True).start()
            except RuntimeError:  # the interpreter is shutting down, or has no threads left
                self._attempt()

    def _attempt(self) -> None:
        """It counts itself, because an exception from a signal handler can end the call that starts it at any point."""
        with self._lock:
            if not self._needs_attempt():
                return
            self._attempts += 1
        self._start_attempt()
        start = time.monotonic()
        try:
            connection = self._connect()
        except Exception as e:  # the calls raise it
            self._note_failure(e, time.monotonic() - start)
            return
        connection.note_use()
        with self._lock:
            self._attempts -= 1
            self._works = True
            self.failure = None
            self.wasted = self._pause = self._pause_end = 0.0
            self.heard = self._connected_at = time.monotonic()
        self.give_back(connection)
        if not self._wanted:
            self.close()
        self._start_attempt()

    def _connect(self) -> Any:
        """After a failure, each step has at least ANSWER_TIME: a short timeout must not rule out a busy node."""
        connection = self.factory.make_connection()
        self._open.add(connection)
        self._making.append(connection)
        try:
            connection.connect_patiently(ANSWER_TIME if self.failure else 0)
        except BaseException:
            connection.disconnect()
            raise
        finally:
            self._making.remove(connection)
        return connection

    def _note_failure(self, error: Exception, seconds: float) -> None:
        with self._lock:
            self._attempts -= 1
            self._works = False
            self.failure = self._explain(error)
            self.wasted = seconds
            if not self.pause_left:  # attempts that ran at once count as one
                is_down = isinstance(error.__context__, ConnectionRefusedError)
                self._pause = _FIRST_PAUSE if is_down else min(max(2 * self._pause, _FIRST_PAUSE), _LONGEST_PAUSE)
                self._pause_end = time.monotonic() + jitter(self._pause)
            while self._line:
                self._line.popleft().set_exception(self.failure)

    def _explain(self, error: Exception) -> Exception:
        """Return the error for the calls. It has no traceback, which would keep a dropped client's connections."""
        is_lost = isinstance(error, LOST) and not isinstance(error, redis.AuthenticationError)
        if is_lost or temporary(error):
            failure = Unreachable(f"{self._address}: {error}")
            failure.__cause__ = copy.copy(error)
            return failure
        plain: Exception = copy.copy(error) if isinstance(error, redis.RedisError) else error
        return plain

    def close_unused(self, seconds: float, keep: int = 0) -> None:
        """End the idle connections that have not been used for so long, except the latest ones."""
        now = time.monotonic()
        for connection in self._idle[:-keep or None]:
            if now - connection.disqo_used >= seconds:
                with suppress(ValueError):  # another thread has just taken it
                    self._idle.remove(connection)
                    connection.disconnect()

    def close(self) -> None:
        """End the idle connections, and those that are being made for no call. It takes no lock."""
        self._wanted = False
        while connection := self.take_idle():
            connection.disconnect()

    def forget_connections(self) -> None:
        """Leave the connections and the attempts to the parent process after a fork.

        They are closed here. Otherwise the broker would not see when the parent ends.
        """
        self._idle = []
        self._reset()
        for connection in list(self._open):
            connection.disconnect()
        self._open.clear()


def _copy_of(error: BaseException) -> BaseException:
    """Each call gets an error of its own, because an error keeps the stack of whoever raises it."""
    if not isinstance(error, (Unreachable, redis.RedisError)):
        return error.with_traceback(None)
    twin = copy.copy(error)
    twin.__cause__ = error.__cause__
    return twin
