"""Helpers for the tests of steps."""

import json
from typing import Any

from broker import Broker, until


def add(broker: Broker, body: str, *options: Any) -> str:
    """Add a job with this very text."""
    return broker.run("ADDJOB", "default", body, 0, "KEEP", 600, *options).decode()


def steps_of(broker: Broker, job: str) -> dict[str, Any]:
    return json.loads(broker.show(job)[b"body"]).get("steps", {})


def when(broker: Broker, job: str, state: str) -> dict[bytes, Any]:
    """Wait until a job is in a state, and return its fields."""
    def shown() -> Any:
        words = broker.run("SHOW", job, "FULL", "CLUSTER")
        fields = dict(zip(words[::2], words[1::2]))
        return fields if fields[b"state"] == state.encode() else None

    return until(shown, f"the job is {state}", 30)


def is_save(command: Any) -> bool:
    return command[0] == "WORKING" and "BODY" in command
