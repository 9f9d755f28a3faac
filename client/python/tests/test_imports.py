"""The modules of the package import each other in one direction."""

import ast
from graphlib import TopologicalSorter
from importlib.util import resolve_name
from pathlib import Path
from typing import Iterator

import disqo
from disqo import celery_cancel, celery_worker


def imports(file: Path) -> Iterator[str]:
    """Yield the full name of everything that a module imports, even inside a function."""
    for node in ast.walk(ast.parse(file.read_bytes())):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            module = resolve_name("." * node.level + (node.module or ""), "disqo")
            yield module
            yield from (f"{module}.{alias.name}" for alias in node.names)


def test_no_import_cycle() -> None:
    files = Path(disqo.__file__).parent.glob("*.py")
    graph = {f"disqo.{file.stem}".removesuffix(".__init__"): set(imports(file)) for file in files}
    assert "disqo.celery_outcomes" in graph["disqo.celery_worker"], "lazy imports count"
    TopologicalSorter(graph).prepare()  # raises a CycleError that names the modules


def test_cancel_keeps_its_released_name() -> None:
    assert celery_worker.cancel is celery_cancel.cancel
