"""Jobs by their keys: the options of ADDJOB for one, and how its job is found and cancelled."""

import math
import re
from collections.abc import Sequence

from ..errors import DisqoError, InvalidType, InvalidValue, Unanswered, code, temporary
from .node import ANSWER_TIME, Node
from .nodes import Nodes

Text = str | bytes

_ID = re.compile(r"D-[0-9a-f]{8}-[A-Za-z0-9+/]{24}-[0-9a-f]{4}")
_UNFINISHED = ("STATE", "queued", "STATE", "delayed", "STATE", "active", "STATE", "dead")
_SEARCHES_MAX = 3  # for the job of a key that is replaced again and again


def key_options(key: Text | None, seconds: float | None, replace: bool, max_delay: float | None) -> list[Text | int]:
    """Return UNIQUE and the options that depend on it. seconds is for FOR."""
    if isinstance(replace, (str, bytes)) and replace:
        raise InvalidType(f"replace is True or False, not {replace!r}: give the key as unique")
    if max_delay is not None and not replace:
        raise InvalidValue("max_delay limits how long replace can postpone a job: add replace=True")
    if key is None:
        if seconds is not None or replace:
            raise InvalidValue(f"{'replace' if replace else 'unique_for'} needs a key: unique")
        return []
    if not replace:
        return ["UNIQUE", key] if seconds is None else ["UNIQUE", key, "FOR", math.ceil(seconds)]
    if seconds is not None:
        raise InvalidValue("replace always adds a job, and unique_for would prevent that: choose one of them")
    if max_delay is None:
        return ["UNIQUE", key, "REPLACE"]
    if max_delay < 0:
        raise InvalidValue(f"max_delay is a number of seconds from 0, not {max_delay}")
    return ["UNIQUE", key, "REPLACE", "MAXDELAY", math.ceil(max_delay)]


def find(nodes: Nodes, queue: Text, key: Text) -> list[str]:
    """Return the ids of the unfinished jobs with a key, the newest first. An empty list is certain."""
    if not key:
        raise InvalidValue(f"a key is a text of at least one byte, not {key!r}")
    jobs, gap = nodes.first(lambda node: _scan(nodes, node, queue, key))
    if gap and not jobs:
        raise Unanswered(f"cannot tell whether a job has the key {key!r}; try again later: {gap}")
    return [job for _, job in sorted(set(jobs), reverse=True)]


def _scan(nodes: Nodes, node: Node, queue: Text, key: Text) -> tuple[list[tuple[int, str]], str]:
    """Return the creation time and id of each job, and what the node says about those that did not answer."""
    jobs: list[tuple[int, str]] = []
    gap = ""
    cursor = b"0"
    while True:
        command = ("JSCAN", cursor, "QUEUE", queue, "UNIQUE", key, *_UNFINISHED, "REPLY", "all", "CLUSTER")
        reply = nodes.run(node, [command], ANSWER_TIME)[0]
        if temporary(reply):
            return jobs, str(reply)
        if isinstance(reply, Exception):
            raise reply
        cursor, rows, *notes = reply
        for row in (*rows, *notes):
            if isinstance(row, list):
                job = dict(zip(row[::2], row[1::2]))
                jobs.append((int(job[b"ctime"]), job[b"id"].decode()))
            else:
                gap = row.decode() if isinstance(row, bytes) else str(row)
        if int(cursor) == 0:
            return jobs, gap


def cancel(nodes: Nodes, jobs: Sequence[str]) -> bool:
    """Delete the jobs that are unfinished, and return whether there were any."""
    for job in jobs:
        if not isinstance(job, str) or not _ID.fullmatch(job):
            raise InvalidValue(f"{job!r} is not the id of a job; for a key, use cancel_key")
    lost: list[Unanswered] = []
    command = ("DELJOB", *jobs, "UNFINISHED", "CLUSTER")
    reply = nodes.first(lambda node: nodes.run(node, [command], ANSWER_TIME, on_lost_reply=lost.append))[0]
    if code(reply) == "INCOMPLETE":
        raise Unanswered(f"the job may not be cancelled; try again later: {reply}") from reply
    if isinstance(reply, Exception):
        raise reply
    if lost and not reply:
        raise Unanswered(f"the job has ended, perhaps through a cancellation whose reply was lost: {lost[0]}")
    return bool(reply)


def cancel_key(nodes: Nodes, queue: Text, key: Text) -> bool:
    """Cancel the unfinished jobs with a key, and return whether there were any."""
    for _ in range(_SEARCHES_MAX):
        jobs = find(nodes, queue, key)
        if not jobs:
            return False
        if cancel(nodes, jobs):
            return True
    raise DisqoError(f"the job with the key {key!r} was replaced each time before it could be cancelled; try again")
