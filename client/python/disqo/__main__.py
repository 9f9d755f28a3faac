"""Runs a worker for the tasks of an app, until SIGTERM or SIGINT.

The exit status is 0 after a signal, 1 if the module or the worker fails, and 2 for a wrong argument.
"""

import argparse
import importlib
import math
import os
import re
import sys
from typing import List, Tuple

from ._command.console import UsageError
from ._command.run import run_worker
from ._command.supervised import Link
from ._command.supervisor import supervise
from .app import App


def _names(text: str) -> List[str]:
    return [name.strip() for name in text.split(",")]


def _address(text: str) -> Tuple[str, int]:
    host, colon, port = text.rpartition(":")
    if not colon or not port.isdecimal() or int(port) > 65535:
        raise argparse.ArgumentTypeError(f"give host:port, or :8000 for all addresses, not {text}")
    return host.strip("[]"), int(port)


def _size(text: str) -> int:
    match = re.fullmatch(r"(\d+(?:\.\d+)?) ?([mg])i?b?", text.strip().lower())
    if not match or float(match[1]) == 0:
        raise argparse.ArgumentTypeError(f"give a size with a unit, such as 500mb or 2gb, not {text}")
    return math.ceil(float(match[1]) * (1 << 20 if match[2] == "m" else 1 << 30))


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m disqo", description=__doc__)
    add = parser.add_argument
    add("app", metavar="module:app", help="the module, and the name of the disqo.App in it")
    add("--queues", type=_names, metavar="A,B", help="in order of preference (default: all queues of tasks, in turns)")
    add("--round-robin", action="store_true", help="let the queues in --queues take turns")
    add("--handlers", type=int, default=10, metavar="N", help="how many tasks a process runs at once (default: 10)")
    add("--time-limit", type=float, metavar="SECONDS", help="for tasks without a timeout (default: none)")
    add("--stop-time", type=float, default=30, metavar="SECONDS", help="for tasks to end after a signal (default: 30)")
    add("--held", action="store_true", help="if this process is killed, give its tasks to other workers at once")
    add("--reuse-threads", action="store_true", help="let a thread run one task after another, which is faster")
    add("--processes", type=int, metavar="N", help="supervise so many processes, and replace stuck or crashed ones")
    add("--max-tasks", type=int, metavar="N", help="replace a process after so many tasks")
    add("--max-memory", type=_size, metavar="SIZE", help="replace a process that uses more, for example 500mb")
    add("--reload", action="store_true", help="restart when the code changes, for development")
    add("--http", type=_address, metavar="HOST:PORT", help="serve /healthz and /metrics, without a login")
    add("--log-outcomes", action="store_true", help="log how each task has ended, and its duration")
    levels = ["DEBUG", "INFO", "WARNING", "ERROR"]
    add("--log-level", type=str.upper, default="INFO", choices=levels)
    # These abbreviations were unambiguous in version 0.6.
    add("--log-", "--log", "--lo", "--l", dest="log_level", type=str.upper, choices=levels, help=argparse.SUPPRESS)
    add("--re", dest="reuse_threads", action="store_true", help=argparse.SUPPRESS)
    return parser


def _load(target: str) -> App:
    """Import an app. An error inside its module keeps its traceback."""
    name, _, attribute = target.partition(":")
    if os.getcwd() not in sys.path:
        sys.path.insert(0, os.getcwd())
    try:
        module = importlib.import_module(name)
    except ModuleNotFoundError as e:
        if not f"{name}.".startswith(f"{e.name}."):
            raise
        raise UsageError(f"there is no module {name} in {os.getcwd()} or on Python's path") from None
    except SystemExit as e:
        print(f"worker does not start, because the module {name} has called sys.exit({e.code!r})", file=sys.stderr)
        raise
    if not hasattr(module, attribute):
        raise UsageError(f"the module {name} has no attribute {attribute}")
    app = getattr(module, attribute)
    if not isinstance(app, App):
        raise UsageError(f"{target} must be a disqo.App, not {type(app).__name__}")
    return app


def _check(args: argparse.Namespace) -> None:
    name, _, attribute = args.app.partition(":")
    if not attribute or not all(name.split(".")):
        raise UsageError(f"give the app as module:app, for example shop:app, not {args.app}")
    for flag, value in ("--handlers", args.handlers), ("--processes", args.processes), ("--max-tasks", args.max_tasks):
        if value is not None and value < 1:
            raise UsageError(f"{flag} must be at least 1")
    if not 0 <= args.stop_time < math.inf:
        raise UsageError("--stop-time must be a number of seconds from 0")


def _own_command() -> List[str]:
    """Return the words that have started this process. Python knows its own flags since version 3.10."""
    return [sys.executable, *getattr(sys, "orig_argv", ["python", "-m", "disqo", *sys.argv[1:]])[1:]]


def main() -> int:
    """Return the exit status."""
    parser = _parser()
    args = parser.parse_args()
    try:
        _check(args)
        link = Link.inherited(args)
        if link is None and (args.processes or args.max_tasks or args.max_memory or args.reload):
            return supervise(_own_command(), args)
        app = link.load(lambda: _load(args.app)) if link else _load(args.app)
        return run_worker(app, args, link, exits=link is not None or __name__ == "__main__")
    except UsageError as e:
        parser.error(str(e))


if __name__ == "__main__":
    sys.exit(main())
