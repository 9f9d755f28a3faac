"""The probe, the metrics and the exits of python -m disqo."""

import json
import signal
import socket
from pathlib import Path

import pytest
from broker import Broker, until
from workers import command

from disqo._command.metrics import Tally, render
from disqo._worker.watch import Status


def test_the_probe_fails_for_stuck_handlers_but_not_for_the_broker(broker: Broker, tmp_path: Path) -> None:
    with command(broker, tmp_path, "--http 127.0.0.1:0 --handlers 2") as worker:
        worker.result(worker.add("pid"))
        worker.add("unheard of")
        worker.add("hang")
        until(lambda: worker.metrics()["handlers_stuck"] == 1, "one handler is stuck")
        broker.stop()
        worker.says("a node does not answer")
        code, text = worker.get("/healthz?probe")
        assert (code, json.loads(text)) == (200, {"healthy": True, "handlers": 2, "busy": 1, "stuck": ["hang"]})
        metrics = worker.metrics()
        for task, outcome in ("pid", "done"), ("hang", "failed"), ("", "postponed"):
            assert metrics[f'tasks_total{{queue="default",task="{task}",outcome="{outcome}"}}'] >= 1
        assert metrics['task_duration_seconds_count{queue="default",task="hang"}'] == 1
        assert metrics["longest_run_seconds"] > 0.1 and worker.get("/")[0] == 404
        broker.start()
        worker.add("hang")
        until(lambda: worker.get("/healthz")[0] == 503, "the probe fails")
        worker.says("2 of 2 handlers are stuck")


def test_metrics_escape_labels_and_add_up_buckets() -> None:
    tally = Tally()
    other = Tally()
    tally.add("q\udcff", 'a"\\\n', "done", 0.005)
    other.add("q\udcff", 'a"\\\n', "failed", 4000)
    tally.merge(json.loads(json.dumps(other.take())))
    lines = render(Status(1, [], [], 0, ""), tally).encode().decode().splitlines()
    name = r'disqo_worker_task_duration_seconds_%s{queue="q\\udcff",task="a\"\\\n"%s} %s'
    for bound, count in (0.005, 1), (3600, 1), ("+Inf", 2):
        assert name % ("bucket", f',le="{bound}"', count) in lines
    assert name % ("count", "", 2) in lines
    assert other.rows() == []


@pytest.mark.parametrize("flags", ["", "--processes 2"])
def test_a_second_ctrl_c_ends_the_command_despite_its_threads(broker: Broker, tmp_path: Path, flags: str) -> None:
    with command(broker, tmp_path, f"--stop-time 600 {flags}") as worker:
        job = worker.add("hang_in_pool")
        worker.pids("hangs")
        worker.process.send_signal(signal.SIGINT)
        worker.says("hang_in_pool; press Ctrl-C again")
        until(lambda: worker.process.send_signal(signal.SIGINT) or "has not ended in time" in worker.output(), "end")
        assert worker.process.wait(60) == 0
    shown = broker.show(job)
    assert (shown[b"state"], shown[b"tries"], shown.get(b"crashes", 0)) == (b"queued", 0, 0)


def test_on_stop_runs_although_the_broker_is_frozen(broker: Broker, tmp_path: Path) -> None:
    code = "app.on_stop(lambda: note('stop')); disqo.worker._GIVE_BACK_TIME = 0.1"
    with command(broker, tmp_path, "--stop-time 0 --handlers 1", code) as worker:
        worker.add("wait", file="never")
        worker.pids("waits")
        with broker.frozen():
            worker.process.terminate()
            assert worker.process.wait(60) == 0 and worker.pids("stop")


SILENT = """
import logging.config
logging.config.dictConfig({
    "version": 1, "handlers": {"h": {"class": "logging.NullHandler"}}, "root": {"handlers": ["h"]}})
"""


@pytest.mark.parametrize("flags, code, status, message", [
    ("", SILENT + "app.on_start(lambda: 1 / 0)", 1, "worker cannot work: ZeroDivisionError"),
    ("", "app.on_start(lambda: exit(0))", 1, "worker cannot work: SystemExit"),
    ("", "exit(3)", 3, "has called sys.exit(3)"),
    ("--processes 3", "1 / 0", 1, "the supervisor gives up"),
    ("--processes 3", "del app", 2, "has no attribute app"),
    ("--max-memory 1mb", "", 1, "raise --max-memory"),
    ("--max-memory 500", "", 2, "a size with a unit"),
    ("--processes 0", "", 2, "--processes must be at least 1"),
    ("--http 8000", "", 2, "give host:port"),
    ("--http 127.0.0.1:{taken}", "", 2, "--http cannot listen"),
    ("--log-level error --handlers 0", "", 2, "--handlers must be at least 1"),
])
def test_an_exit_says_why(broker: Broker, tmp_path: Path, flags: str, code: str, status: int, message: str) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        with command(broker, tmp_path, flags.format(taken=taken.getsockname()[1]), code) as worker:
            assert worker.process.wait(60) == status
            assert worker.output().count(message) == 1
