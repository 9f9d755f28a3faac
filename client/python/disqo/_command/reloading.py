"""Notices when the code of an application changes."""

import importlib.util
import os
import site
import sys
import sysconfig
import time
import traceback
from collections.abc import Iterable, Iterator
from contextlib import suppress

_POLL_TIME = 0.3  # seconds between two scans, at least
_IDLE_SHARE = 10  # a scan of a large tree is followed by a pause that is so many times as long
_SKIPPED = ("__pycache__", "node_modules", "site-packages")


def own_files(error: BaseException | None = None) -> list[str]:
    """Return the files of the modules that are loaded, or have failed to load, except for installed packages."""
    files = [_file_of(module) for module in sys.modules.copy().values()]
    if error is not None:
        files += [frame.filename for frame in traceback.extract_tb(error.__traceback__)]
        files.append(error.filename if isinstance(error, SyntaxError) else None)
    installed = tuple({*site.getsitepackages(), *(sysconfig.get_path(name) or "?" for name in ("stdlib", "purelib"))})
    sources = [os.path.abspath(file) for file in files if isinstance(file, str) and file.endswith(".py")]
    return [file for file in sources if not file.startswith(installed)]


def _file_of(module: object) -> object:
    try:
        return object.__getattribute__(module, "__dict__").get("__file__")  # getattr would load a lazy module
    except AttributeError:
        return None


class Sources:
    """The Python files below the working directory, and further ones that a worker has named."""

    def __init__(self) -> None:
        self._named: set[str] = set()
        self._stamps = self._scan()
        self._scan_at = 0.0

    def include(self, files: Iterable[str]) -> None:
        """Watch these files too."""
        for file in set(files) - self._named:
            self._named.add(file)
            with suppress(OSError):
                self._stamps.setdefault(file, _stamp(file))

    def changed(self) -> str | None:
        """Return a file that was changed, added or removed since the last scan, or None. It scans only when due."""
        start = time.monotonic()
        if start < self._scan_at:
            return None
        before = self._stamps
        self._stamps = self._scan()
        self._scan_at = time.monotonic() + max(_POLL_TIME, _IDLE_SHARE * (time.monotonic() - start))
        files = sorted({file for file, _ in before.items() ^ self._stamps.items()})
        for file in files:
            with suppress(OSError):  # Python trusts its cache after an edit of the same size in the same second
                os.remove(importlib.util.cache_from_source(file))
        return files[0] if files else None

    def _scan(self) -> dict[str, tuple[int, int]]:
        stamps = {}
        for file in {*_files_below(os.getcwd()), *self._named}:
            with suppress(OSError):
                stamps[file] = _stamp(file)
        return stamps


def _stamp(file: str) -> tuple[int, int]:
    stat = os.stat(file)
    return stat.st_mtime_ns, stat.st_size


def _files_below(root: str) -> Iterator[str]:
    for folder, folders, files in os.walk(root):
        folders[:] = [name for name in folders if not name.startswith(".") and name not in _SKIPPED]
        yield from (os.path.join(folder, name) for name in files if name.endswith(".py") and not name.startswith("."))
