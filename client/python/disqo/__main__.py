"""Runs a worker for the tasks of an app, until SIGTERM or SIGINT.

The exit status is 0 after a signal, 1 if the module or the worker fails, and 2 for a wrong argument.
"""

import argparse
import importlib
import os
import sys

from ._command.console import UsageError
from ._command.flags import add_flags
from ._command.start import apply_declarations, start_worker
from .app import App
from .errors import DisqoError

_DJANGO_HINT = ('add "disqo.django" to INSTALLED_APPS and run manage.py disqo_worker, or set DJANGO_SETTINGS_MODULE '
                "and call django.setup() before the module imports models")


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog="python -m disqo", description=__doc__)
    add = parser.add_argument
    add("app", metavar="module:app", help="the module, and the name of the disqo.App in it")
    add("--apply", action="store_true", help="apply the declared schedules and queue settings, and start no worker")
    add_flags(parser)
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
    except Exception as e:
        if _lacks_django_setup(e):
            raise RuntimeError(f"the module {name} needs Django: {_DJANGO_HINT}") from e
        raise
    if not hasattr(module, attribute):
        raise UsageError(f"the module {name} has no attribute {attribute}")
    app = getattr(module, attribute)
    if not isinstance(app, App):
        raise UsageError(f"{target} must be a disqo.App, not {type(app).__name__}")
    return app


def _lacks_django_setup(error: Exception) -> bool:
    exceptions = sys.modules.get("django.core.exceptions")
    if exceptions is None:
        return False
    lacks_settings = isinstance(error, exceptions.ImproperlyConfigured) and "DJANGO_SETTINGS_MODULE" in str(error)
    return lacks_settings or isinstance(error, exceptions.AppRegistryNotReady)


def _check_target(target: str) -> None:
    name, _, attribute = target.partition(":")
    if not attribute or not all(name.split(".")):
        raise UsageError(f"give the app as module:app, for example shop:app, not {target}")


def _refuse_worker_flags(parser: argparse.ArgumentParser, args: argparse.Namespace) -> None:
    given = parser.parse_args(namespace=argparse.Namespace(**dict.fromkeys(vars(args))))  # so it sets no defaults
    for name, value in vars(given).items():
        if value is not None and name not in ("app", "apply"):
            raise UsageError(f"--apply starts no worker, so it does not take --{name.replace('_', '-')}")


def _apply(app: App) -> int:
    try:
        print(apply_declarations(app))
    except DisqoError as e:
        print(f"cannot apply the declarations: {e}", file=sys.stderr)
        return 1
    return 0


def main() -> int:
    """Return the exit status."""
    parser = _parser()
    args = parser.parse_args()
    try:
        _check_target(args.app)
        if args.apply:
            _refuse_worker_flags(parser, args)
            return _apply(_load(args.app))
        return start_worker(args, lambda: _load(args.app), exits=__name__ == "__main__")
    except UsageError as e:
        parser.error(str(e))


if __name__ == "__main__":
    sys.exit(main())
