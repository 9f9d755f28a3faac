"""Tasks of Celery that wait occupy no process, and those that were revoked meanwhile do not run."""

import os
import signal
from functools import partial
from pathlib import Path

import pytest
from broker import Broker, until
from test_followups import Site, site  # noqa: F401
from test_groups import job_ids


@pytest.fixture
def shop(site: Site, tmp_path: Path) -> Site:  # noqa: F811
    """The same site, but its tasks end at once."""
    (tmp_path / "open").touch()
    return site


def queued(broker: Broker, queue: str) -> int:
    return int(broker.run("QLEN", queue))


def test_steps_of_tasks_without_jobs_outlast_their_processes(shop: Site, broker: Broker) -> None:
    step = shop.tasks.early.si
    for queue in "paused", "resumed":
        broker.run("PAUSE", queue, "in")
        for _ in range(2):
            (step("first") | step("next").set(queue=queue)).delay()
    step("other").delay()
    worker = shop.work("prefork", "--max-tasks-per-child", "1")
    until(lambda: sorted(shop.tasks.notes()) == ["first"] * 4 + ["other"], "all tasks run")
    broker.run("PAUSE", "resumed", "none")
    until(lambda: queued(broker, "resumed") == 2, "the other paused queue does not hold these up")
    worker.terminate()
    broker.run("PAUSE", "paused", "none")
    until(lambda: queued(broker, "paused") == 2, "a worker that stops adds its steps")


def test_steps_wait_with_their_job_and_outlast_the_worker(shop: Site, broker: Broker) -> None:
    def carriers() -> list[bytes]:
        return [job for job in job_ids(broker, "celery") if b"disqo_carried" in broker.show(job)[b"body"]]

    step = shop.tasks.late.si
    broker.run("QSET", "celery", "KEEP", 600, "RETRY", 4)
    broker.run("PAUSE", "paused", "in")
    for _ in range(3):
        (step("first") | step("next").set(queue="paused")).delay()
    shop.tasks.fails.si().on_error(shop.tasks.app.signature("unknown", queue="paused")).delay()
    step("other").delay()
    worker = shop.work()
    jobs = until(lambda: "other" in shop.tasks.notes() and len(carriers()) == 4 and carriers(), "the steps wait")
    os.killpg(worker.pid, signal.SIGKILL)
    broker.run("PAUSE", "paused", "none")
    shop.work("solo")
    outcomes = [until(partial(broker.run, "WAITJOB", job, 1000), "the job ends") for job in jobs]
    assert sorted(outcomes) == [b"dead", b"done", b"done", b"done"]
    assert (queued(broker, "paused"), shop.tasks.notes().count("first")) == (4, 3)


def test_tasks_with_a_rate_limit_wait_in_the_broker_if_tries_count(shop: Site, broker: Broker) -> None:
    broker.run("QSET", "celery", "MAXTRIES", 1)
    for _ in range(12):
        shop.tasks.limited.delay("limited")
    shop.tasks.early.delay("other")
    shop.work()
    until(lambda: sorted(shop.tasks.notes()) == ["limited", "other"], "the other task runs")
    until(lambda: len(job_ids(broker, "celery", "STATE", "delayed")) == 11, "a crash would cost them no try")


def test_a_revoked_task_leaves_the_broker_before_its_eta(shop: Site, broker: Broker) -> None:
    revoked, _ = (shop.tasks.early.apply_async([name], countdown=86400) for name in ("revoked", "wanted"))
    shop.work("solo")
    revoked.revoke()
    until(lambda: len(job_ids(broker, "celery")) == 1 and revoked.state == "REVOKED", "it has ended")
    assert b"wanted" in broker.show(job_ids(broker, "celery")[0])[b"body"]
