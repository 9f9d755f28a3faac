"""The form of replies that several commands share."""

from typing import Any, Dict, List


def fields(reply: List[Any]) -> Dict[str, Any]:
    """Return the fields in a reply of SHOW or QGET by their names."""
    return {name.decode(): value for name, value in zip(reply[::2], reply[1::2])}
