"""manage.py disqo_apply."""

from typing import Any

from django.core.management.base import BaseCommand, CommandError

from ...._command.start import apply_declarations
from ....errors import DisqoError
from ..._app import project_app


class Command(BaseCommand):
    """It does what python -m disqo --apply does."""

    help = "Applies the schedules and queue settings that the installed apps declare."

    def handle(self, **options: Any) -> None:
        app = project_app()
        app._discover()  # an error in a module keeps its traceback
        try:
            self.stdout.write(apply_declarations(app))
        except DisqoError as e:
            raise CommandError(str(e)) from e
