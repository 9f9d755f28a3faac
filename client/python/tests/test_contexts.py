"""Jobs share threads, but no context variables."""

import asyncio
import threading
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from typing import Any

import pytest
from apps import serving
from broker import Broker, until
from test_worker import working

import disqo

pytestmark = pytest.mark.usefixtures("quick_stop")

JOBS = 20

tenant: ContextVar[str] = ContextVar("tenant", default="")


class Visits:
    """Handlers that note their thread and the tenant that they find, and then set one."""

    def __init__(self) -> None:
        self.threads: list[threading.Thread] = []
        self.tenants: list[str] = []

    def plain(self) -> None:
        self.threads.append(threading.current_thread())
        self.tenants.append(tenant.get())
        tenant.set("ann")

    async def awaiting(self) -> None:
        self.plain()

    async def in_thread(self) -> None:
        await asyncio.to_thread(self.plain)

    async def in_executor(self) -> None:
        await asyncio.get_running_loop().run_in_executor(None, self.plain)

    def check(self, expected: str = "") -> None:
        assert self.tenants == [expected] * JOBS
        assert len(set(self.threads)) < JOBS


KINDS = ["plain", "awaiting", "in_thread", "in_executor"]


@pytest.mark.parametrize("kind", KINDS)
def test_handlers(broker: Broker, kind: str) -> None:
    visits = Visits()
    visit: Callable[[], Any] = getattr(visits, kind)
    with disqo.Client(broker.address) as client:
        client.add_many("q", ["x"] * JOBS)
        with working(client, "q", lambda job: visit(), done=lambda *_: tenant.set("of a hook")):
            until(lambda: broker.jobs() == 0, "all jobs are done")
    visits.check()


@pytest.mark.parametrize("timeout", [None, 600])
@pytest.mark.parametrize("kind", KINDS)
def test_tasks(broker: Broker, app: disqo.App, kind: str, timeout: int | None) -> None:
    visits = Visits()
    task = app.task(name="visit", timeout=timeout)(getattr(visits, kind))
    app.on_start(lambda: tenant.set("of the worker"))
    for _ in range(JOBS):
        task.enqueue()
    with serving(app, handlers=1):
        until(lambda: broker.jobs() == 0, "all tasks are done")
    visits.check()


@pytest.mark.parametrize("kind", ["plain", "awaiting", "in_thread"])
def test_a_task_gets_the_variables_of_its_own_middleware(broker: Broker, app: disqo.App, kind: str) -> None:
    visits = Visits()
    task = app.task(name="visit")(getattr(visits, kind))

    @app.on_run
    def middleware(message: disqo.Message) -> Iterator[None]:
        tenant.set(tenant.get() + "bob")
        yield

    for _ in range(JOBS):
        task.enqueue()
    with serving(app, handlers=1):
        until(lambda: broker.jobs() == 0, "all tasks are done")
    visits.check("bob")
