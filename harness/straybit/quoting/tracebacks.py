"""Find the exception in a traceback of Python, Node.js or Java.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections.abc import Sequence

MAX_MESSAGE_LINES = 30
"""Maximum number of lines between a Node.js or Java exception and its first stack frame."""

_PYTHON_START = re.compile(r"(?:  \+ Exception Group )?Traceback \(most recent call last\):")
_PYTHON_GROUP_MARGIN = "  | "
_FRAME = re.compile(r"\s+at \S")
_EXCEPTION = re.compile(
    r"(?:Uncaught |Exception in thread \".*?\" )?"
    r"(?P<exception>[\w.$]*(?:Error|Exception|Throwable)\w{0,40}(?: \[\w+\])?(?::.*)?)"
)


def exception_in(lines: Sequence[str]) -> str:
    """Return the line that names the exception, or an empty string if there is no traceback.

    If there are several tracebacks, use the one that ended the program.
    """
    lines = [line.rstrip() for line in lines]
    return _python_exception(lines) or _exception_above_frames(lines)


def _python_exception(lines: Sequence[str]) -> str:
    """Return the first line that is not indented after the frames of the last traceback."""
    exception = ""
    is_in_traceback = False
    for line in lines:
        text = line.removeprefix(_PYTHON_GROUP_MARGIN)
        if _PYTHON_START.fullmatch(line):
            is_in_traceback = True
        elif is_in_traceback and text and not text[0].isspace():
            exception = text
            is_in_traceback = False
    return exception


def _exception_above_frames(lines: Sequence[str]) -> str:
    """Return the exception of the last stack trace whose frames start with `at`."""
    exception = ""
    candidate, candidate_number = "", 0
    for number, line in enumerate(lines):
        if match := _EXCEPTION.fullmatch(line[:1000]):
            candidate, candidate_number = match["exception"], number
        elif _FRAME.match(line) and number - candidate_number <= MAX_MESSAGE_LINES:
            exception = candidate or exception
    return exception
