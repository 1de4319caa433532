"""Ignore a closed standard output, so that the exit code is still the verdict.

This happens in `straybit run ... | head`.
"""

from __future__ import annotations

import io
import os
import sys
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from _typeshed import ReadableBuffer


class _IgnoringOutput(io.FileIO):
    def write(self, data: ReadableBuffer, /) -> int:
        """Write, or drop the data if the reader is gone.

        Any other OSError, such as a full disk, is raised once.
        """
        try:
            return super().write(data)
        except OSError as error:
            devnull = os.open(os.devnull, os.O_WRONLY)
            os.dup2(devnull, self.fileno())
            os.close(devnull)
            if not isinstance(error, BrokenPipeError):
                raise
            return len(memoryview(data))


def ignore_closed_output() -> None:
    """Drop output instead of raising an error once the reader of standard output is gone."""
    original = sys.stdout
    if original is not sys.__stdout__ or not isinstance(original, io.TextIOWrapper):
        return  # standard output is missing, or a test has replaced it

    original.flush()
    raw_output = _IgnoringOutput(original.fileno(), "wb", closefd=False)
    sys.stdout = io.TextIOWrapper(
        io.BufferedWriter(raw_output),
        encoding=original.encoding,
        errors=original.errors,
        line_buffering=original.line_buffering,
    )
