"""Ignore a closed standard output, as in `straybit run ... | head`,
so that the exit code is still the verdict.
"""

from __future__ import annotations

import io
import os
import sys
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer


class _Output(io.FileIO):
    def write(self, data: ReadableBuffer, /) -> int:
        """Write, or drop the data if the reader is gone.

        Any other OSError, such as a full disk, is raised once.
        """
        try:
            return super().write(data)
        except OSError as error:
            nowhere = os.open(os.devnull, os.O_WRONLY)
            os.dup2(nowhere, self.fileno())
            os.close(nowhere)
            if not isinstance(error, BrokenPipeError):
                raise
            return len(memoryview(data))


def ignore_closed_output() -> None:
    """Drop what is printed once the reader of standard output is gone,
    instead of ending with an error.
    """
    old = sys.stdout
    if old is not None and old is sys.__stdout__ and isinstance(old, io.TextIOWrapper):
        old.flush()
        binary = io.BufferedWriter(_Output(old.fileno(), "wb", closefd=False))
        sys.stdout = io.TextIOWrapper(
            binary, encoding=old.encoding, errors=old.errors, line_buffering=old.line_buffering
        )
