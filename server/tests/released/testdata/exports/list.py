"""Prints what the package exports, one fact on each line. Annotations are left out, because they do not change what a program does."""

import ast
import inspect
import re
import subprocess
import sys
from collections.abc import Callable, Iterable
from types import ModuleType

import disqo
import disqo.celery


def note(key: str, value: str) -> None:
    print(key, "->", value)


def function(name: str, f: Callable[..., object]) -> None:
    parameters = [p for p in inspect.signature(f).parameters.values() if p.name != "self"]
    named = [p for p in parameters if p.kind not in (p.VAR_POSITIONAL, p.VAR_KEYWORD)]
    kind = "async def" if inspect.iscoroutinefunction(f) else "def"
    note(name, f"{kind}, requires {sum(p.default is p.empty for p in named)}")
    for i, p in enumerate(parameters):
        if p not in named:
            note(f"{name} {'*' if p.kind == p.VAR_POSITIONAL else '**'}", "yes")
            continue
        place = "keyword" if p.kind == p.KEYWORD_ONLY else f"position {i}"
        is_plain = isinstance(p.default, (int, float, str, type(None)))
        note(f"{name} {p.name}", place + (f" = {p.default!r}" if is_plain else ""))


def attributes(cls: type) -> Iterable[str]:
    """Yields the names that a class declares, or assigns to self."""
    yield from inspect.get_annotations(cls)
    for node in ast.walk(ast.parse(inspect.getsource(cls))):
        if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store) and ast.unparse(node.value) == "self":
            yield node.attr


def members(name: str, cls: type) -> None:
    note(name, "class")
    for base in cls.__mro__[1:-1]:
        if base.__module__ == "builtins" or base.__name__ in disqo.__all__:
            note(f"{name} is a {base.__name__}", "yes")
    own = [base for base in cls.__mro__ if base.__module__.startswith("disqo")]
    for member in sorted({member for base in own for member in (*vars(base), *attributes(base))}):
        value = getattr(cls, member, None)
        if member.startswith("_") and member not in ("__init__", "__call__", "__await__", "__enter__"):
            continue
        if inspect.isroutine(value):
            function(f"{name}.{member}", value)
        else:
            note(f"{name}.{member}", "attribute")


def exports(module: ModuleType, names: Iterable[str]) -> None:
    for exported in names:
        name = f"{module.__name__}.{exported}"
        value = getattr(module, exported)
        if inspect.isclass(value):
            members(name, value)
        elif inspect.ismodule(value):
            exports(value, value.__all__)
        else:
            function(name, value)


exports(disqo, disqo.__all__)
exports(disqo.celery, ["progress", "raise_if_cancelled"])
usage = subprocess.check_output([sys.executable, "-m", "disqo", "--help"], text=True)
for option in re.findall(r"^  (?:-\w.*?, )?(--[\w-]+)", usage, re.MULTILINE):
    note(f"python -m disqo {option}", "yes")
