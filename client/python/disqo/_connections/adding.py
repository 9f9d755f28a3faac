"""Sends ADDJOBs, and repeats those for which that is safe."""

import time
from collections.abc import Sequence
from typing import Any

from ..errors import NODE_FAILURES, Action, Unanswered, Unreachable, action, code
from .node import Aside, Command, Node
from .nodes import Nodes
from .pauses import pauses

_ATTEMPTS = 8  # the pauses between them take about 3.5 seconds
_ATTEMPTS_HERE = 3  # then other nodes are asked: this one may be cut off from them
_LONGEST_PAUSE = 1.0


def add_jobs(nodes: Nodes, commands: Sequence[Command], limit: float, repeat: bool,
             asides: Sequence[Aside] = ()) -> list[Any]:
    """Run ADDJOBs, and return their replies, with errors. It raises an error if no job's outcome is known.

    limit is how many seconds a reply may take; no repetition starts after that time. repeat says that the commands
    have a key, or may add duplicates.
    """
    elsewhere = {Action.OTHER_NODE, Action.PASS_FULL_NODE}
    here = {Action.REPEAT_HERE, Action.REPEAT_WITH_KEY} if repeat else {Action.REPEAT_HERE}
    replies: list[Any] = [None] * len(commands)
    pending = list(range(len(commands)))

    def note_lost(error: Unanswered) -> None:
        for i in pending:
            replies[i] = error

    def ask(node: Node) -> None:
        answers = nodes.run(node, [commands[i] for i in pending], limit, repeat=repeat, on_lost_reply=note_lost,
                            asides=asides)
        again = []
        for i, answer in zip(pending, answers):
            what = action(answer)
            # A later refusal must not hide that the job may have been added.
            if what is None or action(replies[i]) is not Action.REPEAT_WITH_KEY:
                replies[i] = answer
            if what in here or what in elsewhere:
                again.append(i)
        pending[:] = again
        for answer in answers if again else []:
            # The rest of a batch gets LEAVING on a closed connection. A load balancer may give the next one a node.
            if action(answer) in elsewhere and code(answer) != "LEAVING":
                if action(answer) is Action.OTHER_NODE:
                    nodes.avoid(node, answer)
                raise Unreachable(f"{node.address}: {answer}")

    end = time.monotonic() + limit
    for attempt, wait in enumerate(pauses(_LONGEST_PAUSE), 1):
        try:
            nodes.first(ask, repeat, skip=max(0, attempt - _ATTEMPTS_HERE))
        except NODE_FAILURES:
            if all(reply is None for reply in replies):
                raise
            break
        if not pending or attempt == _ATTEMPTS or time.monotonic() + wait > end:
            break
        time.sleep(wait)
    if all(isinstance(reply, Unanswered) for reply in replies):
        raise replies[0]
    return replies
