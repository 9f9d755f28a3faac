"""The modules of the package import each other in one direction."""

import ast
from collections.abc import Iterator
from graphlib import TopologicalSorter
from importlib.util import resolve_name
from pathlib import Path

import disqo

ROOT = Path(disqo.__file__).parent.parent


def imports(file: Path) -> Iterator[str]:
    """Yield the full name of everything that a module imports, even inside a function."""
    package = ".".join(file.relative_to(ROOT).parent.parts)
    for node in ast.walk(ast.parse(file.read_bytes())):
        if isinstance(node, ast.Import):
            yield from (alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom):
            module = resolve_name("." * node.level + (node.module or ""), package)
            yield module
            yield from (f"{module}.{alias.name}" for alias in node.names)


def name_of(file: Path) -> str:
    return ".".join(file.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__")


def test_no_import_cycle() -> None:
    graph = {name_of(file): set(imports(file)) for file in (ROOT / "disqo").rglob("*.py")}
    assert "disqo._celery.outcomes" in graph["disqo._celery.worker"], "lazy imports count"
    TopologicalSorter(graph).prepare()  # raises a CycleError that names the modules
