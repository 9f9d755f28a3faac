"""Celery's failure handlers under MAXTRIES, discarded tasks, early_ack, and the place of a retry."""

import json
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from broker import Broker, until
from test_celery import _load, _worker
from test_groups import job_ids

FAILURE = ["errback ValueError", "on_failure ValueError", "signal"]
TWO_TRIES = ["run", "on_retry", "run", *FAILURE]


class Site:
    """A broker, and a worker with the tasks of hooks.py. The worker's user has limited rights."""

    def __init__(self, broker: Broker, folder: Path, patch: pytest.MonkeyPatch, stack: ExitStack) -> None:
        self.broker = broker
        self.log = folder / "log"
        self._patch = patch
        self._stack = stack
        patch.setenv("FOLDER", str(folder))
        patch.setenv("BROKER", f"disqo://ann:secret@{broker.address}/shop")
        broker.run("ACL", "SETUSER", "ann", "on", ">secret", "~shop:*", "&shop:*", "+@produce", "+@consume", "+show")

    def start(self, settings: str, pool: str = "prefork", **options: bool) -> None:
        self.broker.run("QSET", "shop:celery", "KEEP", 3600, *settings.split())
        self._patch.setenv("OPTIONS", json.dumps(options))
        self.tasks = _load("hooks")
        self._stack.enter_context(_worker("hooks", self.log, "w", 1, "--without-mingle", "-P", pool))

    def send(self, kind: str, action: str) -> str:
        return str(self.tasks.app.tasks[kind].apply_async((action,), link_error=self.tasks.errback.s()).id)

    def job(self, task: str, *states: str) -> Any:
        """Wait until the job of a task has one of the states, and return its fields."""
        filters = [word for state in states for word in ("STATE", state)]
        [job] = until(lambda: job_ids(self.broker, "shop:celery", "MATCH", f"*{task}*", *filters), str(states), 100)
        return self.broker.show(job)

    def end(self, task: str) -> tuple[bytes, str, list[str]]:
        """Return how a task has ended in the broker and in Celery, and its notes."""
        job = self.job(task, "dead", "finished")
        return job.get(b"outcome", job[b"state"]), self.tasks.app.AsyncResult(task).state, self.tasks.notes(task)

    def run(self, kind: str, action: str) -> tuple[bytes, str, list[str]]:
        return self.end(self.send(kind, action))


@pytest.fixture
def site(broker: Broker, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Site]:
    with ExitStack() as stack:
        yield Site(broker, tmp_path, monkeypatch, stack)


@pytest.mark.parametrize("pool, right", [("prefork", "+show"), ("threads", "+show"), ("solo", "-show")])
def test_maxtries_ends_a_task_as_max_retries_does(site: Site, pool: str, right: str) -> None:
    site.broker.run("ACL", "SETUSER", "ann", right)
    site.start("MAXTRIES 2", pool)
    for kind, action in [("manual", "retry"), ("manual", "no throw"), ("manual", "handle"), ("auto", "raise"),
                         ("auto", "retry")]:
        outcome, *in_celery = site.run(f"{kind} once", action)
        assert (outcome, site.run(kind, action)) == (b"failed", (b"dead", *in_celery)), (kind, action)
    assert site.run("manual", "recover") == site.run("manual once", "recover")
    assert site.run("late", "requeue") == (b"dead", "FAILURE", ["run", "run", *FAILURE])
    assert site.run("manual", "unwrapped") == (b"dead", "FAILURE", ["run", "on_retry"] * 2 + FAILURE)
    task = site.send("late", "retry")
    assert site.end(task) == (b"dead", "FAILURE", TWO_TRIES)
    site.broker.run("KICKJOB", site.job(task, "dead")[b"id"])
    assert site.end(task) == (b"dead", "FAILURE", TWO_TRIES * 2)
    assert site.log.read_text().count("Set MAXTRIES above max_retries") == 1


def test_maxtries_ends_a_task_that_loses_its_process(site: Site) -> None:
    site.start("MAXTRIES 1")
    assert site.run("late", "die") == (b"dead", "FAILURE", ["run", "errback WorkerLostError", "signal"])


def test_maxtries_in_a_cluster(cluster: list[Broker], tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with ExitStack() as stack:
        *_, site = [Site(node, tmp_path, monkeypatch, stack) for node in cluster]  # each node needs the user
        site.start("MAXTRIES 2 ORDERED MAXJOBS 1")
        assert site.run("auto", "raise") == (b"dead", "FAILURE", TWO_TRIES)


def test_the_limit_of_the_job_counts(site: Site) -> None:
    site.start("MAXTRIES 2")
    site.broker.run("PAUSE", "shop:celery", "out")
    task = site.send("manual", "retry")
    site.broker.run("QSET", "shop:celery", "MAXTRIES", 1)
    site.broker.run("PAUSE", "shop:celery", "none")
    assert site.end(task) == (b"dead", "FAILURE", TWO_TRIES)


def test_a_discarded_task_does_not_open_the_breaker(site: Site) -> None:
    site.start("BREAKER 1 3600")
    for kind in "manual", "late":
        assert [site.run(kind, action)[0] for action in ("reject", "expected")] == [b"done"] * 2
    assert site.run("manual", "raise")[0] == b"failed"


@pytest.mark.parametrize("settings, state", [("MAXTRIES 2 FAIR", "finished"), ("ACTIVE 1", "active")])
def test_early_ack(site: Site, settings: str, state: str) -> None:
    site.start(settings, early_ack=True)
    task = site.send("manual", "hang")
    until(lambda: site.tasks.notes(task), "the task runs")
    assert site.job(task, state)


def test_a_wait_without_a_bound_yields(site: Site) -> None:
    site.start("ORDERED")
    site.send("endless", "wait")
    site.send("endless", "wait")
    assert site.run("manual", "succeed")[0] == b"done"
