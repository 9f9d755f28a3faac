"""Keys, progress and cancellation with real workers of Celery."""

from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from broker import Broker, until
from kombu.exceptions import OperationalError
from test_groups import celery, job_ids, notes  # noqa: F401  celery is a fixture
from test_keys import lose_reply

import disqo

Start = Callable[..., Any]


@pytest.fixture
def start(celery: Start) -> Start:  # noqa: F811
    return lambda *nodes: celery(*nodes, module="keyed")


def test_a_task_gets_a_key(broker: Broker, start: Start, monkeypatch: pytest.MonkeyPatch) -> None:
    tasks, client = start(broker), disqo.Client(broker.address)
    tasks.routed.delay("k", "first")
    [first] = job_ids(broker, "celery")
    tasks.routed.delay("k", "duplicate")
    assert job_ids(broker, "celery") == [first] and client.cancel_key("celery", "k")

    tasks.reindex.apply_async(("1",), disqo_unique=7, countdown=3600)
    first = client.find("celery", "7")
    tasks.reindex.apply_async(("2",), disqo_unique=7, countdown=3600)
    [second] = job_ids(broker, "celery")
    assert first not in (None, second) and broker.show(second)[b"delay"] <= 600

    lose_reply(monkeypatch, "REPLACE")
    with pytest.raises(OperationalError, match="not sent again"):
        tasks.reindex.apply_async(("3",), disqo_unique=7)
    for options in {"disqo_replace": True}, {"disqo_unique": "k", "disqo_max_delay": 5}:
        with pytest.raises(ValueError, match="disqo_"):
            tasks.export.apply_async(**options)


def test_retries_and_steps_are_not_duplicates_of_their_task(broker: Broker, start: Start) -> None:
    tasks = start(broker, broker)
    (tasks.routed.si("k", "a", "celery") | tasks.routed.si("k", "b") | tasks.routed.si("k", "c")
     | tasks.routed.si("own", "d").set(countdown=3600)).delay()
    until(lambda: disqo.Client(broker.address).find("celery", "own"), "the last step has its own key")
    assert notes("k") == ["a try 0", "a try 1", "b try 0", "c try 0"]

    tasks.routed.delay("moves", "e", "other")
    [retry] = until(lambda: job_ids(broker, "other"), "the retry is in the other queue")
    assert broker.show(retry)[b"unique"] != b"moves"


def test_a_retry_does_not_displace_a_newer_task(broker: Broker, start: Start, tmp_path: Path) -> None:
    tasks, client = start(broker, broker), disqo.Client(broker.address)
    tasks.reindex.apply_async(("old", str(tmp_path / "go")), disqo_unique="page")
    until(lambda: notes("page"), "the old task runs")
    tasks.reindex.apply_async(("new",), disqo_unique="page", countdown=3600)
    new = client.find("celery", "page")
    (tmp_path / "go").touch()
    until(lambda: job_ids(broker, "celery") == [new], "only the new task is left")
    assert notes("page") == ["old"]


def test_a_task_reports_progress_until_it_loses_its_job(broker: Broker, start: Start, tmp_path: Path) -> None:
    tasks, client = start(broker, broker), disqo.Client(broker.address)
    for key in "cancelled", "buried":
        (tasks.export.si().set(disqo_unique=key) | tasks.routed.si("k", "next")).delay()
        until(lambda: client.progress(client.find("celery", key)) == "42%", "the progress shows")
    buried = client.find("celery", "buried")
    broker.run("BURY", buried)
    assert client.cancel_key("celery", "cancelled")
    until(lambda: notes("export").count("ends") == 2, "the tasks have ended")
    tasks.routed.delay("k", "last")
    until(lambda: notes("k") and job_ids(broker, "celery") == [buried], "a later task is done")
    assert (notes("export").count("begins"), notes("k")) == (2, ["last try 0"])
    assert "ERROR/MainProcess" not in (tmp_path / "w0.log").read_text()
