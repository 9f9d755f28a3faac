"""The types of steps and cursors, and the mistakes that are errors. None of it needs a broker."""

import asyncio
import collections
import enum
import functools
import subprocess
import sys
import uuid
from dataclasses import dataclass
from datetime import date, datetime
from decimal import Decimal
from pathlib import Path
from typing import Any, Awaitable, Callable, List, Optional, Set, Tuple

import pytest

import disqo
from disqo._steps.state import idempotency_key

DAY = date(2027, 1, 6)


@dataclass
class Charge:
    amount: Decimal
    days: Tuple[date, ...] = ()


class Color(str, enum.Enum):
    RED = "red"


class Payer:
    def __call__(self) -> "Charge":
        return CHARGE

    def pay(self, amount: int) -> "Optional[Charge]":
        return CHARGE


CHARGE = Charge(Decimal("1.10"), (DAY,))


def pay(amount: int = 1) -> "Charge":
    return CHARGE


async def pay_async() -> Charge:
    return CHARGE


def pay_later() -> Awaitable[Charge]:
    return pay_async()


def unsupported() -> Set[int]:
    raise AssertionError("it must not run")


def unresolved() -> "Missing":  # type: ignore[name-defined]  # noqa: F821
    raise AssertionError("it must not run")


@pytest.fixture
def task(monkeypatch: pytest.MonkeyPatch) -> disqo.RunningTask:
    monkeypatch.setattr("disqo._steps.link.under_way", set())  # other tests leave stuck tasks behind
    return disqo.current_task()


@pytest.mark.parametrize("function, returns", [
    (pay, None), (functools.partial(pay, 2), None), (functools.partial(Payer().pay, amount=2), None), (Payer(), None),
    (functools.partial(Charge, Decimal("1.10"), (DAY,)), None), (lambda: CHARGE, Charge), (pay_async, None),
    (pay_later, None), (functools.lru_cache(pay), None), (lambda: pay_async(), Optional[Charge]),
])
def test_the_type_comes_from_returns_or_the_annotation(task: disqo.RunningTask, function: Any, returns: Any) -> None:
    value = asyncio.run(task.step_async("a", function, returns))
    assert value == CHARGE and value is not CHARGE


def test_a_function_without_a_result(task: disqo.RunningTask) -> None:
    def sloppy() -> None:
        return object()  # type: ignore[return-value]

    assert task.step("a", sloppy) is None and task.step("b", lambda: None) is None


@pytest.mark.parametrize("value", [(1,), {"a": [DAY]}, Color.RED, collections.Counter(a=1), CHARGE])
def test_a_value_that_would_change_needs_a_type(task: disqo.RunningTask, value: Any) -> None:
    with pytest.raises(disqo.StepError, match="step 'a' cannot be saved: .* pass returns="):
        task.step("a", lambda: value)
    assert task.step("a", lambda: {"a": [1, 1.5, True, None]}) == {"a": [1, 1.5, True, None]}


@pytest.mark.parametrize("start, returns, value", [
    (0, None, 1), ("", None, None), (None, None, {"page": 2}), (DAY, None, date(2027, 2, 1)), (CHARGE, None, CHARGE),
    ((0, ""), None, (1, "a")), ([], List[date], [DAY]),
])
def test_the_type_of_a_cursor(task: disqo.RunningTask, start: Any, returns: Any, value: Any) -> None:
    cursor = task.cursor("c", start, returns)
    assert cursor.value == start
    cursor.set(value)
    assert cursor.value == value


def endless() -> Any:
    items: List[Any] = []
    items.append(items)
    return items


@pytest.mark.parametrize("mistake, message", [
    (lambda t: [t.step("a", int), t.sleep("a", 1)], "'a' is used twice"),
    (lambda t: [t.cursor("a", 0), t.cursor("a", 0)], "'a' is used twice"),
    (lambda t: t.step("a", lambda: t.step("b", int)), "'b' begins while 'a' runs"),
    (lambda t: t.step("a", lambda: t.sleep("b", 1)), "'b' begins while 'a' runs"),
    (lambda t: t.step("", unsupported), "1 to 200 bytes"),
    (lambda t: t.step("é" * 101, unsupported), "1 to 200 bytes"),
    (lambda t: t.idempotency_key(7), "is a str, not int"),
    (lambda t: [t.sleep(str(i), 0) for i in range(1000)] + [t.step("a", unsupported)], "'a' is one too many"),
    (lambda t: [t.step(name, lambda: "x" * (128 << 10)) for name in "ab"], "with 'b', .* 256 KiB"),
    (lambda t: t.step("a", "ch_1"), "takes a function"),
    (lambda t: t.step("a", unsupported), "is annotated as .*Set"),
    (lambda t: t.step("a", unresolved), "cannot be evaluated .* pass returns="),
    (lambda t: t.step("a", lambda: "7", int), "must be int, not str"),
    (lambda t: t.step("a", lambda: {1: 2}), "only str as keys"),
    (lambda t: t.step("a", lambda: float("nan")), "finite"),
    (lambda t: t.step("a", endless), "contains itself"),
    (lambda t: t.step("a", pay_async), "await step_async"),
    (lambda t: t.batch("a", pay_async), "await batch_async"),
    (lambda t: t.cursor("a", 0).set("x"), "must be int, not str; .* returns="),
    (lambda t: t.sleep("a", float("nan")), "finite number"),
    (lambda t: t.sleep("a", 10 ** 400), "finite number"),
    (lambda t: t.sleep("a", "5"), "finite number"),
    (lambda t: t.sleep_until("a", datetime(2027, 1, 6)), "time zone"),
])
def test_mistakes(task: disqo.RunningTask, mistake: Callable[[Any], object], message: str) -> None:
    with pytest.raises(disqo.StepError, match=message) as caught:
        mistake(task)
    assert isinstance(caught.value, disqo.Bury) and isinstance(caught.value, disqo.DisqoError)


@pytest.mark.parametrize("method, args", [
    ("step", ("a", int)), ("sleep", ("a", 1)), ("sleep_until", ("a", None)), ("batch", ("a", [])), ("set", (1,)),
])
def test_a_blocking_call_on_an_event_loop(task: disqo.RunningTask, method: str, args: Any) -> None:
    async def block() -> None:
        getattr(task.cursor("c", 0) if method == "set" else task, method)(*args)

    with pytest.raises(disqo.StepError, match=f"await {method}_async"):
        asyncio.run(block())


def test_steps_cannot_run_in_parallel(task: disqo.RunningTask) -> None:
    async def both() -> None:
        await asyncio.gather(*(task.step_async(name, lambda: asyncio.sleep(0)) for name in "ab"))

    with pytest.raises(disqo.StepError, match="'b' begins while 'a' runs"):
        asyncio.run(both())


def test_a_failed_step_can_be_repeated_with_its_cursor(task: disqo.RunningTask) -> None:
    def work() -> float:
        cursor = task.cursor("c", 0)
        cursor.set(cursor.value + 1)
        return 1 / (cursor.value - 1)

    with pytest.raises(ZeroDivisionError):
        task.step("a", work)
    assert task.step("a", work) == 1


def test_keys(task: disqo.RunningTask) -> None:
    job = "D-00000000-AAAAAAAAAAAAAAAAAAAAAAAA-05a1"
    assert idempotency_key(job, "charge") == str(uuid.uuid5(uuid.NAMESPACE_URL, f"disqo:{job}:charge"))
    assert uuid.UUID(task.idempotency_key("a")) != uuid.UUID(disqo.current_task().idempotency_key("a"))


def test_mypy_infers_the_types(tmp_path: Path) -> None:
    (tmp_path / "user.py").write_text("""
import functools, disqo
async def fetch(n: int) -> bytes: ...
async def f(task: disqo.RunningTask) -> None:
    reveal_type(task.step("a", lambda: 1))
    reveal_type(await task.step_async("a", lambda: fetch(1)))
    reveal_type(await task.step_async("a", functools.partial(fetch, 1)))
    reveal_type(await task.step_async("a", lambda: "x"))
    reveal_type(task.cursor("a", 1.5).value)
    reveal_type(task.batch("a", lambda: []).done)
""")
    done = subprocess.run([sys.executable, "-m", "mypy", "--cache-dir=/dev/null", str(tmp_path / "user.py")],
                          cwd=Path(disqo.__file__).parents[1], capture_output=True, text=True, timeout=110)
    revealed = [line.rpartition(".")[2].strip('"') for line in done.stdout.splitlines() if "Revealed" in line]
    assert revealed == ["int", "bytes", "bytes", "str", "float", "int"], done.stdout
