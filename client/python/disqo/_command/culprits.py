"""Which tasks have crashed a process while they ran alone. The broker counts a crash for all jobs of a process."""

import os
import tempfile
import zlib
from collections.abc import Iterator
from contextlib import contextmanager

_SLOTS = 1024  # two jobs may share one. Then the first is forgotten, and runs once more.
_ID_SIZE = 40


class Culprits:
    """A table in a file without a name, which all processes of a supervisor share. A note outlasts its process."""

    def __init__(self, descriptor: int) -> None:
        self.descriptor = descriptor

    @classmethod
    def create(cls) -> "Culprits":
        """Return an empty table that child processes inherit."""
        if hasattr(os, "memfd_create"):  # a container may have no writable directory
            descriptor = os.memfd_create("disqo-culprits")
        else:
            with tempfile.TemporaryFile() as file:
                descriptor = os.dup(file.fileno())
        os.set_inheritable(descriptor, True)
        return cls(descriptor)

    def has(self, job: str) -> bool:
        """Return whether the latest run of a job here was alone, and has not ended."""
        return os.pread(self.descriptor, _ID_SIZE, _place(job)) == job.encode()

    @contextmanager
    def noting(self, job: str) -> Iterator[None]:
        """Note a job while it runs."""
        os.pwrite(self.descriptor, job.encode(), _place(job))
        try:
            yield
        finally:
            os.pwrite(self.descriptor, bytes(_ID_SIZE), _place(job))


def _place(job: str) -> int:
    return zlib.crc32(job.encode()) % _SLOTS * _ID_SIZE
