"""Failed tests in the output of test runners in other languages; pure."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from itertools import chain

import msgspec

LONGEST = 160
"""Maximum length of a message in reports."""

NEAR = 30
"""Maximum number of lines about a failed test that are read."""

_FAILED = re.compile(
    r"""\s*(?:
        ---\ FAIL:\ (\S+).*                                                     # go test
      | not\ ok\ \d+\ (?:-\ )?([^#]+?)\s*(?:\#.*)?                              # node --test, tap, bats
      | [✖✗×✕]\ ((?!failing\ tests).+?)(?:\ \([\d.,]+\ ?m?s\))?                 # node --test, vitest
      | ●\ (.+\S)                                                               # jest
      | \d+\)\ (\S.*?):?                                                        # mocha, PHPUnit, RSpec
      | \[ERROR\]\ +([\w$.]+(?:[(\[].*?[)\]])*)\ .*<<<\ (?:FAILURE|ERROR)!       # mvn test
      | (\S+\ >\ .+)\ FAILED                                                    # gradle test
      | ----\ (\S+)\ stdout\ ----                                               # cargo test
      | FAILED\ (\S+).*                                                         # pytest
    )\s*""",
    re.VERBOSE,
)
"""A line that names a failed test."""

_NEXT = re.compile(
    r"\s*(?:=== RUN|--- PASS|ok \d+|[✔✓√] |# Subtest|1\.\.\d|failures:|FAIL\b|\[INFO\])"
)
"""A line at which another test begins, or a summary."""

_NOISE = re.compile(
    r"\s*(?:---|\.\.\.|at .*|(?:duration_ms|location|failureType|code|exitCode|signal|name|"
    r"type|stack): .*"
    r"|error: (?:\|-|'test failed')|thread .* panicked at .*|)\s*"
)
"""Lines that say nothing about the reason."""

_MARK = re.compile(r"^(?:[\w/.-]+\.go:\d+: |error: '?)|'$")

_COMPARED = re.compile(
    r"\bassert|ERR_ASSERTION|Comparison(?:Failure|Exception)|<<< FAILURE!|expect\(|"
    r"\bgot\b.*\bwant|\bwant\b.*\bgot\b"
    # a driver's own errors begin with its name
    r"|^\s*(?:\S+\.go:\d+: )?expected\b.*\b(?:got|but)\b",
    re.IGNORECASE | re.MULTILINE,
)
"""What test libraries write if a test compared a result.

Then the test noticed, and not the program under test.
"""


_ERROR = re.compile(
    r"\s*(?:Uncaught |Unhandled |Exception in thread \S+ )?[\w.$]*(?:Error|Exception)\b[^:]*: \S.*"
)
"""The message of an error, in the output of programs that do not name their tests."""


_COLOUR = re.compile(r"\x1b\[[\d;]*m")
"""Maven prints colours even if its output is not a terminal."""


class FailedTest(msgspec.Struct, frozen=True):
    """A failed test and the reason.

    `compared` tells whether it compared a result, as far as its output shows.
    """

    name: str
    why: str
    compared: bool


def is_comparison(text: str) -> bool:
    """Return whether a message says that a test compared a result."""
    return _COMPARED.search(text) is not None


def first_failure(lines: Sequence[str]) -> FailedTest | None:
    """Return the first failed test with a reason.

    If none has one, the first error in the output is the reason.
    """
    lines = [_COLOUR.sub("", line) for line in lines]
    failed = [*failed_tests(lines)]
    name = failed[0].name if failed else ""
    errors = filter(
        _ERROR.fullmatch, (line.removeprefix("# ").strip() for line in lines)
    )  # TAP quotes them
    by_error = (FailedTest(name, one[:LONGEST], compared=is_comparison(one)) for one in errors)
    return next(chain((one for one in failed if one.why), by_error, failed), None)


def failed_tests(lines: Sequence[str]) -> Iterator[FailedTest]:
    """Yield the failed tests that the output of a test runner names."""
    is_verbose = any(
        line.startswith("=== RUN") for line in lines
    )  # `go test -v` prints the reason before the name
    for number, line in enumerate(lines):
        found = _FAILED.fullmatch(line)
        if found is not None:
            about = _about(lines[number + 1 : number + NEAR])
            if is_verbose and not any(map(_is_reason, about)):
                about = _about(lines[max(0, number - NEAR) : number][::-1])[::-1]
            why = _MARK.sub("", next(filter(_is_reason, about), "").strip())
            name = next(filter(None, found.groups()))
            yield FailedTest(name, why[:LONGEST], compared=is_comparison("\n".join((line, *about))))


def _about(lines: Sequence[str]) -> list[str]:
    """Return the lines before the next test."""
    ends = (
        place for place, line in enumerate(lines) if _FAILED.fullmatch(line) or _NEXT.match(line)
    )
    return list(lines[: next(ends, None)])


def _is_reason(line: str) -> bool:
    return _NOISE.fullmatch(line) is None
