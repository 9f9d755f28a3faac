"""Adds jobs, and runs other commands."""

import math
import time
from collections.abc import Iterable, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, Self

import redis

from ._connections.adding import add_jobs
from ._connections.durations import Duration, seconds_of
from ._connections.keys import cancel, cancel_key, find, key_options
from ._connections.node import ANSWER_TIME, Command, Kept, Node, Release
from ._connections.nodes import Nodes
from ._connections.pauses import pauses
from ._connections.replies import fields
from ._connections.settings import Settings
from ._connections.url import from_environment, takes_url
from ._worker.handlers import waiting_for
from .errors import (NODE_FAILURES, Action, DisqoError, InvalidValue, Unreachable, WaitTimeout, action, own_errors,
                     refusal, temporary)
from .results import Outcome, outcome_of

Text = str | bytes

USUAL_TTL = 86400  # seconds; what the broker gives if the producer says nothing
SECONDS_MAX = 4294967295  # the longest TTL, 136 years
_SCAN_STEP = 1000
_SURVEY_PAUSE = 10.0  # seconds
_SILENT = b"incomplete: no answer from "
_WAIT_TIME = 5.0  # seconds; the longest wait of one WAITJOB. A node that hangs is noticed only after it.


def _unless_empty(key: Text | None) -> Text | None:
    return None if isinstance(key, (str, bytes)) and not key else key


def _may_be_copy(shown: dict[str, Any]) -> bool:
    """Whether another node may know the state of a job better. A node calls its copy of a queued job active."""
    return shown["state"] == b"active" and "worker-addr" not in shown and len(shown["nodes-delivered"]) > 1


def _cut_silent(reply: Any) -> tuple[Any, int]:
    """Return a reply to CLUSTER without its note about the nodes that have not answered, and their number."""
    last = reply[-1] if isinstance(reply, list) and reply else None
    if isinstance(last, bytes) and last.startswith(_SILENT):
        return reply[:-1], len(last[len(_SILENT):].split())
    return reply, 0


def _execute(nodes: Nodes, command: Command, limit: float) -> Any:
    """Return the reply of the first node that answers, or raise it if it is an error."""
    reply = nodes.run_anywhere([command], limit)[0]
    if isinstance(reply, Exception):
        raise reply
    return reply


class Client:
    """Speaks to the nodes of a cluster. Threads can share it.

    addresses are "host:port". While none of them works, the client uses the other nodes of the
    cluster, unless discover is False. With spread, it prefers a random node instead, so that many
    clients use all nodes. options are those of redis.Redis for connections: password,
    username, ssl, ssl_ca_certs and so on. decode_responses applies to execute; bodies and results
    are always bytes. The client connects when it is first used, and closes its connections when it
    is dropped. An empty address or option counts as not given.

    A URL can take the place of the addresses: "disqos://user:password@a:7711,b:7711?spread=true".
    An option beside it overrides that part of it, unless the option is None or empty.
    """

    @own_errors()
    @takes_url
    def __init__(self, *addresses: str, discover: bool = True, spread: bool = False, **options: Any) -> None:
        if spread not in (True, False, None, ""):
            raise InvalidValue(f"spread is True or False, not {spread!r}")
        self._options = {name: value for name, value in options.items() if value != ""}
        given = [address for address in map(str.strip, addresses) if address != ""]
        discover = bool(discover) or str(discover) == ""
        nodes = self._nodes = Nodes(given or ["127.0.0.1"], self._options, discover, bool(spread))
        self._held: dict[str, list[Release | None]] = {}  # see _getjob
        self._survey_at = 0.0  # time.monotonic() from which _survey asks the cluster again
        # A reference to self would keep the connections of a dropped client until the garbage collector runs.
        self._settings = Settings(lambda queue: _execute(nodes, ("QGET", queue), ANSWER_TIME))

    @classmethod
    def from_env(cls, **options: Any) -> Self:
        """Return a client for the URL in DISQO_URL, or for 127.0.0.1:7711. options override parts of the URL."""
        return cls(from_environment(), **options)

    def close(self) -> None:
        """End all connections."""
        self._nodes.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def add(
        self, queue: Text, body: Text, *,
        delay: Duration = 0,
        retry: Duration | None = None,
        ttl: Duration | None = None,
        priority: int | None = None,
        maxtries: int | None = None,
        backoff: tuple[Duration, Duration] | None = None,
        maxlen: int | None = None,
        unique: Text | None = None,
        unique_for: Duration | None = None,
        replicate: int | None = None,
        sync: int | None = None,
        asynchronous: bool = False,
        timeout: Duration = 5,
        repeat: bool = False,
        keep: Duration | None = None,
        group: Text | None = None,
        followup: bool = False,
        replace: bool = False,
        max_delay: Duration | None = None,
    ) -> str:
        """Add a job, and return its id. The options are those of add_many."""
        ids = self.add_many(
            queue, [body], delay=delay, retry=retry, ttl=ttl, priority=priority,
            maxtries=maxtries, backoff=backoff, maxlen=maxlen, unique=unique, unique_for=unique_for,
            replicate=replicate, sync=sync, asynchronous=asynchronous, timeout=timeout, repeat=repeat, keep=keep,
            group=group, followup=followup, replace=replace, max_delay=max_delay)
        return ids[0]

    @own_errors()
    def add_many(
        self, queue: Text, bodies: Iterable[Text], *,
        delay: Duration = 0,
        retry: Duration | None = None,
        ttl: Duration | None = None,
        priority: int | None = None,
        maxtries: int | None = None,
        backoff: tuple[Duration, Duration] | None = None,
        maxlen: int | None = None,
        unique: Text | None = None,
        unique_for: Duration | None = None,
        replicate: int | None = None,
        sync: int | None = None,
        asynchronous: bool = False,
        timeout: Duration = 5,
        repeat: bool = False,
        keep: Duration | None = None,
        group: Text | None = None,
        followup: bool = False,
        replace: bool = False,
        max_delay: Duration | None = None,
    ) -> list[str]:
        """Add several jobs in one round trip, and return their ids.

        The options are those of ADDJOB. Times are seconds or timedelta, and are rounded up.

        delay: queue the jobs after this time.
        retry: how long a worker may be silent before another one gets its job; 0: never.
        ttl: how long a job exists, even if nobody has done it. The default is the delay, plus the
            TTL of the queue (QSET) or a day.
        priority: 0 for the most urgent jobs. The default is 1024.
        maxtries: after how many failures a job is dead. The default is never.
        backoff: the pause after the first failure, which doubles with each, and the longest one.
        maxlen: refuse a job with QueueFull if the queue has so many.
        unique: a key. If the queue has a job with it, add nothing, and return the id of that job.
            After a lost reply, another node is asked. Only unique_for makes that safe: without it,
            the key is free as soon as the job is done.
        unique_for: how long the key stays taken, even if the job is done by then.
        replicate, sync: how many nodes hold a job, and how many do before this call returns.
        asynchronous: return before other nodes hold the jobs.
        timeout: how long the broker tries to get the copies.
        repeat: try another node if the first one does not answer. So jobs may be added twice.
        keep: how long the broker keeps a job after its end, with its outcome and result, for wait.
        group: a key of 1 to 512 bytes, for example of a customer. QSET says whether the groups of a
            queue take turns, keep their order, or have limits.
        followup: the jobs continue accepted work, so the quotas of QSET count them but do not refuse them.
        replace: add the job in place of the one that has the key in unique. If that one runs, it may finish,
            but is not retried. After a lost reply, another node is asked only with repeat, because
            the repetition could replace a later job.
        max_delay: with replace, queue the job at the latest so long after the first of those that it replaces.

        If jobs are refused, the error is an AddError. If the reply is lost, it is Unanswered, and
        the jobs may have been added. It is both if the broker itself cannot tell.
        """
        unique = _unless_empty(unique)
        words = self._job_options(
            queue, delay=delay, retry=retry, ttl=ttl, priority=priority, maxtries=maxtries, backoff=backoff,
            maxlen=maxlen, unique=unique, unique_for=unique_for, replicate=replicate, sync=sync, keep=keep,
            group=group, replace=replace, max_delay=max_delay)
        if asynchronous:
            words.append("ASYNC")
        timeout = seconds_of(timeout)
        ms = math.ceil(timeout * 1000)
        commands = [("ADDJOB", queue, body, ms, *words) for body in bodies]
        if unique is not None and len(commands) > 1:
            raise InvalidValue("unique is for one job: use add for each")
        if not commands:
            return []
        is_safe_to_repeat = unique is not None and not replace
        replies = self._add_jobs(commands, followup, limit=timeout + ANSWER_TIME, repeat=repeat or is_safe_to_repeat)
        refused = [r for r in replies if isinstance(r, Exception)]
        if refused:
            ids = [None if isinstance(r, Exception) else r.decode() for r in replies]
            worst = next((r for r in refused if action(r) is Action.REPEAT_WITH_KEY), refused[0])
            raise refusal(worst, ids) from worst
        return [r.decode() for r in replies]

    def _job_options(
        self, queue: Text, *, delay: Duration = 0, retry: Duration | None = None, ttl: Duration | None = None,
        priority: int | None = None, maxtries: int | None = None,
        backoff: tuple[Duration, Duration] | None = None, maxlen: int | None = None,
        unique: Text | None = None, unique_for: Duration | None = None, replicate: int | None = None,
        sync: int | None = None, keep: Duration | None = None, group: Text | None = None,
        replace: bool = False, max_delay: Duration | None = None,
    ) -> list[Text | int]:
        """Return the words of ADDJOB or SCHEDULE for the options of add_many."""
        unique = _unless_empty(unique)
        group = _unless_empty(group)
        if delay and ttl is None:
            ttl = min(seconds_of(delay) + self._settings.for_add(queue).get("ttl", USUAL_TTL), SECONDS_MAX)
        words: list[Text | int] = []
        for name, duration in (("DELAY", delay or None), ("RETRY", retry), ("TTL", ttl), ("KEEP", keep)):
            if duration is not None:
                words += [name, math.ceil(seconds_of(duration))]
        for name, number in (
            ("PRIORITY", priority), ("MAXTRIES", maxtries), ("MAXLEN", maxlen),
            ("REPLICATE", replicate), ("SYNC", sync),
        ):
            if number is not None:
                words += [name, number]
        if backoff is not None:
            if not isinstance(backoff, (tuple, list)) or len(backoff) != 2:
                raise InvalidValue(f"backoff is the first and the longest pause, not {backoff!r}")
            words += ["BACKOFF", math.ceil(seconds_of(backoff[0])), math.ceil(seconds_of(backoff[1]))]
        words += key_options(unique, seconds_of(unique_for), replace, seconds_of(max_delay))
        if group is not None:
            words += ["GROUP", group]
        return words

    def _add_jobs(self, commands: Sequence[Command], followup: bool, limit: float, repeat: bool) -> list[Any]:
        """Run ADDJOBs, and return their replies."""
        asides = self._settings.refresh({command[1] for command in commands})
        if followup:
            commands = [(*command, "FOLLOWUP") for command in commands]
        return add_jobs(self._nodes, commands, limit, repeat, asides)

    @own_errors()
    def find(self, queue: Text, key: Text) -> str | None:
        """Return the id of the unfinished job with a key, or None. A dead job is unfinished.

        If a fault has left several, it is the newest. If a silent node may have the job, the error is Unanswered.
        """
        return next(iter(find(self._nodes, queue, key)), None)

    @own_errors()
    def cancel(self, job: str) -> bool:
        """Delete the job with this id unless it has finished, and return whether it was deleted.

        Its handler learns of that within about five seconds. If the outcome is not certain, the error is Unanswered.
        """
        return cancel(self._nodes, [job])

    @own_errors()
    def cancel_key(self, queue: Text, key: Text) -> bool:
        """Cancel all unfinished jobs with a key, and return whether there were any."""
        return cancel_key(self._nodes, queue, key)

    @own_errors()
    def progress(self, job: str) -> str | None:
        """Return what the handler of the job with this id has last said with Job.progress, or None."""
        text = self._show_at_owner(job).get("progress")
        return text.decode(errors="replace") if text else None

    def _show_at_owner(self, job: str) -> dict[str, Any]:
        """Return the latest fields of a job, which a copy may lack. There are none if no node has the job."""
        return fields(_execute(self._nodes, ("SHOW", job, "FULL", "CLUSTER"), ANSWER_TIME) or [])

    def settings(self, queue: Text) -> dict[str, Any]:
        """Return what QSET has set for a queue, by the names of QGET. It may be five seconds old."""
        return self._settings.of(queue)

    def show(self, job: str, *, local: bool = False) -> dict[str, Any] | None:
        """Return the fields of SHOW FULL for the job with this id, or None if no node has it.

        The client's own node answers if it knows the job's state, so a frozen node delays only the search for other
        jobs. With local, there is no such search, and the state may be that of a copy.
        """
        shown = self._show_copy(job, local)
        if local or not shown:
            return shown
        if _may_be_copy(shown):
            try:
                shown = self._show_at_owner(job)
            except DisqoError as e:
                raise DisqoError(f"cannot show job {job}: {e}") from e
        if not shown or shown["state"] == b"acked":  # the job has ended, but a holder that is down does not know yet
            return None
        if shown["state"] == b"delayed":  # only CLUSTER tells these apart
            shown["state"] = b"active"
        return shown

    def _show_copy(self, job: str, local: bool = False) -> dict[str, Any] | None:
        """Return the fields of the nearest copy of a job. That is enough for a worker, which needs only its options."""
        reply = self._tell("SHOW", [job], "FULL", "LOCAL")[0]
        if reply is None and not local:
            reply = self._show_elsewhere(job)
        if isinstance(reply, Exception):
            raise DisqoError(f"cannot show job {job}: {reply}") from reply
        return fields(reply) if reply else None

    def _show_elsewhere(self, job: str) -> Any:
        try:
            return _execute(self._nodes, ("SHOW", job, "FULL", "CLUSTER"), ANSWER_TIME)
        except DisqoError as e:
            return e

    @own_errors()
    def wait(self, job: str, timeout: Duration | None = None) -> Outcome:
        """Wait until the job with this id has ended, and return its outcome.

        It changes to another node if one is lost, and outlasts outages. Add the job with keep:
        otherwise it is gone if it ends while no node knows of the wait.

        After timeout seconds, the error is WaitTimeout, or that of the nodes if none answers.
        """
        timeout = seconds_of(timeout)
        end = math.inf if timeout is None else time.monotonic() + timeout
        waits = pauses()
        while True:
            try:
                with waiting_for(job):
                    reply = self._wait_once(job, end)
            except NODE_FAILURES:
                if time.monotonic() >= end:
                    raise
                time.sleep(max(0, min(next(waits), end - time.monotonic())))
                continue
            if reply:
                return outcome_of(reply)
            if time.monotonic() >= end:
                raise WaitTimeout(f"job {job} has not ended within {timeout} s")
            waits = pauses()

    def _wait_once(self, job: str, end: float) -> Any:
        """Return the reply to WAITJOB of the first node that can give one."""
        def ask(node: Node) -> Any:
            seconds = max(0.001, min(end - time.monotonic(), _WAIT_TIME))  # 0 would be no limit
            command = ("WAITJOB", job, math.ceil(seconds * 1000), "WITHRESULT")
            reply = self._nodes.run(node, [command], seconds + ANSWER_TIME)[0]
            if temporary(reply):
                raise Unreachable(f"{node.address}: {reply}") from reply
            return reply

        reply = self._nodes.first(ask)
        if isinstance(reply, Exception):
            raise DisqoError(f"cannot wait for job {job}: {reply}") from reply
        return reply

    @own_errors()
    def execute(self, *command: Text | int, limit: float = ANSWER_TIME) -> Any:
        """Run any command at one of the nodes, and return its reply. Texts are bytes by default.

        If a node does not reply within limit seconds, the next one is asked. So the command may
        run twice.
        """
        return self._decoded(_execute(self._nodes, command, limit))

    def _decoded(self, reply: Any) -> Any:
        """Apply decode_responses. The connections do not, because the package itself needs bytes."""
        if not self._options.get("decode_responses"):
            return reply
        if isinstance(reply, bytes):
            return reply.decode(self._options.get("encoding", "utf-8"), self._options.get("encoding_errors", "strict"))
        if isinstance(reply, dict):
            return {self._decoded(name): self._decoded(value) for name, value in reply.items()}
        return [self._decoded(part) for part in reply] if isinstance(reply, list) else reply

    def _getjob(self, queues: Sequence[Text], count: int, seconds: float, held: bool) -> Any:
        """Return the reply to GETJOB, with counters and tokens. It waits for a job.

        A held job returns to its queue when its connection ends. So nothing else uses that
        connection until _release() was called for all jobs that came with it.
        """
        words: list[Text | int] = ["COUNT", count, "WITHCOUNTERS", "WITHTOKEN", "WITHTRIES", "WITHKICKS"]
        words += ["TIMEOUT", math.ceil(seconds * 1000)] if seconds else ["NOHANG"]
        words += ["HELD", "WITHCRASHES"] if held else []
        words += ["FROM", *queues]
        return self._nodes.first(partial(self._get, words=words, seconds=seconds, held=held))

    def _get(self, node: Node, words: Command, seconds: float, held: bool) -> Any:
        node.close_spare()
        kept: list[Release] = []
        reply = self._nodes.run(node, [["GETJOB", *words]], seconds + ANSWER_TIME, kept if held else None)[0]
        self._hold(reply if isinstance(reply, list) else [], kept)
        if temporary(reply):
            raise Unreachable(f"{node.address}: {reply}") from reply
        if isinstance(reply, Exception):
            raise reply
        return reply

    def _hold(self, rows: list[Any], kept: list[Release]) -> None:
        """If GETJOB has kept its connection, let that last until the jobs in these rows are released."""
        if not kept:
            return
        if not rows:
            kept[0]()
        # Each job takes one element when it ends. The last one finds the function.
        ends = [*kept, *[None] * (len(rows) - 1)]
        self._held.update((f"{row[1].decode()}:{row[8]}", ends) for row in rows)

    def _release(self, job: str) -> None:
        """Note that a job is not held any more."""
        ends = self._held.pop(job, None)
        release = ends.pop() if ends else None
        if release:
            release()

    def _keep_alive(self, jobs: Iterable[str]) -> None:
        """Keep load balancers from closing the connections that hold these jobs."""
        for kept in {kept for job in jobs for kept in self._held.get(job, [])[:1]}:
            if isinstance(kept, Kept):
                kept.ping()

    def _subscribe(self, channel: Text) -> Any:
        """Return a redis.client.PubSub of the first node that answers."""
        return self._nodes.first(partial(self._nodes.subscribe, channel=channel))

    @own_errors()
    def _pipeline(self, commands: Sequence[Command], *, limit: float = ANSWER_TIME, repeat: bool = True) -> list[Any]:
        """Run commands in one round trip at the first node that answers within limit seconds.

        Error replies are returned, not raised. Without repeat, no second node is asked if the
        first one may have executed the commands.
        """
        return self._nodes.run_anywhere(commands, limit, repeat)

    def _everywhere(self, commands: Sequence[Command], *, limit: float = ANSWER_TIME) -> list[list[Any] | None]:
        """Run commands at each node, and return its replies, or None if it does not answer or is avoided.

        Error replies are returned, not raised. It is an error if no node answers.
        """
        return self._nodes.each(lambda node: self._nodes.run(node, commands, limit))

    def _survey(self, *command: Text | int) -> list[list[Any] | None]:
        """Run a read of a queue with LOCAL as _everywhere does, and with CLUSTER for nodes without a known address.

        After a failure, CLUSTER is left out for a while, so that a frozen node does not delay one call after another.
        """
        answers = self._everywhere([(*command, "LOCAL")])
        if not self._nodes.has_hidden():
            return answers
        if time.monotonic() < self._survey_at:
            return [*answers, None]
        [reply] = self._pipeline([(*command, "CLUSTER")])
        if temporary(reply):
            self._survey_at = time.monotonic() + _SURVEY_PAUSE
        reply, silent = _cut_silent(reply)
        return [*answers, None if isinstance(reply, Exception) else [reply], *[None] * silent]

    def _scan(self, queue: Text, *states: str, most: int) -> list[dict[str, Any]]:
        """Return the fields of a queue's jobs in these states, up to most from each node that answers."""
        words = ["COUNT", str(_SCAN_STEP), "REPLY", "all", *[word for state in states for word in ("STATE", state)]]

        def scan_node(node: Node, scope: str = "LOCAL") -> list[Any]:
            cursor, rows = b"0", []
            while True:
                reply = self._nodes.run(node, [("JSCAN", cursor, "QUEUE", queue, *words, scope)], ANSWER_TIME)[0]
                if isinstance(reply, Exception):
                    raise reply
                cursor = reply[0]
                rows += reply[1]
                if int(cursor) == 0 or len(rows) >= most:
                    return rows[:most]

        pages = self._nodes.each(scan_node)
        if self._nodes.has_hidden() and time.monotonic() >= self._survey_at:
            with suppress(redis.ResponseError):
                pages.append(self._nodes.first(partial(scan_node, scope="CLUSTER")))
        jobs = (fields(row) for rows in pages for row in rows or [])
        return list({job["id"]: job for job in jobs}.values())

    def _tell(
        self, command: str, jobs: Sequence[str], *words: Text | int,
        limit: float = ANSWER_TIME,
    ) -> list[Any]:
        """Run ACKJOB, NACK, BURY, WORKING or SHOW for each job, and return the replies, with errors.

        Any node passes the command on to the job's owner. Another node is asked only after a temporary error.
        """
        return self._tell_each([(command, job, *words) for job in jobs], limit)

    def _tell_each(self, commands: Sequence[Command], limit: float) -> list[Any]:
        """Run commands as _tell does."""
        replies: dict[int, Any] = {}
        pending = list(range(len(commands)))

        def ask(node: Node) -> None:
            replies.update(zip(pending, self._nodes.run(node, [commands[i] for i in pending], limit)))
            pending[:] = [i for i in pending if temporary(replies[i])]
            if pending:
                raise Unreachable(f"{node.address}: {replies[pending[0]]}")

        try:
            self._nodes.first(ask)
        except DisqoError as e:
            return [replies.get(i, e) for i in range(len(commands))]
        return [replies[i] for i in range(len(commands))]
