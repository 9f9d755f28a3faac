"""How the package notices that a broker is too old for an option."""

import functools
import logging
from typing import Any, Sequence

from ..errors import code

log = logging.getLogger("disqo")

_SENT_WITH_LOCAL = ("SHOW", "QPEEK", "QSTAT", "JSCAN", "QPURGE")


def too_old(reply: Any) -> bool:
    """Whether a command was refused because a node does not know one of its options. It has then changed nothing.

    Commands that take several jobs mistake an unknown option for an id.
    """
    return isinstance(reply, Exception) and (code(reply) in ("OLDNODE", "BADID") or "syntax error" in str(reply))


def lacks_local(command: Sequence[Any], reply: Any) -> bool:
    """Whether a command was refused for its last word LOCAL. Version 0.4 covers one node without that word."""
    return (isinstance(reply, Exception) and command[0] in _SENT_WITH_LOCAL and command[-1] == "LOCAL"
            and str(reply).startswith(("syntax error", "wrong number of arguments")))


@functools.lru_cache(maxsize=64)
def warn_of_old_node(consequence: str) -> None:
    """Log what does not work yet, once in each process."""
    log.warning("Disqo: until all nodes are upgraded to version 0.4, %s", consequence)
