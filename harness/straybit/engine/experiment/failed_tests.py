"""Parse failed tests from the output of test runners, such as go test and jest.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

import msgspec

from straybit.quoting import gate
from straybit.quoting.tracebacks import exception_in

MAX_REASON_LENGTH = 160
"""Maximum length of a message in reports."""

MAX_LINES_PER_TEST = 30
"""Maximum number of lines about a failed test that are read."""

_FAILED_TEST = re.compile(
    r"""\s*(?:
        # go test
        ---\ FAIL:\ (\S+).*
        # node --test, tap, bats
      | not\ ok\ \d+\ (?:-\ )?([^#]+?)\s*(?:\#.*)?
        # node --test, vitest
      | [✖✗×✕]\ ((?!failing\ tests).+?)(?:\ \([\d.,]+\ ?m?s\))?
        # jest
      | ●\ (.+\S)
        # mocha, PHPUnit, RSpec
      | \d+\)\ (\S.*?):?
        # mvn test
      | \[ERROR\]\ +([\w$.]+(?:[(\[].*?[)\]])*)\ .*<<<\ (?:FAILURE|ERROR)!
        # gradle test
      | (\S+\ >\ .+)\ FAILED
        # cargo test
      | ----\ (\S+)\ stdout\ ----
        # pytest
      | FAILED\ (\S+).*
    )\s*""",
    re.VERBOSE,
)
"""A line that names a failed test."""

_NEXT_TEST = re.compile(
    r"\s*(?:=== RUN|--- PASS|ok \d+|[✔✓√] |# Subtest|1\.\.\d|failures:|FAIL\b|\[INFO\])"
)
"""A line at which another test begins, or a summary."""

_NOISE = re.compile(
    r"\s*(?:---|\.\.\.|at .*|(?:duration_ms|location|failureType|code|exitCode|signal|name|"
    r"type|stack): .*"
    r"|error: (?:\|-|'test failed')|thread .* panicked at .*|)\s*"
)
"""Lines that do not explain the failure."""

_DECORATION = re.compile(r"^(?:[\w/.-]+\.go:\d+: |error: '?)|'$")
"""Prefixes and quotes that test runners add to the reason."""

_COMPARISON = re.compile(
    r"\bassert|ERR_ASSERTION|Comparison(?:Failure|Exception)|<<< FAILURE!|expect\(|"
    r"\bgot\b.*\bwant|\bwant\b.*\bgot\b"
    # a driver's own errors begin with its name
    r"|^\s*(?:\S+\.go:\d+: )?expected\b.*\b(?:got|but)\b",
    re.IGNORECASE | re.MULTILINE,
)
"""Output of test libraries that indicates a failed assertion.

In that case the test noticed the damage, not the program under test.
"""


_ERROR_MESSAGE = re.compile(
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
    return _COMPARISON.search(text) is not None


def first_failure(lines: Sequence[str]) -> FailedTest | None:
    """Return the first failed test with a reason.

    If no test has one, the reason is the exception of a traceback, or else the first error.
    """
    lines = [_COLOUR.sub("", line) for line in lines]
    tests = list(failed_tests(lines))
    for test in tests:
        if test.why:
            return test

    first_test = tests[0] if tests else None
    messages = (line.removeprefix("# ").strip() for line in lines)  # TAP quotes them with "# "
    error = next(filter(_ERROR_MESSAGE.fullmatch, messages), None)
    if error is None:
        return first_test
    name = first_test.name if first_test else ""
    reason = exception_in(lines) or error
    return FailedTest(name, _shorten(reason), compared=is_comparison(error))


def failed_tests(lines: Sequence[str]) -> Iterator[FailedTest]:
    """Yield the failed tests that the output of a test runner names."""
    # `go test -v` prints the reason before the name.
    is_verbose_go = any(line.startswith("=== RUN") for line in lines)
    for number, line in enumerate(lines):
        match = _FAILED_TEST.fullmatch(line)
        if match is None:
            continue
        details = _until_next_test(lines[number + 1 : number + MAX_LINES_PER_TEST])
        if is_verbose_go and not any(map(_is_reason, details)):
            preceding = lines[max(0, number - MAX_LINES_PER_TEST) : number]
            details = _until_next_test(preceding[::-1])[::-1]
        name = next(filter(None, match.groups()))
        reason_line = next(filter(_is_reason, details), "")
        reason = _DECORATION.sub("", reason_line.strip())
        compared = is_comparison("\n".join((line, *details)))
        yield FailedTest(name, _shorten(reason), compared=compared)


def _until_next_test(lines: Sequence[str]) -> Sequence[str]:
    for number, line in enumerate(lines):
        if _FAILED_TEST.fullmatch(line) or _NEXT_TEST.match(line):
            return lines[:number]
    return lines


def _shorten(reason: str) -> str:
    return gate.mask(reason)[:MAX_REASON_LENGTH]


def _is_reason(line: str) -> bool:
    return _NOISE.fullmatch(line) is None
