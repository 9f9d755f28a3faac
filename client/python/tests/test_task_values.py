"""Arguments, options and registration of tasks. None of this needs a broker.

Programs write both Optional[X] and X | None, and both List[X] and list[X], so the cases have both.
"""

import enum
import json
import shutil
import subprocess
import sys
from dataclasses import dataclass, field
from datetime import date, datetime, timedelta, timezone
from decimal import Decimal
from pathlib import Path
from typing import (Annotated, Any, Dict, List, Literal, NamedTuple, NewType, NoReturn, NotRequired, Optional, Required,
                    Set, Tuple, TypedDict, Union)
from uuid import UUID

import pytest
import typing_extensions as extensions

import disqo
from disqo.errors import UnreadableTask
from disqo.task_format import read_body, write_body


class Color(enum.Enum):
    RED = "red"


@dataclass
class Tree:
    color: Color
    children: List["Tree"] = field(default_factory=list)


class Point(NamedTuple):
    day: date
    size: int = 1


class Filter(TypedDict, total=False):
    since: date
    others: List["Filter"]


class Line(extensions.TypedDict):
    price: Decimal
    note: "NotRequired[str]"


class Discounted(Line, total=False):
    rate: "Annotated[Required[float], 'percent']"
    until: date


@dataclass
class Attachment:
    name: str
    content: Optional[bytes] = None


def task_for(annotation: Any) -> Any:
    def echo(value):
        return value

    echo.__annotations__ = {"value": annotation, "return": annotation}
    app = disqo.App(disqo.Client())
    return app, app.task(echo)


NOON = datetime(2027, 1, 2, 12, 0, 0, 123456, timezone.utc)
DAY = date(2027, 1, 2)
CYCLE: List[Any] = []
CYCLE.append(CYCLE)


@pytest.mark.parametrize("annotation, value, encoded", [
    (int, 2**70, 2**70), (float, 1.5, 1.5), (bool, True, True), (str, "é\\\ud800", "é\\\ud800"),
    (Any, {"a": [1, None]}, {"a": [1, None]}), (list, [1, "a"], [1, "a"]), (Optional[int], None, None),
    (datetime, NOON, "2027-01-02T12:00:00.123456+00:00"), (date, date(2027, 1, 2), "2027-01-02"),
    (UUID, UUID(int=1), "00000000-0000-0000-0000-000000000001"), (Decimal, Decimal("1.10"), "1.10"),
    (Dict[str, List[Optional[Color]]], {"a": [Color.RED, None]}, {"a": ["red", None]}),
    ("Tree", Tree(Color.RED, [Tree(Color.RED)]), {"color": "red", "children": [{"color": "red", "children": []}]}),
    ("int | str", "7", "7"), (Literal["a", 1], 1, 1), (NewType("Id", int), 7, 7),
    (Literal[Color.RED], Color.RED, "red"), (extensions.Literal["a"], "a", "a"),
    (dict[str, list[Color | None]], {"a": [Color.RED, None]}, {"a": ["red", None]}),
    (Union[int, str, None], "a", "a"), (int | str | None, 1, 1), ("Optional[date]", DAY, "2027-01-02"),
    (tuple[()], (), []),
    (List[Annotated[date, "due"]], [DAY], ["2027-01-02"]),
    (Tuple[int, date], (1, DAY), [1, "2027-01-02"]), (Tuple[Color, ...], (Color.RED,), ["red"]), (Tuple[()], (), []),
    (tuple, (1, "a"), [1, "a"]), (Tuple, (1,), [1]), ("dict[str, tuple[int, int]]", {"a": (1, 2)}, {"a": [1, 2]}),
    (Point, Point(DAY), ["2027-01-02", 1]),
    (Filter, {"others": [{"since": DAY}, {}]}, {"others": [{"since": "2027-01-02"}, {}]}),
    (Optional[Discounted], {"price": Decimal(1), "rate": 0.5}, {"price": "1", "rate": 0.5}),
])
def test_value_travels_both_ways(annotation: Any, value: Any, encoded: Any) -> None:
    app, echo = task_for(annotation)
    assert json.loads(write_body("echo", echo.call(value)._args, {}))["args"] == {"value": encoded}
    with disqo.testing.capture(app):
        result = echo.enqueue(value).result()
    assert (result, type(result)) == (value, type(value))


@pytest.mark.parametrize("annotation, value, message", [
    (int, "7", "value must be int, not str"), (int, True, "not bool"), (int, None, "not None"),
    (float, float("nan"), "finite"), (Any, [float("inf")], r"value\[0\] must be a finite"),
    (Any, NOON, "annotate it"), (Any, {1: 2}, "str as keys"), (Any, (1,), "tuple"), (Any, CYCLE, "contains itself"),
    (bytes, b"x", "annotated as bytes"), (Set[int], {1}, "annotated as"), (Union[str, UUID], "a", "annotated as"),
    (datetime, datetime(2027, 1, 2), "naive"), (date, NOON, "not datetime"), (Decimal, Decimal("NaN"), "finite"),
    (Tree, Tree(Color.RED, [Tree("red")]), r"value.children\[0\].color must be Color"), ("Missing", 1, "'Missing'"),
    (Tuple[int, int], (1,), "length of 2, not 1"), (Tuple[int, ...], (1, "a"), r"value\[1\] must be int"),
    (Tuple[str, str], "ab", "not str"), (Point, (DAY, 1), "must be Point, not tuple"), (Literal[1], True, "one of 1"),
    (Line, {}, "value.price is missing"), (Discounted, {"price": Decimal(1)}, "value.rate is missing"),
    (Filter, {"snice": DAY}, "key 'snice', which Filter does not declare"),
])
def test_value_is_refused_at_enqueue(annotation: Any, value: Any, message: str) -> None:
    app, echo = task_for(annotation)
    with disqo.testing.capture(app), pytest.raises(disqo.DisqoError, match=f"cannot enqueue echo: .*{message}"):
        echo.enqueue(value)


@pytest.mark.parametrize("annotation, text, value", [
    (datetime, '"2027-01-02T12:00:00.123456789Z"', NOON), (float, "2", 2.0), (Decimal, "1.1", Decimal("1.1")),
    (Tree, '{"color": "red", "new": 1}', Tree(Color.RED)), (List[int], "null", []), (Dict[str, int], "null", {}),
    (Tuple[int, ...], "null", ()), (Point, '["2027-01-02"]', Point(DAY)), (Filter, '{"new": 1}', {}),
])
def test_worker_reads_what_other_languages_write(annotation: Any, text: str, value: Any) -> None:
    body = read_body(f'\ufeff{{"args": {{"value": {text}, "new": 1}}, "task": "echo", "new": 1, '
                     '"headers": {"a": "b", "c": 1}}'.encode())
    assert task_for(annotation)[1]._function.read_args(body.args) == {"value": value}
    assert body.headers == {"a": "b"}


@pytest.mark.parametrize("body", [
    b"\xff", b"[]", b"[" * 100_000, b'{"task": 1}', b'{"task": "echo", "args": []}', b'{"task": "echo"}',
    b'{"task": "echo", "args": {"value": NaN}}', b'{"task": "echo", "args": {"value": "secret"}}',
], ids=lambda body: repr(body[:50]))
def test_unreadable_body(body: bytes) -> None:
    with pytest.raises(UnreadableTask) as error:
        task_for(UUID)[1]._function.read_args(read_body(body).args)
    assert "secret" not in str(error.value)


@pytest.mark.parametrize("annotation, culprit", [
    (bytes, "bytes"), (Optional[Set[int]], "Set[int]"), (Dict[str, Tuple[Tree, complex]], "complex"),
    (TypedDict("Upload", {"content": bytes}), "bytes"),
])
def test_unsupported_return_type_is_noticed_at_registration(annotation: Any, culprit: str, caplog: Any) -> None:
    app = disqo.App(disqo.Client())
    runs = []

    @app.task
    def export() -> annotation:
        runs.append(1)

    warning, = caplog.messages
    assert all(part in warning for part in ("task export", f"{culprit}: use JSON's types", "-> None"))
    with disqo.testing.capture(app) as tasks:
        export.enqueue()
        tasks.run()
    assert (runs, caplog.messages) == ([1], [warning])


@pytest.mark.parametrize("first_use", [lambda function: function.bind((), {}), lambda function: function.read_args({})])
@pytest.mark.parametrize("later, problem", [(Tree, None), (bytes, "annotated as bytes"), (None, "'Later'")])
def test_forward_reference_is_checked_at_first_use(
        first_use: Any, later: Any, problem: Optional[str], caplog: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    def export():
        pass

    export.__annotations__ = {"return": List["Later"]}  # noqa: F821
    function = disqo.App(disqo.Client()).task(export)._function
    assert caplog.messages == []
    if later:
        monkeypatch.setitem(globals(), "Later", later)
    for _ in range(2):
        first_use(function)
        assert [problem in message for message in caplog.messages] == ([True] if problem else [])


@pytest.mark.parametrize("annotation", [None, "None", Any, NoReturn, Tree, Filter, Tuple[Tree, Tree], Optional[Point]])
def test_supported_return_type_gets_no_warning(annotation: Any, caplog: Any) -> None:
    task_for(annotation)
    assert caplog.messages == []


def test_result_arrives_if_its_unsupported_field_is_empty(caplog: Any) -> None:
    app, echo = task_for(Attachment)
    assert "annotated as bytes" in caplog.text
    with disqo.testing.capture(app):
        assert echo.enqueue(Attachment("a")).result() == Attachment("a")


def test_arguments_are_bound_by_name() -> None:
    app = disqo.App(disqo.Client())

    @app.task
    def mix(a: int, b: int = 2, /, name: str = "x", *, self: int = 4) -> List[Any]:
        return [a, b, name, self]

    with disqo.testing.capture(app) as tasks:
        assert mix.enqueue(1, name="y", self=5).result() == [1, 2, "y", 5] == mix(1, name="y", self=5)
        assert tasks.enqueued(mix) == [{"a": 1, "name": "y", "self": 5}]
        with pytest.raises(TypeError, match="cannot enqueue mix: missing a required argument: 'a'"):
            mix.enqueue()


@pytest.mark.parametrize("args, kwargs", [((), {}), ((1, 2), {}), ((1,), {"value": 2}), ((1,), {"other": 2})])
def test_wrong_call_fails_at_enqueue(args: Any, kwargs: Any) -> None:
    with pytest.raises(TypeError, match="cannot enqueue echo"):
        task_for(int)[1].enqueue(*args, **kwargs)


def test_wrong_registrations_and_options() -> None:
    app, echo = task_for(int)
    for message, attempt in {
        "already has a task named echo": lambda: app.task(name="echo")(lambda: None),
        "reserved": lambda: app.task(name="disqo.batch")(lambda: None),
        "kwargs": lambda: app.task(lambda **kwargs: None),
        "generator": lambda: app.task(lambda: (yield)),
        "name=": lambda: app.task("echo"),
        "retry=0": lambda: app.task(retry=timedelta()),
        "timeout": lambda: app.task(timeout=0),
        "empty": lambda: echo.using(queue=""),
        "naive": lambda: echo.using(at=datetime(2027, 1, 2)),
        "choose one": lambda: echo.using(at=NOON, delay=1),
        "delay is from 0": lambda: echo.using(delay=float("nan")),
        "one yield": lambda: app.on_run(lambda message: None),
        "no tasks": disqo.App(disqo.Client()).worker,
    }.items():
        with pytest.raises(disqo.DisqoError, match=message):
            attempt()


TYPED = """
import disqo
app = disqo.App(disqo.Client())

@app.task
def add(a: int, b: int = 0) -> int: return a + b

@app.task(queue="web")
async def fetch(url: str) -> str: return url

@app.task
async def ping(host: str) -> bool: return True

async def main() -> None:
    number: int = add.enqueue(1, b=2).result() + add(1)
    text: str = (await fetch.using(delay=1).enqueue_async("a")).result() + await fetch("a")
    flag: bool = ping.enqueue("a").result()
    add.schedule("name", "@daily", a=1)
    with disqo.testing.capture(app) as tasks:
        tasks.enqueued(fetch)
    app.batch([add.call(1)], then=fetch.call("a"))
    add.enqueue("1")  # wrong
    add.using(delay=1).enqueue(b=1)  # wrong
    await fetch.using(delay=1).enqueue_async(url=1)  # wrong
    fetch.call(1)  # wrong
    add.schedule("name", "@daily", a="1")  # wrong
    text = add.enqueue(1).result()  # wrong
    number = fetch.handle("id").result()  # wrong
"""


def test_mypy_rejects_wrong_calls(tmp_path: Path) -> None:
    shutil.copytree(Path(disqo.__file__).parent, tmp_path / "disqo")
    (tmp_path / "typed.py").write_text(TYPED)
    out = subprocess.run([sys.executable, "-m", "mypy", "--strict", "--follow-imports=silent", "typed.py"],
                         cwd=tmp_path, text=True, stdout=subprocess.PIPE).stdout
    rejected = {int(line.split(":")[1]) for line in out.splitlines() if ": error:" in line}
    assert rejected == {n for n, line in enumerate(TYPED.splitlines(), 1) if line.endswith("# wrong")}, out
