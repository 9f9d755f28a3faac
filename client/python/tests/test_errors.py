"""Every error is a DisqoError, and still of the class that released programs catch."""

import logging
import pickle
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import redis
from broker import Broker
from test_failures import raising, work

import disqo


def test_errors_keep_their_released_classes(tmp_path: Path) -> None:
    broker = Broker(tmp_path / "broker", None, "--requirepass", "right")
    client, stranger = (disqo.Client(broker.address, password=password) for password in ("right", None))
    wrong: Any = object()
    cases: list[tuple[type, Callable[[], object]]] = [
        (redis.ResponseError, lambda: client.execute("NONSENSE")),
        (redis.ResponseError, lambda: client._getjob(["q"], -1, 0, False)),
        (redis.AuthenticationError, lambda: stranger.add("q", "x")),
        (redis.AuthenticationError, disqo.Worker(stranger, "q", print).run),
        (redis.RedisError, lambda: disqo.Client(broker.address, password="wrong").execute("PING")),
        (Exception, lambda: disqo.Client(broker.address, password="wrong")._subscribe("news")),
        (redis.DataError, lambda: client.add("q", wrong)),
        (UnicodeEncodeError, lambda: client.add("q", "\udcff")),
        (TypeError, lambda: client.add("q", "x", retry=wrong)),
        (TypeError, lambda: disqo.Client(nonsense=1)),
        (TypeError, lambda: disqo.Worker(client, "q", wrong)),
        (TypeError, lambda: disqo.Worker(client, wrong, print)),
        (ValueError, lambda: disqo.Client("127.0.0.1:port")),
        (ValueError, lambda: client.add("q", "x", unique_for=1)),
        (ValueError, lambda: disqo.Postpone(float("inf"))),
    ]
    try:
        broker.start()
        for released, call in cases:
            with pytest.raises(disqo.DisqoError) as raised:
                call()
            for error in raised.value, pickle.loads(pickle.dumps(raised.value)):
                assert isinstance(error, released) and isinstance(error, disqo.DisqoError), error
        [reply] = client._pipeline([("NONSENSE",)])
        assert isinstance(reply, redis.ResponseError) and isinstance(reply, disqo.DisqoError)
    finally:
        broker.stop()


def test_log_records_carry_the_exception(broker: Broker, caplog: pytest.LogCaptureFixture) -> None:
    error = ValueError("no recipient")
    with disqo.Client(broker.address) as client:
        jobs = client.add_many("q", "ab", maxtries=1)
        work(client, "q", raising(error))
        work(client, "q", lambda job: job.set_result(object()))
    errors = [record for record in caplog.records if record.levelno == logging.ERROR]
    first, second = (next(record.exc_info for record in errors if job in record.getMessage()) for job in jobs)
    assert first and first[1] is error and first[2]
    assert second and second[0] is TypeError
