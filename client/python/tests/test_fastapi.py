"""Runs the shop of FASTAPI.md and its test."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
from broker import Broker, until
from databases import Database, database, postgres  # noqa: F401
from fastapi.testclient import TestClient

import disqo


@pytest.fixture
def shop(tmp_path: Path, database: Database, monkeypatch: pytest.MonkeyPatch) -> Path:  # noqa: F811
    page = (Path(__file__).parents[1] / "FASTAPI.md").read_text()
    for name, code in re.findall(r"```python\n# (\S+)\n(.*?)```", page, re.DOTALL):
        (tmp_path / name).write_text(code)
    database("CREATE TABLE orders (id serial, cents int); CREATE TABLE disqo_outbox (queue text, body text, "
             "maxtries int, group_key text, unique_key text)")
    for name in "DATABASE_URL", "TEST_DATABASE_URL":
        monkeypatch.setenv(name, database.url("+asyncpg"))
    monkeypatch.setenv("PYTHONPATH", str(Path(disqo.__file__).parents[1]), prepend=os.pathsep)
    monkeypatch.chdir(tmp_path)
    return tmp_path


def test_the_test_of_the_page(shop: Path, database: Database) -> None:  # noqa: F811
    subprocess.run([sys.executable, "-m", "pytest", "test_shop.py"], check=True)
    assert database("SELECT queue, group_key FROM disqo_outbox") == [("mail", "acme")]


def test_exports(shop: Path, broker: Broker, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("DISQO_URL", f"disqo://{broker.address}")
    monkeypatch.syspath_prepend(shop)
    monkeypatch.delitem(sys.modules, "shop", raising=False)
    command = [sys.executable, "-m", "disqo", "shop:app"]
    subprocess.run([*command, "--apply"], check=True)
    assert len(broker.run("SCHEDULES")) == 1
    with TestClient(__import__("shop").web) as browser:
        del sys.modules["shop"]
        query = browser.post("/exports").json()
        assert browser.get("/exports", params=query).json() == {"state": "queued", "result": None}
        assert browser.get("/exports", params={"id": "7"}).status_code == 404
        with subprocess.Popen(command) as worker:
            try:
                until(lambda: browser.get("/exports", params=query).json() == {"state": "done", "result": 0}, "done")
            finally:
                worker.terminate()
        assert worker.returncode == 0
        broker.run("PAUSE", "default", "in")
        assert browser.post("/exports").status_code == 503
