"""The flags of a worker, which python -m disqo and manage.py disqo_worker share."""

import argparse
import math
import re

from .console import UsageError

_LEVELS = ["DEBUG", "INFO", "WARNING", "ERROR"]


def _names(text: str) -> list[str]:
    return [name.strip() for name in text.split(",")]


def _address(text: str) -> tuple[str, int]:
    host, colon, port = text.rpartition(":")
    if not colon or not port.isdecimal() or int(port) > 65535:
        raise argparse.ArgumentTypeError(f"give host:port, or :8000 for all addresses, not {text}")
    return host.strip("[]"), int(port)


def _size(text: str) -> int:
    match = re.fullmatch(r"(\d+(?:\.\d+)?) ?([mg])i?b?", text.strip().lower())
    if not match or float(match[1]) == 0:
        raise argparse.ArgumentTypeError(f"give a size with a unit, such as 500mb or 2gb, not {text}")
    return math.ceil(float(match[1]) * (1 << 20 if match[2] == "m" else 1 << 30))


def add_flags(parser: argparse.ArgumentParser) -> None:
    """Add all flags of a worker to a parser."""
    parser.allow_abbrev = False  # an abbreviation changes its meaning when flags come and go
    add = parser.add_argument
    add("--queues", type=_names, metavar="A,B", help="in order of preference (default: all queues of tasks, in turns)")
    add("--round-robin", action="store_true", help="let the queues in --queues take turns")
    add("--handlers", type=int, default=10, metavar="N", help="how many tasks a process runs at once (default: 10)")
    add("--time-limit", type=float, metavar="SECONDS", help="for tasks without a timeout (default: none)")
    add("--stop-time", type=float, default=30, metavar="SECONDS", help="for tasks to end after a signal (default: 30)")
    add("--held", action="store_true", help="if this process is killed, give its tasks to other workers at once")
    add("--processes", type=int, metavar="N", help="supervise so many processes, and replace stuck or crashed ones")
    add("--max-tasks", type=int, metavar="N", help="replace a process after so many tasks")
    add("--max-memory", type=_size, metavar="SIZE", help="replace a process that uses more, for example 500mb")
    add("--reload", action="store_true", help="restart when the code changes, for development")
    add("--http", type=_address, metavar="HOST:PORT", help="serve /healthz and /metrics, without a login")
    add("--log-outcomes", action="store_true", help="log how each task has ended, and its duration")
    add("--log-level", type=str.upper, default="INFO", choices=_LEVELS)


def check_flags(args: argparse.Namespace) -> None:
    """Raise UsageError for a value that argparse accepts, but a worker cannot use."""
    for flag, value in ("--handlers", args.handlers), ("--processes", args.processes), ("--max-tasks", args.max_tasks):
        if value is not None and value < 1:
            raise UsageError(f"{flag} must be at least 1")
    if not 0 <= args.stop_time < math.inf:
        raise UsageError("--stop-time must be a number of seconds from 0")


def wants_supervisor(args: argparse.Namespace) -> bool:
    """Return whether the tasks run in other processes."""
    return bool(args.processes or args.max_tasks or args.max_memory or args.reload)
