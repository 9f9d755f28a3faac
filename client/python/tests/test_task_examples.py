"""Runs the examples of TASKS.md, one after another."""

import asyncio
import re
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from apps import serving
from broker import Broker

span: ContextVar[str] = ContextVar("span")


@contextmanager
def start_as_current_span(name: str, context: str) -> Iterator[None]:
    token = span.set(f"{context}/{name}")
    yield
    span.reset(token)


OPENTELEMETRY = SimpleNamespace(
    propagate=SimpleNamespace(inject=lambda headers: headers.update(traceparent=span.get()),
                              extract=lambda headers: headers.get("traceparent", "")),
    trace=SimpleNamespace(get_tracer=lambda name: SimpleNamespace(start_as_current_span=start_as_current_span)))


@pytest.mark.usefixtures("quick_stop")
def test_examples(broker: Broker, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(sys.modules, "opentelemetry", OPENTELEMETRY)
    monkeypatch.setenv("DISQO_URL", f"disqo://{broker.address}")
    page = (Path(__file__).parents[1] / "TASKS.md").read_text()
    names: dict[str, Any] = {}
    for example in re.findall(r"```python\n(.*?)```", page, re.DOTALL):
        exec(example, names)
    traced = names["app"].task(name="traced")(lambda: span.get())
    with serving(names["app"]), start_as_current_span("request", ""):
        assert names["calculate"]() == 5
        assert asyncio.run(names["view"]()) == 5
        assert traced.enqueue().result(60) == "/request/traced"
