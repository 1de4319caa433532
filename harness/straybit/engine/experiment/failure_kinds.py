"""Tell a test's failed assertion from an error of the program under test.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from enum import StrEnum

from straybit.engine.experiment.failed_tests import failed_tests

_ASSERTION = re.compile(
    r"""\bAssertion(?:Failed)?Error\b        # Python, Node.js, JUnit
      | \bERR_ASSERTION\b                    # node --test
      | <<<\ FAILURE!$                       # mvn test, which marks an exception as ERROR
      | ^(?:E\ +|FAILED\ .*\ -\ )assert\     # pytest
      | ^\s*expect\(received\)               # jest
    """,
    re.VERBOSE,
)
_ERROR = re.compile(r"(?:Error|Exception)\b(?! Trace)|\btestCodeFailure\b")


class FailureKind(StrEnum):
    """Why a command failed. Some test runners, such as Go's, report both kinds alike."""

    ASSERTION = "assertion"
    ERROR = "error"
    UNKNOWN = "unknown"


def classify_failure(lines: Sequence[str]) -> FailureKind:
    """Return the kind that a failed command's output shows. One without tests reports errors."""
    if any(map(_ASSERTION.search, lines)):
        return FailureKind.ASSERTION
    if any(failed_tests(lines)) and not any(map(_ERROR.search, lines)):
        return FailureKind.UNKNOWN
    return FailureKind.ERROR
