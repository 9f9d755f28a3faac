"""A reason has the error on its first line, and then the traceback."""

from collections.abc import Callable

import pytest
from broker import Broker
from test_failures import raising, work

import disqo
from disqo._worker.reasons import with_trace

KINDS = [ValueError, disqo.Bury, disqo.Fail]


def fail_once(broker: Broker, handle: Callable[[disqo.Job], object]) -> str:
    """Let a job fail, and return its reason, which must be valid UTF-8."""
    with disqo.Client(broker.address) as client:
        job = client.add("q", "x", maxtries=1, keep=600)
        work(client, "q", handle)
        reason: str = broker.show(job)[b"reason"].decode()
        assert client.wait(job) == disqo.Outcome("dead", reason=reason.partition("\n")[0])
    return reason


def descend(depth: int, error: Exception) -> None:
    """Raise an error below many frames. They alternate, because Python folds equal ones."""
    if depth == 0:
        raise error
    (lambda: descend(depth - 1, error))()


@pytest.mark.parametrize("kind", KINDS)
def test_error_then_traceback(broker: Broker, kind: type[Exception]) -> None:
    line, trace = fail_once(broker, raising(kind("a\r\nb\n\udcff"))).split("\n", 1)
    assert line == f"{kind.__name__}: a b \\udcff"
    assert trace.startswith("Traceback") and "in handle" in trace


@pytest.mark.parametrize("message", ["no", "€" * 9000, "€\n" * 9000], ids=["short", "long", "many lines"])
def test_the_nearest_frames_survive(broker: Broker, message: str) -> None:
    reason = fail_once(broker, lambda _: descend(100, ValueError(message)))
    line, trace = reason.split("\n", 1)
    assert line.startswith(f"ValueError: {message[0]}") and len(line.encode()) <= 512
    assert trace.startswith("  ...\n  File") and "raise error" in trace
    assert 7900 < len(reason.encode()) <= 8192


def test_an_error_without_a_traceback_is_one_line() -> None:
    assert with_trace("a\nb", "") == "a b"
