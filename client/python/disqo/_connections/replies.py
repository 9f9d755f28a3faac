"""The form of replies that several commands share."""

from typing import Any


def fields(reply: list[Any]) -> dict[str, Any]:
    """Return the fields in a reply of SHOW or QGET by their names."""
    return {name.decode(): value for name, value in zip(reply[::2], reply[1::2])}
