"""What the worker's command and its supervisor say to the person who runs them."""

import argparse
import logging
import signal
import sys
from collections.abc import Iterator

from .._worker.job_log import keep_enabled, log


class UsageError(Exception):
    """An argument of the command is wrong."""


def set_up_logging(args: argparse.Namespace, names_process: bool) -> None:
    """Log to standard error, unless the application has set up logging itself."""
    name = "%(name)s[%(process)d]" if names_process else "%(name)s"
    logging.basicConfig(level=args.log_level, format=f"%(asctime)s %(levelname)s {name}: %(message)s")
    keep_enabled()
    if args.log_outcomes and not log.isEnabledFor(logging.INFO):
        log.setLevel(logging.INFO)


def say_failure(text: str, error: BaseException | None = None) -> None:
    """Log why the worker exits. Print that too if the application's logging does not reach the console."""
    keep_enabled()
    log.error("%s", text, exc_info=error)
    consoles = (sys.stderr, sys.stdout)
    is_shown = any(getattr(h, "stream", None) in consoles and h.level <= logging.ERROR for h in _handlers())
    if not is_shown or not log.isEnabledFor(logging.ERROR):
        print(text, file=sys.stderr, flush=True)


def _handlers() -> Iterator[logging.Handler]:
    logger: logging.Logger | None = log
    while logger:
        yield from logger.handlers
        logger = logger.parent if logger.propagate else None


def signal_name(number: int) -> str:
    """Return a name such as SIGTERM."""
    try:
        return signal.Signals(number).name
    except ValueError:
        return f"signal {number}"
