"""What CELERY.md says about versions of Celery, and about the methods that the adapter replaces."""

import re
import subprocess
import sys
from pathlib import Path

import pytest
from broker import Broker
from test_celery import _worker

APP = """
import celery
celery.__version__ = {version!r}
app = celery.Celery(broker="disqo://{address}")
"""

# Prints the methods of Celery and kombu that the adapter replaces when a process connects.
REPLACED = """
import sys
import celery.app.task, celery.result, disqo.celery

def methods():
    modules = [module for name, module in sys.modules.items() if name.partition(".")[0] in ("celery", "kombu")]
    classes = [value for module in modules for value in vars(module).values() if issubclass(type(value), type)]
    return {(owner, name): value for owner in classes for name, value in vars(owner).items()
            if type(value) is type(methods)}

before = methods()
app.connection().connect()
after = methods()
print(*(f"{owner.__name__}.{name}" for owner, name in before if before[owner, name] is not after[owner, name]))
"""


def run(program: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=True)


@pytest.mark.parametrize("version, warnings", [("5.2.6", 0), ("5.10.0", 0), ("6.0.0rc1", 1), ("10.0.0", 1), ("dev", 0)])
def test_producer_warns_once_of_a_newer_major_version(broker: Broker, version: str, warnings: int) -> None:
    program = APP.format(version=version, address=broker.address) + "app.send_task('a'); app.connection().connect()"
    assert run(program).stderr.count(f"not with Celery {version}.") == warnings


def test_worker_warns_at_start(broker: Broker, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    (tmp_path / "newer.py").write_text(APP.format(version="6.0.0", address=broker.address))
    monkeypatch.setenv("PYTHONPATH", str(tmp_path), prepend=":")
    log = tmp_path / "log"
    with _worker("newer", log, "w", 1, "--without-mingle"):
        assert log.read_text().count("tested with Celery 5, not with Celery 6.0.0.") == 1


def test_page_lists_the_replaced_methods(broker: Broker) -> None:
    page = (Path(__file__).parents[1] / "CELERY.md").read_text()
    section = page.partition("## What the adapter replaces")[2].partition("\n## ")[0]
    listed = re.findall(r"`([A-Z]\w+\.\w+)`", section)
    producer = APP.format(version="5.2.6", address=broker.address)
    assert sorted(run(producer + "import celery.worker" + REPLACED).stdout.split()) == sorted(listed)
    assert len(listed) == 4
    assert run(producer + REPLACED).stdout.split() == []
