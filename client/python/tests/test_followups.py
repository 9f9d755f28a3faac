"""Accepted work goes on in Celery: the cases that the suite of all packages (client/internal/fleet) does not have."""

import os
import signal
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from broker import Broker, until
from celery import chord
from test_celery import _load, _worker
from test_groups import job_ids


class Site:
    """The tasks of steps.py, and their worker."""

    def __init__(self, folder: Path, workers: ExitStack) -> None:
        self.tasks = _load("steps")
        self._folder = folder
        self._workers = workers

    def work(self, pool: str = "prefork", *options: str) -> Any:
        return self._workers.enter_context(
            _worker("steps", self._folder / "log", "w", 2, "--without-mingle", "-P", pool, *options))

    def end_tasks(self, waiting: int) -> None:
        """Let the tasks end, and wait until so many cannot send their next step."""
        (self._folder / "open").touch()
        until(lambda: (self._folder / "log").read_text().count("waits for the broker") >= waiting, "they wait")


@pytest.fixture
def site(broker: Broker, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Site]:
    (tmp_path / "notes").touch()
    monkeypatch.setenv("FOLDER", str(tmp_path))
    monkeypatch.setenv("BROKER", f"disqo://{broker.address}")
    with ExitStack() as workers:
        yield Site(tmp_path, workers)


@pytest.mark.parametrize("fault, pool", [("outage", "prefork"), ("memory", "threads"), ("pause", "prefork")])
def test_tasks_without_acks_late_go_on(site: Site, broker: Broker, fault: str, pool: str) -> None:
    begin, end = {
        "outage": (broker.stop, broker.start),
        "memory": (lambda: broker.run("CONFIG", "SET", "maxmemory", 1),
                   lambda: broker.run("CONFIG", "SET", "maxmemory", "1gb")),
        "pause": (lambda: broker.run("PAUSE", "celery", "in"), lambda: broker.run("PAUSE", "celery", "none")),
    }[fault]
    step = site.tasks.early.si
    (step("first") | chord([step("part"), step("part")], step("total"))).delay()
    step("retry", 1).delay()
    site.work(pool)
    until(lambda: len(site.tasks.notes()) == 2 and not job_ids(broker, "celery"), "both are acknowledged")
    begin()
    site.end_tasks(waiting=2)
    end()
    until(lambda: len(site.tasks.notes()) >= 6 and not job_ids(broker, "celery"), "all have run")
    assert sorted(site.tasks.notes()) == ["first", "part", "part", "retry", "retry", "total"]


def test_a_task_that_is_killed_before_its_next_step_comes_again(site: Site, broker: Broker) -> None:
    (site.tasks.late.si("first") | site.tasks.late.si("next")).delay()
    site.work()
    inspect = site.tasks.app.control.inspect(["w@test"], timeout=30)
    [task] = until(lambda: inspect.active()["w@test"], "the task runs")
    broker.stop()
    site.end_tasks(waiting=1)
    os.kill(task["worker_pid"], signal.SIGKILL)
    broker.start()
    until(lambda: site.tasks.notes() == ["first", "first", "next"], "the chain goes on")


def test_a_worker_goes_on_while_the_memory_is_full(site: Site, broker: Broker) -> None:
    for task in site.tasks.late, site.tasks.early, site.tasks.early, site.tasks.early:
        (task.si("first") | task.si("next")).on_error(task.si("errback")).delay()
    broker.run("CONFIG", "SET", "maxmemory", 1)
    site.work()
    site.end_tasks(waiting=4)
    broker.run("CONFIG", "SET", "maxmemory", "1gb")
    until(lambda: site.tasks.notes().count("next") == 4 and not job_ids(broker, "celery"), "all chains end")
    assert "errback" not in site.tasks.notes()


def test_a_suspect_can_wait_for_its_subtask(site: Site, broker: Broker) -> None:
    broker.run("QSET", "celery", "RETRY", 1)
    site.tasks.parent.delay()
    for _ in range(2):
        broker.run("GETJOB", "FROM", "celery")  # as a worker that is killed
    site.work()
    until(lambda: "child" in site.tasks.notes(), "the subtask runs")


def test_a_coroutine_is_not_taken_for_a_success(site: Site, broker: Broker) -> None:
    for task in site.tasks.coroutines:
        task.delay()
    site.work("solo")
    until(lambda: len(job_ids(broker, "celery", "STATE", "dead")) == 3, "they are dead")
    assert all(b"asyncio.run" in broker.show(job)[b"reason"] for job in job_ids(broker, "celery"))


def test_each_run_adds_its_own_tasks(site: Site, broker: Broker) -> None:
    site.tasks.poll.delay()
    site.work("solo")
    until(lambda: len(job_ids(broker, "children")) == 4, "both runs have added two equal tasks")
