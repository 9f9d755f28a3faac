"""How the package notices that a broker is too old for an option."""

import functools
import logging
from typing import Any

from .errors import code

log = logging.getLogger("disqo")


def too_old(reply: Any) -> bool:
    """Whether a command was refused because a node does not know one of its options. It has then changed nothing.

    Commands that take several jobs mistake an unknown option for an id.
    """
    return isinstance(reply, Exception) and (code(reply) in ("OLDNODE", "BADID") or "syntax error" in str(reply))


@functools.lru_cache(maxsize=64)
def warn_of_old_node(consequence: str) -> None:
    """Log what does not work yet, once in each process."""
    log.warning("Disqo: until all nodes are upgraded to version 0.4, %s", consequence)
