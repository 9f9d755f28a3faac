"""Prints what the package exports, one fact on each line.

Signatures are read from the source, because their printed form differs between versions of Python.
"""

import ast
import inspect
import re

import disqo
import disqo.__main__
import disqo.celery
import disqo.kombu_plugin

KEEP_SIGNATURE = ("own_errors()", "takes_url")  # decorators


def note(key, value):
    print(key, "->", value)


def public(name):
    return not name.startswith("_") or name.endswith("__")


def text(node):
    return ast.unparse(node) if node else "-"


def function(name, f):
    a = f.args
    positional = a.posonlyargs + a.args
    defaults = [None] * (len(positional) - len(a.defaults)) + a.defaults
    parameters = list(zip(positional + a.kwonlyargs, defaults + a.kw_defaults))
    decorators = [text(d) for d in f.decorator_list if text(d) not in KEEP_SIGNATURE]
    kind = " ".join(decorators + ["def"])
    note(name, f"{kind}, requires ({', '.join(p.arg for p, d in parameters if not d)}), returns {text(f.returns)}")
    for i, (p, default) in enumerate(parameters):
        if p.arg != "self":
            place = f"position {i}" if p in positional else "keyword"
            takes = text(p.annotation).replace("Duration", "float")  # a Duration is a float or a timedelta
            takes = takes.replace("Transaction", "Cursor")  # a Transaction is a cursor, a connection or a session
            note(f"{name} {p.arg}", f"{place}, {takes}" + (f" = {text(default)}" if default else ""))
    for stars, p in ("*", a.vararg), ("**", a.kwarg):
        if p:
            note(f"{name} {stars}", text(p.annotation))


def members(name, cls):
    note(name, "class")
    for base in cls.__mro__[1:-1]:
        if base.__module__.partition(".")[0] in ("disqo", "builtins") or base in cls.__bases__:
            note(f"{name} is a {base.__name__}", "yes")
    tree = ast.parse(inspect.getsource(cls)).body[0]
    fields = [node for node in tree.body if isinstance(node, ast.AnnAssign) and public(node.target.id)]
    for i, field in enumerate(fields):
        note(f"{name}.{field.target.id}", f"field {i}, {text(field.annotation)}")
    for node in tree.body:
        if isinstance(node, ast.FunctionDef) and public(node.name):
            function(f"{name}.{node.name}", node)
        elif isinstance(node, ast.Assign) and public(text(node.targets[0])):
            note(f"{name}.{text(node.targets[0])}", "attribute")
    for node in ast.walk(tree):
        assigned = isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store)
        if assigned and text(node.value) == "self" and public(node.attr):
            note(f"{name}.{node.attr}", "attribute")


def exports(module, names):
    for exported in names:
        name = f"{module.__name__}.{exported}"
        value = getattr(module, exported)
        if inspect.isclass(value):
            members(name, value)
        elif inspect.ismodule(value):
            note(name, "module")
            exports(value, value.__all__)
        else:
            function(name, ast.parse(inspect.getsource(value)).body[0])


exports(disqo, disqo.__all__)
exports(disqo.celery, ["progress", "raise_if_cancelled"])
for option in re.findall(r"^  (?:-\w.*?, )?(--[\w-]+)", disqo.__main__._parser().format_help(), re.MULTILINE):
    note(f"python -m disqo {option}", "yes")
for exported, value in inspect.getmembers(disqo.celery, inspect.isclass):
    if value.__module__ == "disqo.celery" and public(exported):
        members(f"disqo.celery.{exported}", value)
note("disqo.kombu_plugin.serializer", disqo.kombu_plugin.serializer)
for scheme, transport in disqo.kombu_plugin.TRANSPORT_ALIASES.items():
    if transport.startswith("disqo"):
        note(f"transport {scheme}", transport)
