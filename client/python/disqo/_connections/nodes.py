"""The nodes of a cluster: which ones there are, which ones work, and in which order they are tried."""

import copy
import logging
import os
import threading
import time
import weakref
from collections.abc import Callable, Iterable, Sequence
from typing import Any, TypeVar
from urllib.parse import urlsplit

from ..errors import NODE_FAILURES, Action, DisqoError, Unanswered, Unreachable, action, broke, code
from .connection import Endpoint
from .node import ANSWER_TIME, Aside, Command, Node, Release
from .pauses import jitter
from .ranks import Ranks

log = logging.getLogger("disqo")

DEFAULT_PORT = 7711

_FIRST_PAUSE = 0.1  # seconds until a node is probed after its first failure
_LONGEST_PAUSE = 2.0  # the same after many
_STALL_PAUSE_MAX = 3.0  # seconds that are added if the node has kept a call waiting
_MANY_FAILURES = 16  # after so many in a row, there is another line in the log, and new connections are made
_RECONNECT_AGAIN = 1.0  # seconds between two new connections to an address whose node says LEAVING
_GREETING_TIME = 1.5  # seconds for which a call waits for a new connection, if another node could take the command
_PROBE_WAIT = 0.1  # seconds for which a call waits for the probes that it has started
_LIST_AGAIN = 10.0  # nodes are added and replaced while a client runs

_all: "weakref.WeakSet[Nodes]" = weakref.WeakSet()

T = TypeVar("T")


class Nodes:
    """Knows the nodes that the user named, and those that HELLO named.

    A node that fails is avoided: it is used only if all others fail too. That ends when it answers a probe, which runs
    in a thread of its own. So calls do not wait for the same frozen node again and again.

    With spread, Ranks gives the order. A discovered address must then answer a probe too, before it is preferred.
    """

    def __init__(self, addresses: Iterable[str], options: dict[str, Any], discover: bool = True,
                 spread: bool = False) -> None:
        self._options = options
        self._discover = discover
        self._ranks = Ranks() if spread else None
        self._needs_list = spread and discover  # until a node has answered
        self._preferred: Node | None = None  # with spread
        self._tidy_at = 0.0  # time.monotonic() when the idle connections to the other nodes are closed again
        self._pid = os.getpid()
        self._lock = threading.Lock()
        self._closed = False
        self._members: set[str] = set()  # the IDs in the latest reply to HELLO
        self._list_at = time.monotonic() + _LIST_AGAIN  # when a node is asked for the others; each greeting does too
        places = []
        for address in addresses:
            parts = urlsplit("//" + address)
            places.append((parts.hostname or "127.0.0.1", parts.port or DEFAULT_PORT))
        self._hosts = [host for host, _ in places]
        self._list = [Node(Endpoint(*place), options) for place in dict.fromkeys(places)]
        self._has_one_address = len(self._list) == 1
        _all.add(self)

    def first(self, ask: Callable[[Node], T], repeat: bool = True, skip: int = 0) -> T:
        """Call ask for one node after another until it raises none of NODE_FAILURES, and return its result.

        Without repeat, Unanswered ends the search. skip is how many working nodes are passed over at first.
        """
        if self._needs_list:  # so that even a client's only command goes to its own node
            self._first(lambda node: self.run(node, [], ANSWER_TIME), True, 0)
        return self._first(ask, repeat, skip)

    def _first(self, ask: Callable[[Node], T], repeat: bool, skip: int) -> T:
        tried: list[Node] = []
        error: DisqoError = Unreachable("no node is known")
        one_works = False
        self._start_probes()
        self._close_others()
        while True:
            left = [node for node in self._in_order(skip) if node not in tried]
            if not left or (one_works and left[0].avoided):
                raise error
            node = left[0]
            tried.append(node)
            try:
                return ask(node)
            except Unanswered as e:
                if not repeat:
                    raise
                error = e
            except Unreachable as e:
                if not isinstance(error, Unanswered):  # the caller must learn that the command may have run
                    error = e
            one_works = one_works or not node.avoided

    def run_anywhere(self, commands: Sequence[Command], limit: float, repeat: bool = True) -> list[Any]:
        """Run commands as first and run do. If a full node refuses them all, they go to the next one."""
        refused: list[Any] = []

        def ask(node: Node) -> list[Any]:
            replies = self.run(node, commands, limit, repeat=repeat)
            if replies and all(action(reply) is Action.PASS_FULL_NODE for reply in replies):
                refused[:] = replies
                raise Unreachable(f"{node.address}: {replies[0]}")
            return replies

        try:
            return self.first(ask, repeat)
        except Unreachable:
            if not refused:
                raise
            return refused

    def each(self, ask: Callable[[Node], T]) -> list[T | None]:
        """Return what ask returns for each working node, and None for each other. It is an error if none answers."""
        answers = dict([self.first(lambda node: (node, ask(node)))])
        nodes = self._in_order()
        for node in nodes:
            if node not in answers and not node.avoided:
                try:
                    answers[node] = ask(node)
                except NODE_FAILURES:
                    continue
        # A node can have a configured and a discovered address.
        silent = {node.identity for node in nodes} - {node.identity for node in answers}
        return [*answers.values(), *[None] * len(silent)]

    def has_hidden(self) -> bool:
        """Whether each() misses nodes because discovery is off, as behind a load balancer."""
        return not self._discover and not self._members <= {node.identity for node in self._list}

    def _in_order(self, skip: int = 0) -> list[Node]:
        """Return the configured nodes that work, then the discovered ones, then the avoided ones.

        With spread, those that work are in the order of their ranks, but the untried ones come after the others.
        """
        with self._lock:
            avoided = [n for n in self._list if n.avoided]
            working = [n for n in self._list if not n.avoided]
        failed = {n.identity for n in avoided}
        if self._ranks:
            working.sort(key=self._ranks.of)
            working.sort(key=lambda n: n.is_untried)
        else:
            working.sort(key=lambda n: (n.endpoint.discovered, n.identity in failed))
        avoided.sort(key=lambda n: (round(n.waited), n.endpoint.discovered))
        skip %= len(working) or 1
        return working[skip:] + working[:skip] + avoided

    def _close_others(self) -> None:
        """With spread, end the idle connections to all nodes but the preferred one.

        That is repeated from time to time, because a connection may have been in use, or have held a job. It then
        spares those that calls still need. So it does after a failure, when the preferred node may change often.
        """
        if not self._ranks:
            return
        preferred, *others = self._in_order()
        now = time.monotonic()
        has_moved = preferred is not self._preferred
        if not has_moved and now < self._tidy_at:
            return
        self._preferred = preferred
        self._tidy_at = now + _LIST_AGAIN
        is_calm = all(node.probe_at + _LIST_AGAIN < now for node in self._list if node.probe_at)
        for node in others:
            if has_moved and is_calm:
                node.pool.close()
            else:
                node.close_spare(keep=0)

    def run(self, node: Node, commands: Sequence[Command], limit: float,
            kept: list[Release] | None = None, repeat: bool = True,
            on_lost_reply: Callable[[Unanswered], None] = lambda _: None, asides: Sequence[Aside] = ()) -> list[Any]:
        """Run commands as Node.run does, and note whether the node answers.

        A configured address may be a load balancer. So if its connection breaks or its node is leaving, it gets a
        second one at once.
        """
        second_chance = not node.endpoint.discovered and not node.pool.failure
        reconnected = False
        unanswered: Unanswered | None = None
        asides = [*self._discovery(node), *asides]
        while True:
            start = time.monotonic()
            try:
                replies = node.run(commands, limit, kept, self._greeting_time(node, limit), asides, self._is_last(node))
            except NODE_FAILURES as e:
                self._learn(node)
                if isinstance(e, Unanswered):
                    unanswered = e
                    on_lost_reply(e)
                if reconnected or not second_chance or not (broke(e) or self._leaves_node_behind(node, e)):
                    self.avoid(node, e, 0 if broke(e) else max(time.monotonic() - start, node.pool.wasted))
                    raise unanswered or e
                node.pool.close_unused(0)
                if unanswered and not repeat:
                    raise
                reconnected = True
            else:
                if reconnected:
                    node.reconnect_at = 0.0  # other connections may still lead to the node that is leaving
                self._answered(node)
                return replies

    def _leaves_node_behind(self, node: Node, error: DisqoError) -> bool:
        """Whether a refusal is worth a new connection, because the only address may lead to further nodes."""
        now = time.monotonic()
        with self._lock:
            is_due = self._has_one_address and code(error.__cause__) == "LEAVING" and node.reconnect_at <= now
            if is_due:
                node.reconnect_at = now + _RECONNECT_AGAIN
            return is_due

    def subscribe(self, node: Node, channel: str | bytes) -> Any:
        """Subscribe as Node.subscribe does, and note if the node fails."""
        start = time.monotonic()
        try:
            return node.subscribe(channel, self._greeting_time(node, ANSWER_TIME), self._is_last(node))
        except Unreachable as e:
            self.avoid(node, e, time.monotonic() - start)
            raise

    def _is_last(self, node: Node) -> bool:
        """Whether a call must wait for a node's next attempt to connect, because the others would turn it away too."""
        return bool(node.pool.failure) and all(n.pool.pause_left for n in self._list if n is not node)

    def _discovery(self, node: Node) -> list[Aside]:
        """From time to time, return a HELLO that asks a node for the others."""
        now = time.monotonic()
        if not self._discover or self._list_at > now:
            return []
        self._list_at = now + _LIST_AGAIN
        return [Aside(("HELLO",), node.endpoint.note_hello)]

    def _greeting_time(self, node: Node, limit: float) -> float | None:
        """Return a short timeout for connecting if there is another node to try, and the user has set none."""
        if "socket_connect_timeout" in self._options or all(n is node or n.avoided for n in self._list):
            return None
        return min(limit, _GREETING_TIME)

    def avoid(self, node: Node, error: Exception, waited: float = 0) -> None:
        """Note that a node has failed, after so many seconds of waiting for it."""
        now = time.monotonic()
        with self._lock:
            node.waited = waited
            self._list = sorted(self._list, key=lambda n: n is node)
            if node.avoided and node.probe_at > now:
                return  # another call has noted it
            news = node.failures % _MANY_FAILURES == 0
            pause = min(_FIRST_PAUSE * 2 ** min(node.failures, 10), _LONGEST_PAUSE) + min(waited, _STALL_PAUSE_MAX)
            node.avoided = True
            node.probe_at = now + jitter(pause)
            node.failures += 1
            if news and node.failures > 1 and not node.endpoint.discovered:
                node.pool.close_unused(0)  # a load balancer may give the next connection another node
        if news:  # the copy has no traceback, which would look like a failure of the program
            log.warning("a node does not answer; it is avoided until it does: %s", error, exc_info=copy.copy(error))

    def _start_probes(self) -> None:
        """Probe the avoided nodes that are due. If all are avoided, the call itself tries them.

        With spread, the best node is probed too if it is untried. A call waits only for that probe, because the other
        addresses may be out of reach for good.
        """
        self.notice_fork()
        now = time.monotonic()
        with self._lock:
            self._closed = False
            if all(n.avoided for n in self._list):
                return
            due = [n for n in self._list if n.avoided and not n.probing and n.probe_at <= now]
            if self._ranks:
                best = min((n for n in self._list if not n.avoided), key=self._ranks.of)
                if best.is_untried and not best.probing:
                    due.append(best)
            for node in due:
                node.probing = True
        for node in due:
            probe = threading.Thread(target=self._probe, args=(node,), name="disqo-probe", daemon=True)
            waits = not (self._ranks and node.avoided)
            try:
                probe.start()
            except RuntimeError:  # the interpreter is shutting down, or has no threads left
                node.probing = False
                continue
            if waits:
                probe.join(max(0, now + _PROBE_WAIT - time.monotonic()))

    def _probe(self, node: Node) -> None:
        start = time.monotonic()
        try:
            node.run([("PING",)], ANSWER_TIME)
            with self._lock:
                node.avoided = False  # its failures count until it has answered a real command
        except DisqoError as e:
            self.avoid(node, e, time.monotonic() - start)
        finally:
            node.probing = False
            if self._closed:
                node.pool.close()

    def _answered(self, node: Node) -> None:
        """Note that a node works."""
        self._learn(node)
        with self._lock:
            node.failures, node.avoided = 0, False
            self._needs_list = False

    def _learn(self, source: Node) -> None:
        """Replace the discovered nodes with those that a node has just named."""
        members, source.endpoint.members = source.endpoint.members, None
        if members is None:
            return
        self._members = set(members.values())
        if not self._discover:
            return
        with self._lock:
            self._list_at = time.monotonic() + _LIST_AGAIN
            if self._ranks:
                self._ranks.healthy = source.endpoint.healthy
            new = dict(members)
            nodes = []
            for node in self._list:
                at = node.endpoint
                if not at.discovered or node is source or members.get((at.host, at.port)) == at.id:
                    nodes.append(node)
                    new.pop((at.host, at.port), None)
                else:
                    node.pool.close()
            for (host, port), id in new.items():
                names = list(dict.fromkeys([*self._hosts, host]))
                nodes.append(Node(Endpoint(host, port, discovered=True, id=id, names=names), self._options))
            self._list = nodes

    def close(self) -> None:
        """End all connections. The next call makes new ones."""
        self.notice_fork()
        with self._lock:
            self._closed = True
            for node in self._list:
                node.pool.close()

    def notice_fork(self) -> None:
        """Make the nodes usable in a child process. Each call checks this, because a fork from C runs no hooks."""
        if self._pid != os.getpid():
            self._lock = threading.Lock()
            for node in self._list:
                node.forget_connections()
            if self._ranks:
                self._ranks.draw()
            self._pid = os.getpid()


def _after_fork() -> None:
    for nodes in list(_all):
        nodes.notice_fork()


os.register_at_fork(after_in_child=_after_fork)
