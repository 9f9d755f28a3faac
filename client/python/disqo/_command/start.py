"""What a command does after it has read its arguments."""

import argparse
import sys
from typing import Callable, List

from ..app import App
from .flags import check_flags, wants_supervisor
from .run import run_worker
from .supervised import Link
from .supervisor import supervise


def start_worker(args: argparse.Namespace, load: Callable[[], App], exits: bool) -> int:
    """Run a worker, or a supervisor that runs this process's command again and never calls load.

    Return the exit status, or raise UsageError. exits says that the process ends next, if need be by force.
    """
    check_flags(args)
    link = Link.inherited(args)
    if link is None and wants_supervisor(args):
        return supervise(_own_command(), args)
    app = link.load(load) if link else load()
    return run_worker(app, args, link, exits=exits or link is not None)


def _own_command() -> List[str]:
    """Return the words that have started this process. Python knows its own flags since version 3.10."""
    module = getattr(sys.modules["__main__"], "__spec__", None)
    program = ["-m", module.name] if module else sys.argv[:1]
    return [sys.executable, *getattr(sys, "orig_argv", ["python", *program, *sys.argv[1:]])[1:]]


def apply_declarations(app: App) -> str:
    """Apply an app's schedules and queue settings, and return lines that say what was done, or raise a DisqoError."""
    removed = app.apply()
    declared = app._registry.declarations
    return (f"queues set: {', '.join(declared.queues) or 'none'}\n"
            f"schedules set: {', '.join(declared.schedules) or 'none'}\n"
            f"schedules removed: {', '.join(removed) or 'none'}")
