"""What a command does after it has read its arguments."""

import argparse
import sys
from collections.abc import Callable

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
        return supervise([sys.executable, *sys.orig_argv[1:]], args)
    app = link.load(load) if link else load()
    return run_worker(app, args, link, exits=exits or link is not None)


def apply_declarations(app: App) -> str:
    """Apply an app's schedules and queue settings, and return lines that say what was done, or raise a DisqoError."""
    removed = app.apply()
    declared = app._registry.declarations
    return (f"queues set: {', '.join(declared.queues) or 'none'}\n"
            f"schedules set: {', '.join(declared.schedules) or 'none'}\n"
            f"schedules removed: {', '.join(removed) or 'none'}")
