"""disqo.django: its setting, its commands, and the examples of DJANGO.md."""

import re
import shlex
from pathlib import Path
from typing import Any

import django
import pytest
from broker import Broker
from django_sites import Site

import disqo.__main__

WORKER = ("manage.py", "disqo_worker")
IDENTIFY = ("ADDJOB", "plain", '{"task": "identify"}', 0, "KEEP", 60)


@pytest.fixture
def site(broker: Broker, tmp_path: Path) -> Site:
    return Site(broker, tmp_path)


def add_app(site: Site, tasks: str) -> None:
    site.write("other/__init__.py", "")
    site.write("other/tasks.py", tasks)
    site.settings["INSTALLED_APPS"] = ["django.contrib.contenttypes", "disqo.django", "plain", "other"]


@pytest.mark.parametrize("debug", [False, True])
def test_worker(site: Site, broker: Broker, debug: bool) -> None:
    add_app(site, "import logging; from disqo.django import app\n"
                  "app.on_start(lambda: logging.getLogger('django.own').info('said once'))")
    site.settings["DEBUG"] = debug
    with site.start(*WORKER, "--handlers", "2") as worker:
        assert worker.result(broker.run(*IDENTIFY).decode()) == [worker.process.pid, "ContentType"]
        worker.process.terminate()
        assert worker.process.wait(60) == 0
        assert "2 handlers; queues: plain; tasks: identify" in worker.output() and "after SIGTERM" in worker.output()
        assert worker.output().count("said once") == 1


def test_steps_with_sync_to_async(site: Site) -> None:
    add_app(site, """
import disqo, random
from asgiref.sync import sync_to_async
from disqo.django import app
drawn = []

def draw() -> tuple:
    drawn.append((random.random(),))
    return drawn[0]

@app.task
async def nap() -> bool:
    task = disqo.current_task()
    value = await task.step_async("draw", sync_to_async(draw))
    await sync_to_async(task.sleep)("nap", 0.1)
    return drawn == [value]
""")
    with site.start(*WORKER) as worker:
        assert worker.result(worker.add("nap", "MAXTRIES", 1)) is True


def test_python_m_disqo_sets_up_django(site: Site, broker: Broker) -> None:
    with site.start("-m", "disqo", "disqo.django:app") as worker:
        assert worker.result(broker.run(*IDENTIFY).decode())[1] == "ContentType"


@pytest.mark.parametrize("program", ["manage.py", "-m django"])
def test_supervisor(site: Site, broker: Broker, program: str) -> None:
    site.variables["DJANGO_SETTINGS_MODULE"] = ""
    site.write("own.py", "from settings import *")
    with site.start(*program.split(), "disqo_worker", "--settings", "own", "--max-tasks", "1") as worker:
        pids = {worker.result(broker.run(*IDENTIFY).decode())[0] for _ in range(2)}
        assert len(pids - {worker.process.pid}) == 2
        worker.process.terminate()
        assert worker.process.wait(60) == 0


def test_reload_outlasts_a_broken_module(site: Site) -> None:
    add_app(site, "def (")
    with site.start(*WORKER, "--reload") as worker:
        worker.says("the next one starts when the code changes")
        add_app(site, "from disqo.django import app\n@app.task\ndef mended(): pass")
        worker.says("tasks: identify, mended")


def test_all_flags(site: Site) -> None:
    flags = set(re.findall(r"--[\w-]+", disqo.__main__._parser().format_usage())) - {"--apply"}
    assert flags <= set(re.findall(r"--[\w-]+", site.run(*WORKER, "--help")))


@pytest.mark.parametrize("flags, status, message", [
    ("--handlers 0", 2, "at least 1"), ("--max-memory 5", 2, "with a unit"), ("--queues a, --processes 1", 2, "queues"),
    ("", 1, "worker cannot work"), ("--processes 1", 1, "worker cannot work"),
    ("--reuse-threads", 2, "unrecognized"), ("--re", 2, "unrecognized"),
])
def test_exit_status(site: Site, broker: Broker, flags: str, status: int, message: str) -> None:
    broker.run("ACL", "SETUSER", "default", "-getjob")
    assert message in site.run(*WORKER, *flags.split(), status=status)


def test_call_command_starts_no_supervisor(site: Site) -> None:
    program = "import django.core.management as m; m.django.setup(); m.call_command('disqo_worker', processes=2)"
    assert "call_command cannot use" in site.run("-c", program, status=1)


def test_no_tasks(site: Site) -> None:
    site.settings["INSTALLED_APPS"] = ["disqo.django"]
    assert "this project has no tasks" in site.run(*WORKER, status=2)


@pytest.mark.parametrize("tasks, message", [
    ("from disqo.django import app\n@app.task\ndef identify(): pass",
     "plain.tasks.identify and other.tasks.identify are both the task identify"),
    ("from disqo.django import app\n@app.task\ndef first(): pass\nimport not_installed",
     "No module named 'not_installed'"),
])
def test_wrong_tasks(site: Site, tasks: str, message: str) -> None:
    add_app(site, tasks)
    assert message in site.run(*WORKER, status=1).splitlines()[-1]
    checked = site.run("manage.py", "check")
    assert "disqo.W001" in checked and message in checked


def test_tasks_of_another_queue_are_left_out(site: Site) -> None:
    add_app(site, "import sys; sys.modules['huey'] = None; import huey")
    with site.start(*WORKER) as worker:
        worker.says("tasks: identify")
        assert "other.tasks is left out, because it needs huey" in worker.output()


@pytest.mark.parametrize("setting, message", [
    ("disqo://u:s3cret@127.0.0.1", "is a dict"), ({"url": ""}, "unknown key 'url'"), ({"URL": ["a"]}, "is a str"),
    ({"URL": "redis://:s3cret@127.0.0.1"}, '["URL"] is wrong'), ({"NAME": ""}, '["NAME"] is wrong'),
    ({"OUTBOX": "a b"}, '["OUTBOX"] is wrong'), ({"OPTIONS": []}, "OPTIONS is a dict"),
    ({"OPTIONS": {"PASSWORD": "s3cret"}}, "PASSWORD"),
])
def test_wrong_setting(site: Site, setting: Any, message: str) -> None:
    site.settings["DISQO"] = setting
    output = site.run("manage.py", "check", status=1)
    assert "disqo.E001" in output and message in output and "s3cret" not in output


def test_url_and_options(site: Site, broker: Broker) -> None:
    broker.run("ACL", "SETUSER", "shop", "on", ">right", "~*", "+@all")
    site.variables["DISQO_URL"] = "wrong://"
    site.settings["DISQO"] = {"URL": f"disqo://shop:old@{broker.address}", "OPTIONS": {"password": "right"}}
    site.run("manage.py", "shell", "-c", "from plain.tasks import identify; identify.enqueue()")
    assert broker.run("QLEN", "plain") == 1


@pytest.mark.parametrize("command", [["manage.py", "disqo_apply"], ["-m", "disqo", "disqo.django:app", "--apply"]])
def test_apply(site: Site, broker: Broker, command: list[str]) -> None:
    assert 'set DISQO = {"NAME"' in site.run(*command, status=1)
    site.settings["DISQO"] = {"NAME": "site"}
    assert site.run(*command) == "queues set: plain\nschedules set: hourly\nschedules removed: none\n"
    assert len(broker.run("SCHEDULES")) == 1
    site.variables["WITHOUT_SCHEDULE"] = "1"
    assert site.run(*command).endswith("schedules set: none\nschedules removed: hourly\n")


@pytest.mark.parametrize("flags", ["--handlers 10", "--reload"])
def test_apply_refuses_flags_of_a_worker(site: Site, flags: str) -> None:
    output = site.run("-m", "disqo", "disqo.django:app", "--apply", *flags.split(), status=2)
    assert f"does not take {flags.split()[0]}" in output


@pytest.mark.parametrize("settings", ["settings", ""])
def test_python_m_disqo_explains_a_missing_setup(site: Site, settings: str) -> None:
    site.variables["DJANGO_SETTINGS_MODULE"] = settings
    assert "manage.py disqo_worker" in site.run("-m", "disqo", "plain.tasks:app", status=1).splitlines()[-1]


def test_examples(site: Site, tmp_path: Path) -> None:
    site.cwd = tmp_path
    site.variables["DJANGO_SETTINGS_MODULE"] = ""
    site.run("-m", "django", "startproject", "mysite", ".")
    site.write("shop/__init__.py", "")
    page = (Path(__file__).parents[1] / "DJANGO.md").read_text()
    if django.VERSION < (6,):
        page = page.replace("from django.tasks", "from django_tasks").replace('"shop"]', '"shop", "django_tasks"]')
    for example in re.findall(r"```python\n(.*?)```", page, re.DOTALL):
        with open(tmp_path / example.partition("\n")[0].split()[-1], "a") as file:
            file.write(example)
    site.run("manage.py", "migrate")
    assert "Ran 1 test" in site.run("manage.py", "test", "shop")
    assert "schedules set: clean-up, nightly-total" in site.run("manage.py", "disqo_apply")
    [first_task] = re.findall(r"```sh\npython (manage.py shell .*?)```", page, re.DOTALL)
    with site.start(*WORKER):
        assert "Hello, ada" in site.run(*shlex.split(first_task.replace("timeout=30", "timeout=90")))
        site.run("manage.py", "shell", "-c", """if True:
            import disqo
            from shop import reports, tasks
            for job, value in (reports.total.enqueue(2, 3), 5), (tasks.nightly_total.using(keep=60).enqueue(), 0):
                disqo.Client.from_env().wait(job.id, 90)
                assert reports.total.get_result(job.id).return_value == value""")
