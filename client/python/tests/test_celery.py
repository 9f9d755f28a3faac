"""Celery with real brokers and real workers. The application changes only broker_url."""

import importlib
import os
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from datetime import datetime, timedelta, timezone
from pathlib import Path
from typing import Any

import pytest
from broker import Broker, first_command, free_port, until, with_short_lease
from celery.exceptions import TaskRevokedError
from redis.exceptions import NoPermissionError

TESTS = Path(__file__).parent


class App:
    """The application of tasks.py, its workers, and what its tasks have noted."""

    def __init__(self, broker: Broker, directory: Path, workers: ExitStack) -> None:
        self._broker = broker
        self.tasks = _load("tasks")
        self._directory = directory
        self._workers = workers

    def notes(self) -> list[str]:
        """Return the lines that tasks have written."""
        return Path(os.environ["NOTES"]).read_text(encoding="utf-8").splitlines()

    def waiting(self) -> int:
        """Return how many tasks are not acknowledged."""
        return len(self._broker.run("JSCAN", 0, "BUSYLOOP", "QUEUE", "celery")[1])

    def work(self, name: str = "w", concurrency: int = 1) -> subprocess.Popen[bytes]:
        """Start a worker, and wait until it is ready."""
        log = self._directory / f"{name}.log"
        return self._workers.enter_context(_worker("tasks", log, name, concurrency))


def _load(module: str) -> Any:
    """Import an application with the settings that are in the environment now."""
    return importlib.reload(importlib.import_module(module))


@contextmanager
def _worker(
        module: str, log: Path, name: str, concurrency: int, *options: str) -> Iterator[subprocess.Popen[bytes]]:
    with open(log, "wb") as out:
        process = subprocess.Popen(
            [sys.executable, "-m", "celery", "-A", module, "worker", "-l", "INFO",
             "-n", f"{name}@test", "-c", str(concurrency), *options],
            stdout=out, stderr=out, cwd=TESTS, start_new_session=True)
    try:
        until(lambda: f"{name}@test ready" in log.read_text(), f"the worker is ready; see {log}")
        yield process
    finally:
        # After a SIGTERM at the end of a task, Celery may wait for half a minute, with any broker.
        if process.poll() is None:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()


@pytest.fixture
def app(broker: Broker, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[App]:
    (tmp_path / "notes").touch()
    monkeypatch.setenv("NOTES", str(tmp_path / "notes"))
    monkeypatch.setenv("BROKER", f"disqo://{broker.address}")
    with ExitStack() as workers:
        yield App(broker, tmp_path, workers)


def test_results_retries_and_control(app: App) -> None:
    worker = app.work(concurrency=2)
    tasks = app.tasks
    assert tasks.add.delay(1, 2).get(timeout=90) == 3
    assert tasks.again.delay().get(timeout=90) == "third"
    with pytest.raises(ValueError):
        tasks.fails.delay().get(timeout=90)
    assert app.notes() == ["0", "1", "2"] * 2
    inspect = tasks.app.control.inspect(["w@test"], timeout=90)
    assert inspect.ping() == {"w@test": {"ok": "pong"}}
    assert [q["name"] for q in inspect.active_queues()["w@test"]] == ["celery"]
    worker.terminate()
    assert worker.wait(90) == 0


def test_events(app: App) -> None:
    app.work()
    celery = app.tasks.app
    assert celery.control.enable_events(reply=True)
    succeeded: list[Any] = []
    with celery.connection() as connection:
        receiver = celery.events.Receiver(connection, handlers={"task-succeeded": succeeded.append})
        with closing(receiver.itercapture(timeout=90)) as events:
            next(events)  # this subscribes; earlier events are not kept
            task = app.tasks.add.delay(1, 2)
            until(lambda: next(events) or succeeded, "the worker says that the task is done")
    assert [(event["uuid"], event["result"]) for event in succeeded] == [(task.id, "3")]


def test_delay_and_purge(app: App, broker: Broker) -> None:
    tasks = app.tasks
    tasks.say.apply_async(["years"], eta=datetime.now(timezone.utc) + timedelta(days=3650))
    job = broker.run("JSCAN", 0, "QUEUE", "celery")[1][0].decode()
    assert 3649 * 86400 < broker.show(job)[b"delay"] <= 3650 * 86400
    assert tasks.app.control.purge() == 1
    assert broker.jobs() == 0
    app.work()
    start = datetime.now()
    tasks.say.apply_async(["later"], countdown=2)
    until(app.notes, "the task runs")
    assert datetime.now() - start >= timedelta(seconds=2)


def test_scheduled_and_expired_tasks(app: App, broker: Broker) -> None:
    """Both workers are asked, but each scheduled task is shown once."""
    tasks = app.tasks
    expired = tasks.say.apply_async(["expired"], expires=datetime.now(timezone.utc) - timedelta(hours=1))
    app.work("first")
    app.work("second")
    with pytest.raises(TaskRevokedError):
        expired.get(timeout=90)
    eta = datetime.now(timezone.utc) + timedelta(days=30)
    task = tasks.say.apply_async(["later"], eta=eta)
    replies = tasks.app.control.inspect(["first@test", "second@test"], timeout=90).scheduled()
    shown, = [entry for entries in replies.values() for entry in entries]
    assert (shown["eta"], shown["request"]["id"], shown["request"]["args"]) == (eta.isoformat(), task.id, ["later"])
    assert len(replies) == 2
    assert broker.run("QLEN", "_kombu.scheduled") == 0  # a job there would expire, and raise an alert


def test_user_with_few_rights(broker: Broker, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The rights are those of CELERY.md. A worker declares queues, and asks its peers at the start."""
    broker.run("ACL", "SETUSER", "shop", "on", ">secret", "~shop:*", "&shop:*", "+@produce", "+@consume", "+show")
    broker.run("QSET", "shop:*", "ORDERED", "MAXJOBS", 1)
    monkeypatch.setenv("NOTES", str(tmp_path / "notes"))
    monkeypatch.setenv("BROKER", f"disqo://shop:secret@{broker.address}/shop")
    tasks = _load("tasks")
    with _worker("tasks", tmp_path / "log", "w", 1):
        assert (tasks.again.si() | tasks.add.si(1, 2)).delay().get(timeout=60) == 3
        assert tasks.app.control.ping(["w@test"], timeout=90) == [{"w@test": {"ok": "pong"}}]
    with tasks.app.connection() as connection, pytest.raises(NoPermissionError):
        connection.default_channel.queue_declare("celery", passive=True)


def test_task_is_cancelled_when_its_lease_is_lost(app: App, broker: Broker, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CANCEL", "yes")
    monkeypatch.setenv("RETRY", "15")
    app.work()
    _load("tasks").endless_at_first.delay()
    until(app.notes, "the task runs")
    broker.run("DELJOB", *broker.run("JSCAN", 0, "BUSYLOOP", "QUEUE", "celery")[1])
    inspect = app.tasks.app.control.inspect(["w@test"], timeout=90)
    until(lambda: inspect.active() == {"w@test": []}, "the task is ended")


def test_priority(app: App) -> None:
    for priority in 0, 9, 5:
        app.tasks.say.apply_async([priority], priority=priority)
    app.work()
    until(lambda: len(app.notes()) == 3, "all tasks run")
    assert app.notes() == ["0", "5", "9"]


def _listens(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextmanager
def _redis() -> Iterator[str]:
    port = free_port()
    process = subprocess.Popen(
        ["redis-server", "--bind", "127.0.0.1", "--port", str(port), "--save", ""],
        stdout=subprocess.DEVNULL)
    try:
        until(lambda: _listens(port), "Redis has started")
        yield f"redis://127.0.0.1:{port}/0"
    finally:
        process.terminate()
        process.wait(90)


def test_an_application_written_for_redis(
        broker: Broker, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """With only another broker_url, it does the same."""
    results = []
    with _redis() as url:
        for broker_url in url, f"disqo://{broker.address}/0":
            monkeypatch.setenv("BROKER", broker_url)
            shop = _load("shop")
            with _worker("shop", tmp_path / "log", "w", 1):
                results.append(shop.sell())
    assert results[0] == results[1]
    assert results[0]["chain"] == 10


def test_killed_worker(app: App, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("RETRY", "2")
    first = app.work("first")
    _load("tasks").endless_at_first.delay()
    until(app.notes, "the task runs")
    os.killpg(first.pid, signal.SIGKILL)
    first.wait()
    app.work("second")
    until(lambda: "end" in app.notes(), "the task runs on another worker")
    assert app.notes()[:3] == ["begin False", "begin True", "end"]


def test_held_task_of_a_killed_worker(app: App, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("RETRY", "600")
    monkeypatch.setenv("HELD", "yes")
    first = app.work("first")
    _load("tasks").endless_at_first.delay()
    until(app.notes, "the task runs")
    app.work("second")
    os.killpg(first.pid, signal.SIGKILL)
    until(lambda: len(app.notes()) > 1, "the task runs on another worker, long before its RETRY")
    until(lambda: not app.waiting(), "the task is done")
    assert app.notes() == ["begin False", "begin False", "end"]


def test_task_longer_than_retry_runs_once(app: App, monkeypatch: pytest.MonkeyPatch) -> None:
    def check(retry: int) -> None:
        monkeypatch.setenv("RETRY", str(retry))
        before = len(app.notes())
        _load("tasks").late.delay(2.5 * retry)
        until(lambda: not app.waiting() and 2 * app.notes().count("end") == len(app.notes()), "all runs have ended")
        assert app.notes()[before:] == ["begin False", "end"]

    app.work("first")
    app.work("second")
    with_short_lease(check)


def test_worker_stops_while_no_node_answers(app: App, broker: Broker) -> None:
    """Also after a heartbeat, which Celery would send again and again."""
    worker = app.work()
    broker.stop()
    with socket.create_server(("127.0.0.1", broker.port)) as server:
        def heartbeat_is_lost() -> bool:
            with server.accept()[0] as connection:
                return b"PUBLISH" in first_command(connection)

        until(heartbeat_is_lost, "the worker sends a heartbeat")
    worker.terminate()
    assert worker.wait(90) == 0


def test_another_node_takes_over(
        cluster: list[Broker], tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The application names one node, and that one stops."""
    (tmp_path / "notes").touch()
    monkeypatch.setenv("NOTES", str(tmp_path / "notes"))
    monkeypatch.setenv("BROKER", f"disqo://{cluster[0].address}")
    with ExitStack() as workers:
        app = App(cluster[1], tmp_path, workers)
        app.work()
        assert app.tasks.add.delay(1, 2).get(timeout=90) == 3
        cluster[0].stop()
        assert app.tasks.add.delay(3, 4).get(timeout=90) == 7
        inspect = app.tasks.app.control.inspect(["w@test"], timeout=5)
        until(inspect.ping, "the worker has subscribed at another node")


def _lose_replies(
        server: socket.socket, broker: Broker, count: int, before: Callable[[], object]) -> None:
    """Pass on the bytes between clients and a broker, but not the replies to the first ADDJOBs.

    Close their connections instead, and call before() first.
    """
    added: list[socket.socket] = []

    def copy(source: socket.socket, target: socket.socket) -> None:
        try:
            data = source.recv(65536)
            while data:
                if b"ADDJOB" in data and len(added) < count:
                    added.append(target)
                elif source in added:
                    before()
                    break
                target.sendall(data)
                data = source.recv(65536)
        except OSError:
            pass
        for s in source, target:
            try:
                s.shutdown(socket.SHUT_RDWR)
            except OSError:
                pass

    def accept() -> None:
        while True:
            try:
                client = server.accept()[0]
                node = socket.create_connection(("127.0.0.1", broker.port))
            except OSError:
                return
            for pair in (client, node), (node, client):
                threading.Thread(target=copy, args=pair, daemon=True).start()

    threading.Thread(target=accept, daemon=True).start()


@pytest.mark.parametrize("done, count", [(False, 1), (True, 1), (False, 3)])
def test_lost_replies(
        done: bool, count: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Celery sends the task again, but it is added once, also if a worker has done it by then.

    The default policy is three retries.
    """
    finished = []

    def finish() -> None:
        if done:
            job = broker.run("GETJOB", "FROM", "celery")[0][1]
            finished.append(broker.run("ACKJOB", job))

    with socket.create_server(("127.0.0.1", 0)) as proxy:
        port = proxy.getsockname()[1]
        # HELLO names the proxy, so the client knows no other way to the broker.
        broker = Broker(tmp_path / "broker", None, "--advertise-port", str(port))
        try:
            broker.start()
            _lose_replies(proxy, broker, count, finish)
            monkeypatch.setenv("BROKER", f"disqo://127.0.0.1:{port}")
            say = _load("tasks").say
            say.delay("a")
            assert finished == [1] * done
            assert broker.run("QLEN", "celery") == 1 - done
            say.delay("a")
            assert broker.run("QLEN", "celery") == 2 - done
        finally:
            broker.stop()


def test_refused_task(app: App, broker: Broker) -> None:
    """It does no good to send it again."""
    broker.run("PAUSE", "celery", "in")
    with pytest.raises(app.tasks.say.OperationalError, match="PAUSED"):
        app.tasks.say.delay("x")
    assert broker.run("INFO", "commandstats")["cmdstat_addjob"]["calls"] == 1


def test_tls_password_and_several_nodes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """The first node of the URL does not exist."""
    subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
         "-nodes", "-keyout", "key.pem", "-out", "cert.pem", "-days", "1", "-subj", "/CN=test",
         "-addext", "subjectAltName=IP:127.0.0.1"], cwd=tmp_path, check=True, capture_output=True)
    port = free_port()
    broker = Broker(
        tmp_path / "broker", None, "--requirepass", "secret", "--tls-port", str(port),
        "--tls-cert-file", str(tmp_path / "cert.pem"), "--tls-key-file", str(tmp_path / "key.pem"))
    (tmp_path / "notes").touch()
    monkeypatch.setenv("NOTES", str(tmp_path / "notes"))
    query = f"?ssl_ca_certs={tmp_path}/cert.pem"
    monkeypatch.setenv("BROKER", f"disqos://:secret@127.0.0.1:{free_port()}/shop{query}"
                                 f";disqos://:secret@127.0.0.1:{port}/shop{query}")
    try:
        broker.start()
        with ExitStack() as workers:
            app = App(broker, tmp_path, workers)
            app.work()
            assert app.tasks.add.delay(1, 2).get(timeout=90) == 3
    finally:
        broker.stop()
