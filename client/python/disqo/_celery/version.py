"""The adapter depends on Celery's internals, which a new major version may change. CELERY.md lists what it replaces."""

import sys

from .._kombu.options import warn_once

_TESTED_MAJOR = 5


def warn_if_untested() -> None:
    """Warn once if this process uses a newer major version of Celery. It may use only kombu, so nothing is imported."""
    version = getattr(sys.modules.get("celery"), "__version__", "")
    major = version.partition(".")[0]
    if major.isdecimal() and int(major) > _TESTED_MAJOR:
        warn_once(f"this package is tested with Celery {_TESTED_MAJOR}, not with Celery {version}. It replaces some of "
                  "Celery's methods, so retries and acknowledgements may go wrong. Upgrade the package disqo, or "
                  f"install 'celery<{_TESTED_MAJOR + 1}'")
