"""A worker for TestRules. Arguments: node, and "strict" or "turns". The body of a job says how it ends."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parents[4] / "python"))

import disqo  # noqa: E402


def handle(job: disqo.Job) -> None:
    """End a job as its body says."""
    if job.body == b"fail":
        raise RuntimeError("busy")
    if job.body == b"late":
        raise disqo.Postpone(48 * 3600)


client = disqo.Client(sys.argv[1])
client.add("later", "", delay=48 * 3600)
disqo.Worker(client, ["a", "empty", "b"], handle, handlers=1, round_robin=sys.argv[2] == "turns").run()
