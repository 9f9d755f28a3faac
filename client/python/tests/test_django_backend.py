"""The backend for django.tasks. It gets Django 6 or the backport if that is on PYTHONPATH, and else a stand-in."""

import re
from pathlib import Path
from typing import Any

import django
import pytest
from broker import Broker, until
from django_sites import SITE, Site

BACKEND = {"BACKEND": "disqo.django.DisqoBackend", "QUEUES": ["default", "mail"]}
FRAMEWORK = [] if django.VERSION >= (6,) else ["django_tasks"]
PRELUDE = "import django; django.setup(); from shop import tasks; "


def site_of(broker: Broker, directory: Path) -> Site:
    backends = {"default": BACKEND, "patient": {**BACKEND, "OPTIONS": {"MAXTRIES": 2, "KEEP": 60}}}
    return Site(broker, directory, INSTALLED_APPS=[*FRAMEWORK, "disqo.django", "shop"], TASKS=backends)


@pytest.fixture
def site(broker: Broker, tmp_path: Path) -> Site:
    return site_of(broker, tmp_path)


@pytest.mark.parametrize("name", re.findall(r"^def (test_\w+)", (SITE / "scenarios.py").read_text(), re.MULTILINE))
def test_scenario(site: Site, name: str) -> None:
    site.run("scenarios.py", name)


def test_one_worker_runs_both_kinds_and_a_crashed_task_again(site: Site, broker: Broker) -> None:
    site.settings["INSTALLED_APPS"] += ["django.contrib.contenttypes", "plain"]
    job = site.run("-c", PRELUDE + "print(tasks.crash.enqueue().id)").strip()
    with site.start("manage.py", "disqo_worker", "--processes", "1", "--http", "127.0.0.1:0") as worker:
        assert worker.outcome(job).status == "done"
        assert worker.result(worker.add("identify"))[1] == "ContentType"
        until(lambda: 'task="shop.tasks.crash"' in worker.get("/metrics")[1], "the metrics name the task")
    shown = site.run("-c", PRELUDE + f"r = tasks.crash.get_result({job!r}); print(r.return_value, r.worker_ids)")
    assert re.fullmatch(r"2 \['unknown', '.*:manage.py'\]\n", shown)


@pytest.mark.parametrize("queues, served", [(["mail", "default", "x"], "default, mail, x"), ([], "default, mail")])
def test_queues_of_the_worker(site: Site, queues: list[str], served: str) -> None:
    site.settings["TASKS"] = {"default": {**BACKEND, "QUEUES": queues}}
    with site.start("manage.py", "disqo_worker") as worker:
        worker.says(f"queues: {served}; tasks: shop.tasks.echo, ")


def test_a_result_is_there_while_a_holder_is_down(cluster: list[Broker], tmp_path: Path) -> None:
    site = site_of(cluster[0], tmp_path)
    job = site.run("-c", PRELUDE + "print(tasks.echo.enqueue(7).id)").strip()
    cluster[2].kill()
    with site.start("manage.py", "disqo_worker") as worker:
        assert worker.outcome(job).status == "done"
    program = PRELUDE + f"print(tasks.echo.get_result({job!r}).return_value)"
    assert site_of(cluster[1], tmp_path).run("-c", program) == "[[7], {}]\n"


def test_an_incomplete_answer_is_not_a_missing_result(cluster: list[Broker], tmp_path: Path) -> None:
    job = cluster[0].run("ADDJOB", "default", '{"task": "shop.tasks.echo"}', 0, "REPLICATE", 1).decode()
    site = site_of(cluster[1], tmp_path)
    program = PRELUDE + f"print(tasks.echo.get_result({job!r}).status.name)"
    assert site.run("-c", program) == "READY\n"
    cluster[0].kill()
    output = site.run("-c", program, status=1)
    assert "INCOMPLETE" in output and "DoesNotExist" not in output


@pytest.mark.parametrize("options, message", [
    ({"TRIES": 3}, "unknown key 'TRIES'"), ({"MAXTRIES": 0}, "from 1"), ({"MAXTRIES": 101}, "at most 100"),
    ({"KEEP": "1h"}, "number of seconds"),
])
def test_wrong_options(site: Site, options: dict[str, Any], message: str) -> None:
    site.settings["TASKS"] = {"default": {**BACKEND, "OPTIONS": options}}
    output = site.run("manage.py", "check", status=1)
    assert "disqo.E002" in output and message in output


@pytest.mark.parametrize("flags, message", [([], "disqo.E002"), (["--skip-checks"], "ImproperlyConfigured")])
def test_wrong_options_stop_the_worker(site: Site, flags: list[str], message: str) -> None:
    site.settings["TASKS"] = {"default": {**BACKEND, "OPTIONS": {"MAXTRIES": 0}}}
    assert message in site.run("manage.py", "disqo_worker", *flags, status=1)


def test_the_app_must_be_installed(site: Site) -> None:
    site.settings["INSTALLED_APPS"].remove("disqo.django")
    program = PRELUDE + "import django.core.management as m; m.call_command('check')"
    assert "disqo.E003" in site.run("-c", program, status=1)


def test_an_old_backport_is_refused(site: Site) -> None:
    site.write("django_tasks/__init__.py", "")
    site.settings["INSTALLED_APPS"] = ["django_tasks"]
    assert "django-tasks 0.12 or later" in site.run("-c", "from disqo.django import DisqoBackend", status=1)
