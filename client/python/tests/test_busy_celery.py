"""A busy worker of Celery sends an acknowledgement and its next fetch in one write."""

import json
import threading
from pathlib import Path
from typing import List

import pytest
from broker import Broker, until
from test_celery import App, _worker, app  # noqa: F401  a fixture

from disqo.consume import Fetcher
from disqo.inbox import Inbox

TASKS = 20


@pytest.mark.parametrize("held", [False, True])
@pytest.mark.parametrize("maxtries, multiplier", [(0, 1), (5, 4)])
def test_a_task_takes_one_round_trip_and_none_waits_in_the_worker(
        app: App, broker: Broker, tmp_path: Path, monkeypatch: pytest.MonkeyPatch,  # noqa: F811
        held: bool, maxtries: int, multiplier: int) -> None:
    if held:
        monkeypatch.setenv("HELD", "1")
    if maxtries:
        broker.run("QSET", "celery", "MAXTRIES", maxtries)
    with _worker("counted", tmp_path / "log", "w", 1, "--pool", "solo", "--prefetch-multiplier", str(multiplier)):
        broker.run("PAUSE", "celery", "out")
        for _ in range(TASKS):
            app.tasks.app.send_task("count", ignore_result=True)
        broker.run("PAUSE", "celery", "none")
        until(lambda: not app.waiting(), "all tasks are acknowledged")
    lengths, writes = zip(*map(json.loads, app.notes()))
    assert list(lengths) == list(reversed(range(TASKS)))
    # An acknowledgement goes alone if the thread that fetches happens to be awake.
    assert writes.count([["ACKJOB", "GETJOB"]]) > TASKS / 2


def test_a_fetcher_takes_no_errand_while_it_is_at_the_broker() -> None:
    fetching = threading.Event()
    go = threading.Event()
    ran: List[str] = []

    def fetch(count: int) -> None:
        fetching.set()
        go.wait(90)

    fetcher = Fetcher(Inbox(), fetch, lambda: None)
    fetcher.ask(1)
    assert fetching.wait(90)
    assert not fetcher.offer(lambda: ran.append("early"))
    go.set()
    until(lambda: fetcher.offer(lambda: ran.append("taken")), "the fetch is over")
    fetcher.close(90)
    assert not fetcher.offer(lambda: ran.append("late"))
    assert ran == ["taken"]


def test_the_error_of_an_errand_reaches_the_thread_of_kombu() -> None:
    inbox = Inbox()
    fetcher = Fetcher(inbox, print, lambda: None)
    until(lambda: fetcher.offer(lambda: {}["key"]), "the thread waits")
    with pytest.raises(KeyError):
        inbox.get(90)()
    until(lambda: not fetcher.busy, "the channel may ask again")
    fetcher.close(90)
