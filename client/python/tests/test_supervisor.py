"""python -m disqo --processes."""

import os
import signal
from pathlib import Path

import redis
from broker import Broker, until
from workers import command, is_alive

HTTP = "--http 127.0.0.1:0"
HOOKS = """
app.on_start(lambda: note("start"))
app.on_stop(lambda: note("stop"))
"""


def test_each_process_works_between_its_hooks(broker: Broker, tmp_path: Path) -> None:
    with command(broker, tmp_path, f"--processes 2 --handlers 1 {HTTP}", HOOKS) as worker:
        jobs = [worker.add("wait", file="go") for _ in range(2)]
        until(lambda: worker.metrics()["handlers_busy"] == 2, "both processes work")
        assert worker.get("/healthz")[0] == 200
        worker.process.send_signal(signal.SIGHUP)
        worker.says("waits up to 30 s for: wait (2)")
        worker.process.terminate()
        (tmp_path / "go").touch()
        assert worker.process.wait(60) == 0
        assert sorted(map(worker.result, jobs)) == sorted(worker.pids("start")) == sorted(worker.pids("stop"))


def test_a_process_with_a_stuck_task_finishes_the_others_and_is_replaced(broker: Broker, tmp_path: Path) -> None:
    with command(broker, tmp_path, f"--processes 1 --stop-time 0 {HTTP}") as worker:
        long = worker.add("wait", file="go")
        [old] = worker.pids("waits")
        worker.add("hang")
        worker.says("is replaced (reason: stuck)")
        assert worker.result(worker.add("pid")) != old
        assert worker.metrics()['restarts_total{reason="stuck"}'] == 1 and worker.metrics()["processes"] == 2
        (tmp_path / "go").touch()
        assert worker.result(long) == old
        until(lambda: not is_alive(old), "the old process has ended")


def test_old_processes_are_bounded(broker: Broker, tmp_path: Path) -> None:
    with command(broker, tmp_path, "--processes 1", patch="disqo._command.supervisor._CROWDED_TIME = 0") as worker:
        for n in 1, 2:
            worker.add("wait", file="go")
            worker.says("note: waits", n)
            worker.add("hang")
            worker.says("is replaced (reason: stuck)", n)
        worker.says("the next process starts when an old one")
        (tmp_path / "go").touch()
        assert worker.result(worker.add("pid")) not in worker.pids("waits")


def test_a_process_is_replaced_after_its_tasks_and_the_counts_go_on(broker: Broker, tmp_path: Path) -> None:
    with command(broker, tmp_path, f"--max-tasks 3 {HTTP}") as worker:
        pids = [worker.result(job) for job in [worker.add("pid", "MAXTRIES", 1) for _ in range(9)]]
        assert [pids.count(pid) for pid in set(pids)] == [3, 3, 3]
        until(lambda: worker.metrics().get('tasks_total{queue="default",task="pid",outcome="done"}') == 9, "all count")


def test_a_process_is_replaced_above_its_memory(broker: Broker, tmp_path: Path) -> None:
    with command(broker, tmp_path, "--max-memory 100mb") as worker:
        first = worker.result(worker.add("pid"))
        assert worker.result(worker.add("leak")) == first
        assert worker.result(worker.add("pid")) != first
        worker.says("is replaced (reason: memory)")


def test_a_crash_costs_only_its_process_and_ends_at_maxtries(broker: Broker, tmp_path: Path) -> None:
    dead = "app.on_dead(lambda message, error: note('dead ' + message.task))"
    with command(broker, tmp_path, "--processes 2 --handlers 1", dead) as worker:
        long = worker.add("wait", file="go")
        [other] = worker.pids("waits")
        outcome = worker.outcome(worker.add("crash", "MAXTRIES", 3, "RETRY", 600))
        assert outcome.status == "dead" and "crashed its process 3 times" in outcome.reason
        assert len(worker.pids("crashes")) == 3 and worker.pids("dead crash")
        worker.says("has crashed with SIGKILL; at its last report it ran: crash")
        (tmp_path / "go").touch()
        assert worker.result(long) == other


def add_crashed(broker: Broker, crashes: int, *options: object) -> str:
    """Add a task that was held by so many processes when they crashed."""
    job = broker.run("ADDJOB", "default", '{"task": "pid"}', 0, "KEEP", 600, *options).decode()
    for _ in range(crashes):
        with redis.Redis(port=broker.port) as holder:
            holder.execute_command("GETJOB", "HELD", "FROM", "default")
            holder.connection_pool.disconnect()
    return job


def test_the_task_of_a_crashed_process_does_not_stay_in_a_busy_one(broker: Broker, tmp_path: Path) -> None:
    job = add_crashed(broker, 1)
    broker.run("PAUSE", "default", "out")
    broker.run("ADDJOB", "long", '{"task": "wait", "args": {"file": "never"}}', 0)
    (tmp_path / "idle").mkdir()
    with command(broker, tmp_path, "--processes 1 --queues long,default") as busy:
        busy.pids("waits")
        broker.run("PAUSE", "default", "none")
        until(lambda: broker.show(job)[b"state"] == b"active", "the busy process has the task")
        with command(broker, tmp_path / "idle", "--processes 1", "app.on_start(lambda: note('idle'))") as idle:
            assert [idle.result(job)] == idle.pids("idle")


def test_a_task_is_not_dead_for_the_crashes_of_others(broker: Broker, tmp_path: Path) -> None:
    job = add_crashed(broker, 3, "MAXTRIES", 1)
    with command(broker, tmp_path, "--processes 1") as worker:
        assert worker.outcome(job).status == "done"


def test_a_blocked_event_loop_costs_other_tasks_nothing(broker: Broker, tmp_path: Path) -> None:
    with command(broker, tmp_path, "--processes 1 --stop-time 0", "disqo._worker.watch._BLOCKED_TIME = 0.6") as worker:
        plain = worker.add("wait", file="go")
        coroutine = worker.add("wait_async", "MAXTRIES", 1, file="go")
        worker.says("note: waits", 2)
        worker.add("block_loop")
        worker.says(f"{coroutine} of default goes back to its queue, because another job blocks the event loop")
        (tmp_path / "go").touch()
        old = worker.pids("waits")[0]
        assert worker.result(plain) == old != worker.result(coroutine)
        until(lambda: not is_alive(old), "the old process has ended")


def test_a_silent_process_without_a_time_limit_is_replaced_but_not_killed(broker: Broker, tmp_path: Path) -> None:
    patch = "disqo._command.supervisor._SILENT_TIME = 1"
    with command(broker, tmp_path, "--processes 1 --handlers 1", patch=patch) as worker:
        job = worker.add("wait", file="go")
        [old] = worker.pids("waits")
        os.kill(old, signal.SIGSTOP)
        assert worker.result(worker.add("pid")) != old
        os.kill(old, signal.SIGCONT)
        (tmp_path / "go").touch()
        assert worker.result(job) == old
        until(lambda: not is_alive(old), "the old process has ended")


def test_the_limit_of_a_task_that_has_ended_kills_no_other(broker: Broker, tmp_path: Path) -> None:
    code = "app.task(name='quick', timeout=1)(lambda: None)"
    patch = "disqo._command.supervisor._GIL_TIME = 1; disqo._command.supervisor._SILENT_TIME = 2.5"
    for task in "quick", "hold_gil":
        broker.run("ADDJOB", "default", '{"task": "%s"}' % task, 0)
    with command(broker, tmp_path, "--processes 1 --handlers 1", code, patch) as worker:
        worker.says("has not responded for")
        assert "is killed" not in worker.output()


def test_a_process_whose_task_holds_the_gil_past_its_limit_is_killed(broker: Broker, tmp_path: Path) -> None:
    patch = "disqo._command.supervisor._GIL_TIME = 0.5"
    with command(broker, tmp_path, "--processes 1 --time-limit 1", patch=patch) as worker:
        job = worker.add("hold_gil")
        worker.says("does not respond, and a task is past its time limit; at its last report it ran: hold_gil")
        broker.run("DELJOB", job)
        assert worker.result(worker.add("pid")) not in worker.pids("holds")


def test_no_process_outlives_the_supervisor(broker: Broker, tmp_path: Path) -> None:
    with command(broker, tmp_path, "--processes 1") as worker:
        worker.add("run_program")
        pids = worker.pids("program")
        job = worker.add("hold_gil", "RETRY", 600)
        pids += worker.pids("holds")
        worker.process.kill()
        until(lambda: not any(map(is_alive, pids)) and broker.show(job)[b"state"] == b"queued", "the job is back")


def test_a_stop_kills_a_process_that_does_not_respond(broker: Broker, tmp_path: Path) -> None:
    patch = "disqo._command.supervisor._KILL_TIME = 0.2"
    with command(broker, tmp_path, "--processes 1 --stop-time 0", patch=patch) as worker:
        job = worker.add("hold_gil", "RETRY", 600)
        worker.pids("holds")
        worker.process.terminate()
        assert worker.process.wait(60) == 0 and "has not stopped in time" in worker.output()
    until(lambda: broker.show(job)[b"state"] == b"queued", "the job is back")
    assert broker.show(job)[b"tries"] == 0


def test_a_replacement_that_cannot_start_is_tried_five_times(broker: Broker, tmp_path: Path) -> None:
    with command(broker, tmp_path, "--processes 1", patch="disqo._command.supervisor._FIRST_PAUSE = 0.01") as worker:
        pid = worker.result(worker.add("pid"))
        (tmp_path / "shop.py").write_text("import half_deployed")
        os.kill(pid, 9)
        assert worker.process.wait(90) == 1
        assert worker.output().count("has failed to start") == 5


def test_reload_follows_the_code_through_an_error(broker: Broker, tmp_path: Path) -> None:
    rates = tmp_path / "rates.py"
    rates.write_text("RATE = 1")
    with command(broker, tmp_path, "--reload", "import rates\napp.task(name='rate')(lambda: rates.RATE)") as worker:
        assert worker.result(worker.add("rate")) == 1
        first = rates.stat()
        rates.write_text("RATE = (")
        worker.says("the next one starts when the code changes")
        rates.write_text("RATE = 2")
        os.utime(rates, ns=(first.st_atime_ns, first.st_mtime_ns ^ 1))  # Python's cache sees no difference
        assert worker.result(worker.add("rate")) == 2
