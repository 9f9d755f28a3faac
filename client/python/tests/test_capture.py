"""disqo.testing, which needs no broker."""

import asyncio
from collections.abc import Iterator
from datetime import datetime, timedelta, timezone
from typing import Any

import pytest

import disqo
from disqo import Counts
from disqo.testing import CapturedJob, capture


class Notes:
    def __init__(self) -> None:
        self.app = disqo.App(disqo.Client())
        self.written: list[Any] = []

        @self.app.task
        async def note(text: str, again: int = 0) -> str:
            disqo.current_task().progress(text)
            if text == "bad":
                raise KeyError(text)
            self.written.append(disqo.current_task().counts or text)
            if again:
                await note.using(delay=again).enqueue_async(f"{text} again")
            return text

        self.note = note


@pytest.fixture
def notes() -> Notes:
    return Notes()


def test_tasks_run_in_due_order(notes: Notes) -> None:
    async def test() -> None:
        with capture(notes.app) as tasks:
            notes.note.using(delay=timedelta(days=1)).enqueue("c")
            notes.note.using(delay=10).enqueue("a", again=10)
            notes.note.using(delay=15).enqueue("b")
            tasks.run()
            assert tasks.enqueued(notes.note)[-1] == {"text": "a again"}

    asyncio.run(test())
    assert notes.written == ["a", "b", "a again", "c"]


def test_keys(notes: Notes) -> None:
    note = notes.note
    with capture(notes.app) as tasks:
        first = note.using(unique="k").enqueue("first")
        assert note.using(unique="k").enqueue("duplicate").id == first.id
        note.using(delay=20).enqueue("later")
        note.using(unique="k", replace=True, delay=30, max_delay=10).enqueue("second")
        note.using(unique="c").enqueue("cancelled")
        assert note.cancel("c") and note.find("c") is None and note.find("k")
        note.using(unique="f", unique_for=60).enqueue("once")
        assert tasks.enqueued(note) == [{"text": "later"}, {"text": "second"}, {"text": "once"}]
        tasks.run()
        note.using(unique="f").enqueue("twice")
        tasks.run()
        with pytest.raises(disqo.TaskGone):
            first.result()
        with pytest.raises(ValueError, match="needs a key"):
            note.using(replace=True).enqueue("x")
    assert notes.written == ["once", "second", "later"]


def test_errors_and_batches(notes: Notes) -> None:
    note = notes.note
    with capture(notes.app) as tasks:
        with pytest.raises(disqo.TaskDead, match="KeyError"):
            note.enqueue("bad").result()
        assert notes.app.batch([note.call("cancelled")], then=note.call("never")).cancel()
        batch = notes.app.batch([note.call("bad"), note.call("good")], then=note.call("end"))
        with pytest.raises(KeyError):
            tasks.run()
        assert batch.progress() == Counts(2, 0, 1, 0)
        tasks.run()
        assert batch.result() == Counts(2, 1, 1, 0)
        notes.app.batch([], then=note.call("end"))
        tasks.run()
    assert notes.written == ["good", Counts(2, 1, 1, 0), Counts(0, 0, 0, 0)]


def test_final_task_lists_the_dead_tasks(notes: Notes) -> None:
    @notes.app.task
    async def report() -> None:
        notes.written.extend(await disqo.current_task().failed_tasks_async())

    with capture(notes.app) as tasks:
        notes.app.batch([notes.note.call("good"), notes.note.call("bad")], then=report.call())
        with pytest.raises(KeyError):
            tasks.run()
        tasks.run()
    [_, failed] = notes.written
    assert (failed.number, failed.task, list(failed.args.values())) == (1, "note", ["bad"])
    assert "KeyError" in failed.reason and disqo.current_task().failed_tasks() == []


def test_endless_task_fails_the_test(notes: Notes) -> None:
    @notes.app.task
    def poll() -> None:
        raise disqo.Postpone(60)

    with capture(notes.app) as tasks, pytest.raises(disqo.DisqoError, match="without end"):
        poll.enqueue()
        tasks.run()


def test_direct_call_has_a_current_task(notes: Notes) -> None:
    assert asyncio.run(notes.note("a")) == "a"
    assert not disqo.current_task().cancelled.is_set()


def test_task_can_have_two_names_while_it_is_renamed(notes: Notes) -> None:
    old = notes.app.task(name="old")(notes.note)
    with capture(notes.app):
        assert old.enqueue("a").result() == notes.note.enqueue("a").result() == "a"


class Cursor:
    """Counts the rows."""

    rows = 0

    def execute(self, query: str, parameters: object) -> None:
        self.rows += 1


def test_jobs_have_their_options_also_in_a_transaction() -> None:
    app = disqo.App(disqo.Client("127.0.0.1:1"))
    charged: list[int] = []

    @app.on_enqueue
    def sign(message: disqo.Message) -> Iterator[None]:
        message.headers["by"] = "ann"
        yield

    @app.task(queue="payments")
    def charge(order: int) -> None:
        charged.append(order)

    cursor = Cursor()
    with capture(app) as tasks:
        tomorrow = datetime.now(timezone.utc) + timedelta(days=1)
        charge.using(at=tomorrow, unique="order:7", group="acme", priority=3).enqueue_in(cursor, 7)
        charge.enqueue(8)
        first, second = tasks.jobs(charge)
        assert 86_300 < first.delay <= 86_400
        assert first == CapturedJob({"order": 7}, "payments", first.delay, "order:7", "acme", 3, {"by": "ann"})
        assert second == CapturedJob({"order": 8}, "payments", 0, None, None, None, {"by": "ann"})
        tasks.run()
    assert charged == [8, 7] and cursor.rows == 1


def test_states_and_awaiting() -> None:
    app = disqo.App(disqo.Client("127.0.0.1:1"))

    @app.task
    def look() -> str:
        return look.handle(disqo.current_task().job.id).state()

    @app.declare(queue="invoices")
    def render(order: int) -> str: ...

    with capture(app) as tasks:
        handles = [look.enqueue(), look.using(delay=5).enqueue(), look.enqueue(), render.enqueue(7)]
        handles[2].cancel()
        assert [handle.state() for handle in handles] == ["queued", "delayed", "gone", "queued"]
        assert asyncio.run(asyncio.wait_for(handles[0], 60)) == "running"
        tasks.run()
        assert [handle.state() for handle in handles] == ["done", "done", "gone", "queued"]
        assert tasks.enqueued(render) == [{"order": 7}]
        with pytest.raises(TypeError, match="only the tasks of app.task"):
            tasks.enqueued(print)
        with pytest.raises(disqo.DisqoError, match="another program"):
            handles[3].result()
