"""manage.py disqo_worker."""

import argparse
import logging
from typing import Any

from django.conf import settings
from django.core.management.base import BaseCommand, CommandError

from ...._command.console import UsageError
from ...._command.flags import add_flags, wants_supervisor
from ...._command.start import start_worker
from ....app import App
from ..._app import project_app


class Command(BaseCommand):
    """It has the flags and the exit statuses of python -m disqo."""

    help = "Runs the tasks of all installed apps, until SIGTERM or SIGINT."
    requires_system_checks = ()  # they import the project's views, which a supervisor must not do

    def add_arguments(self, parser: argparse.ArgumentParser) -> None:
        add_flags(parser)
        parser.add_argument("--skip-checks", action="store_true", help="skip the system checks")

    def handle(self, **options: Any) -> None:
        args = argparse.Namespace(**options)
        is_program = bool(self._called_from_command_line)
        if wants_supervisor(args) and not is_program:
            raise CommandError("a supervisor runs its own command line again, so call_command cannot use "
                               "--processes, --max-tasks, --max-memory or --reload", returncode=2)
        if not settings.LOGGING:
            _fit_default_logging(args.log_level)
        try:
            status = start_worker(args, lambda: self._load(args.skip_checks), exits=is_program)
        except UsageError as e:
            raise CommandError(str(e), returncode=2) from None
        if status:
            raise CommandError("the worker has failed; see its log", returncode=status)

    def _load(self, skip_checks: bool) -> App:
        if not skip_checks:
            self.check()
        app = project_app()
        app._discover()
        return app


def _fit_default_logging(level: str) -> None:
    """Let --log-level apply to Django's lines too. With DEBUG, Django prints them itself, so they would come twice."""
    logger = logging.getLogger("django")
    logger.setLevel(max(logging.INFO, logging.getLevelName(level)))
    if settings.DEBUG and not logging.root.handlers:
        logger.propagate = False
