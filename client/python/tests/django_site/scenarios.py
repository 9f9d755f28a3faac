"""What a program does with django.tasks. test_django_backend.py runs each function in a process of its own."""

import asyncio
import json
import os
import sys
import threading
from contextlib import contextmanager
from datetime import datetime, timedelta

import django
from broker import until
from django.utils import timezone
from shop import tasks
from shop.framework import InvalidTask, api, exceptions, signals

import disqo
from disqo.django import app

client = disqo.Client.from_env()
YEAR = 365 * 86400


@contextmanager
def working(**options):
    worker = app.worker(**options)
    thread = threading.Thread(target=worker.run)
    thread.start()
    try:
        yield
    finally:
        worker.stop()
        thread.join()


@contextmanager
def raises(kind, text=""):
    try:
        yield
    except kind as e:
        assert text in str(e), e
    else:
        raise AssertionError(f"no {kind}")


def finished(result):
    until(lambda: result.refresh() or result.is_finished, "the task has ended")
    return result


def add(name, **fields):
    return client.add("default", json.dumps({"task": name, **fields}), keep=60)


def record_signals():
    heard = []

    def note(signal, sender, task_result, **_):
        assert sender is disqo.django.DisqoBackend
        name = next(name for name, value in vars(signals).items() if value is signal)
        heard.append((name, task_result.status, len(task_result.errors), sys.exc_info()[0]))

    for signal in signals.task_enqueued, signals.task_started, signals.task_finished:
        signal.connect(note, weak=False)
    return heard


def test_success():
    heard = record_signals()
    start = timezone.now()
    result = tasks.echo.enqueue(1, ("é😀", None), key={"a": 1.5})
    assert result == tasks.echo.get_result(result.id)
    assert (result.status, result.attempts, result.started_at, result.finished_at) == ("READY", 0, None, None)
    with raises(ValueError):
        result.return_value
    with working():
        finished(result)
    assert result.return_value == [[1, ["é😀", None]], {"key": {"a": 1.5}}] == [result.args, result.kwargs]
    assert start <= result.enqueued_at <= result.started_at == result.last_attempted_at
    assert result.started_at - timedelta(seconds=1) < result.finished_at <= timezone.now()
    assert result.errors == [] and result.attempts == 1 and f":{os.getpid()}:" in result.worker_ids[0]
    assert heard == [("task_enqueued", "READY", 0, None), ("task_started", "RUNNING", 0, None),
                     ("task_finished", "SUCCESSFUL", 0, None)]


def test_running():
    result = tasks.wait.enqueue()
    with working():
        until(lambda: result.refresh() or result.status == "RUNNING", "it runs")
        workers = result.worker_ids
        assert result.attempts == 1 and result.started_at and not result.finished_at
        tasks.gate.set()
        assert finished(result).return_value is None and result.worker_ids == workers


def test_async():
    async def main():
        good = await tasks.double.aenqueue(4)
        bad = await tasks.double.aenqueue(0)
        for result in good, bad:
            await asyncio.to_thread(client.wait, result.id, 90)
        await good.arefresh()
        assert good.return_value == 8
        assert (await tasks.double.aget_result(bad.id)).errors[0].exception_class is ZeroDivisionError

    with working():
        asyncio.run(main())


def test_an_error_is_final_until_it_is_retried_by_hand():
    heard = record_signals()
    deaths = []
    app.on_dead(lambda message, error: deaths.append((message.task, type(error))))
    result = tasks.fail.enqueue(1, text="é" * 9000)
    with working():
        finished(result)
    [error] = result.errors
    assert result.status == "FAILED" and error.exception_class is tasks.Refused and "raise Refused" in error.traceback
    assert result.attempts == 1 and result.started_at and result.finished_at
    assert tasks.seen == [(1, 0, True)] and deaths == [("shop.tasks.fail", tasks.Refused)]
    assert heard[-1] == ("task_finished", "FAILED", 1, tasks.Refused) and len(heard) == 3
    assert client.wait(result.id).reason.startswith("shop.tasks.Refused: é")
    client.execute("KICKJOB", result.id)
    result.refresh()
    assert (result.status, result.errors, result.attempts) == ("READY", [], 0)


def test_tries():
    heard = record_signals()
    patient = tasks.fail.using(backend="patient")
    with working():
        good = finished(patient.enqueue(1))
        bad = finished(patient.enqueue(2))
    assert good.return_value == good.id and good.backend == "patient" and good.attempts == 2
    assert [e.exception_class for e in good.errors] == [tasks.Refused] and good.started_at < good.last_attempted_at
    assert bad.status == "FAILED" and len(bad.errors) == bad.attempts == 2 and "unknown" not in bad.worker_ids
    assert tasks.seen == [(1, 0, False), (2, 1, True)] * 2
    assert sorted(h[1:3] for h in heard if h[0] == "task_finished") == [("FAILED", 2), ("SUCCESSFUL", 1)]


def test_a_task_that_waits_for_its_next_try_is_ready():
    client.execute("QSET", "default", "BACKOFF", 600, 600)
    result = tasks.fail.using(backend="patient").enqueue(1)
    with working():
        until(lambda: result.refresh() or result.errors, "it has failed once")
    assert (result.status, result.attempts, result.finished_at) == ("READY", 1, None)


def test_verdicts():
    with working():
        for verdict, backend, status, attempts in [
            ("Postpone", "default", "SUCCESSFUL", 1), ("Retry", "default", "FAILED", 1),
            ("Retry", "patient", "SUCCESSFUL", 2), ("Bury", "patient", "FAILED", 1), ("Fail", "patient", "FAILED", 1),
        ]:
            tasks.seen.clear()
            result = finished(tasks.decide.using(backend=backend).enqueue(verdict))
            assert (result.status, result.attempts) == (status, attempts), result
            assert all(error.exception_class is getattr(disqo, verdict) for error in result.errors)


def test_a_lost_worker_uses_no_try():
    client.execute("QSET", "mail", "RETRY", 2)
    lost = tasks.fail.using(backend="patient", queue_name="mail").enqueue(2)
    client.execute("GETJOB", "WITHTRIES", "FROM", "mail")
    until(lambda: lost.refresh() or lost.status == "READY", "the lease has expired")
    assert lost.worker_ids == ["unknown"]
    with working():
        assert finished(lost).status == "SUCCESSFUL" and lost.attempts == 3 and len(lost.errors) == 1


def test_priorities():
    for priority in 0, -100, 100, 1:
        result = tasks.echo.using(priority=priority).enqueue(priority)
        assert client.show(result.id)["priority"] == 1024 - priority
        assert tasks.echo.get_result(result.id).task.priority == priority
    with working(handlers=1):
        until(lambda: len(tasks.seen) == 4, "all have run")
    assert tasks.seen == [(100,), (1,), (0,), (-100,)]


def test_run_after():
    soon = timezone.now() + timedelta(seconds=0.5)
    with working():
        assert finished(tasks.echo.using(run_after=soon).enqueue()).started_at >= soon
        assert finished(tasks.echo.using(run_after=soon - timedelta(days=1)).enqueue()).status == "SUCCESSFUL"
    later = soon + timedelta(days=3650)
    result = tasks.echo.get_result(tasks.echo.using(run_after=later).enqueue().id)
    assert result.status == "READY" and result.task.run_after == later
    assert 10 * YEAR - 100 < client.show(result.id)["delay"] <= 10 * YEAR + 1
    with raises(InvalidTask, "99 years"):
        tasks.echo.using(run_after=soon + timedelta(days=40000)).enqueue()


def test_run_after_without_time_zones():
    django.conf.settings.USE_TZ = False
    later = datetime.now() + timedelta(hours=1)
    result = tasks.echo.get_result(tasks.echo.using(run_after=later).enqueue().id)
    assert result.task.run_after == later and 3500 < client.show(result.id)["delay"] <= 3600
    assert timedelta(0) <= datetime.now() - result.enqueued_at < timedelta(minutes=2)


def test_settings_of_the_queue():
    client.execute("QSET", "mail", "KEEP", 7 * 86400, "TTL", 600, "ORDERED")
    usual = client.show(tasks.echo.enqueue().id)
    assert usual["keep"] == 86400 and 99 * YEAR < usual["ttl"] <= 100 * YEAR and not usual["max-tries"]
    own = client.show(tasks.echo.using(queue_name="mail").enqueue().id)
    assert own["keep"] == 7 * 86400 and own["ttl"] <= 600
    assert client.show(tasks.echo.using(queue_name="mail", backend="patient").enqueue().id)["keep"] == 60


def test_values_that_json_cannot_hold():
    with raises(TypeError):
        tasks.echo.enqueue(datetime.now())
    with raises(ValueError, "cannot enqueue shop.tasks.echo"):
        tasks.echo.enqueue(float("nan"))
    assert client.execute("QLEN", "default") == 0
    with working():
        for kind, error in ("set", TypeError), ("large", ValueError), ("nan", ValueError):
            result = finished(tasks.give.enqueue(kind))
            assert result.status == "FAILED" and issubclass(result.errors[0].exception_class, error)


def test_ids():
    result = until(lambda: (lambda r: "+" in r.id and r)(tasks.echo.enqueue()), "an ID has a plus")
    assert tasks.echo.get_result(result.id.replace("+", " ")).id == result.id
    with raises(exceptions.TaskResultMismatch):
        tasks.wait.get_result(result.id)
    client.cancel(result.id)
    for id in result.id, result.id[:-1], "", "123", 7, "é", client.add("default", "text"), add("identify"):
        with raises(exceptions.TaskResultDoesNotExist):
            api.default_task_backend.get_result(id)


def test_ends_that_no_worker_has_reported():
    buried = tasks.echo.enqueue()
    client.execute("BURY", buried.id, "REASON", "not today")
    [error] = finished(buried).errors
    assert (error.exception_class, error.traceback, buried.attempts) == (disqo.TaskDead, "not today", 0)
    client.execute("ACKJOB", buried.id)
    with raises(disqo.DisqoError, "without a result"):
        buried.refresh()


def test_only_tasks_of_installed_apps_run():
    reasons = {
        add("os.getpid"): "unknown task", add("outside.stray"): "unknown task", add("shop.tasks.no_task"): "unknown",
        add("shop.future.task"): "unknown task", add("shop..tasks.echo"): "unknown task",
        add("shop.broken.task"): "RuntimeError: half a deploy",
        add("shop.tasks.echo", django={"backend": "new"}): "DisqoBackend 'new'",
        add("shop.tasks.echo", django={"args": 3}): 'cannot read "django"',
    }
    with working():
        for job, reason in reasons.items():
            assert reason in until(lambda: client.show(job)["reason"], "it is given back").decode()
    assert all(client.show(job)["tries"] == 0 for job in reasons)
    assert tasks.seen == [] and "outside" not in sys.modules
    with raises(InvalidTask, "INSTALLED_APPS"):
        __import__("outside").stray.enqueue()


def test_tasks_under_other_names_and_from_other_producers():
    job = add("shop.elsewhere.late", args={"text": "found"})
    with working():
        assert client.wait(job, 90).status == "done"
        assert finished(tasks.renamed.enqueue()).status == "SUCCESSFUL"
    result = api.default_task_backend.get_result(job)
    assert result.return_value == "found" and result.enqueued_at


def test_time_limit():
    heard = record_signals()
    job = add("shop.elsewhere.hang")
    disqo._worker.roster._STUCK_TIME = disqo.worker._LAST_TIME = 0.1
    with working(time_limit=1, stop_time=0):
        assert client.wait(job, 90).status == "dead"
        until(lambda: len(heard) == 2, "task_finished")
    assert api.default_task_backend.get_result(job).errors[0].exception_class is TimeoutError


def test_a_failing_receiver_does_not_repeat_a_task():
    signals.task_finished.connect(lambda **_: 1 / 0, weak=False)
    with working():
        assert finished(tasks.echo.using(backend="patient").enqueue()).status == "SUCCESSFUL"
    assert len(tasks.seen) == 1


def test_steps():
    """A failure rewrites the body, and the last one buries the job."""
    heard = record_signals()
    with working():
        result = finished(tasks.durable.using(backend="patient").enqueue(2))
        assert result.status == "FAILED" and len(result.errors) == 2
        assert json.loads(client.show(result.id)["body"])["steps"]["runs"] == {"cursor": 2}
        client.execute("KICKJOB", result.id)
        assert finished(result).return_value == 1
    assert tasks.seen == ["first"]
    assert [status for name, status, *_ in heard if name == "task_finished"] == ["FAILED", "SUCCESSFUL"]


def test_steps_in_capture():
    with disqo.testing.capture(app) as captured:
        tasks.durable.enqueue(0)
        captured.run()
    assert tasks.seen == ["first"]


def test_middleware_and_capture():
    @app.on_enqueue
    def inject(message):
        message.headers["tenant"] = "acme"
        yield

    @app.on_run
    def extract(message):
        tasks.seen.append((message.task, message.args, message.headers))
        yield

    with disqo.testing.capture(app) as captured:
        result = tasks.echo.enqueue(1, a=2)
        captured.run()
        with raises(disqo.DisqoError, "ImmediateBackend"):
            result.refresh()
    assert tasks.seen == [("shop.tasks.echo", {"a": 2}, {"tenant": "acme"}), (1,)]
    assert client.execute("QLEN", "default") == 0


if __name__ == "__main__":
    django.setup()
    globals()[sys.argv[1]]()
