"""Compare what a command printed, and its exit code, with baseline runs.

This module does no I/O.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from itertools import zip_longest

import msgspec

from straybit.engine.experiment.failed_tests import first_failure, is_comparison
from straybit.engine.experiment.runner import Failure
from straybit.engine.state import facts
from straybit.engine.state.difference import Difference, near
from straybit.engine.state.facts import BaselineFacts
from straybit.engine.state.large import LargeContent
from straybit.quoting import gate
from straybit.quoting.complaints import (
    COMMAND_ERRORS,
    Complaint,
    KnownComplaints,
    failed_checks_in,
    names_a_check,
)
from straybit.quoting.tracebacks import exception_in

OUTPUT_FACT = "output"
"""The name of a command's standard output among the facts that are compared."""

_TABLE_LAYOUT = re.compile(r"[\s+-]+")

_QUOTED_CODE = re.compile(
    r"""^\s                                  # a frame of a traceback, or its source
      | ^\++\                                # sh -x
      | ^>?\ *\d+\ *\|                       # source with line numbers
      | \b(?:throw\ new|raise)\ [\w.]+\(
      | \bCommand\ (?:'|failed:)             # a child's command line, in Python and Node.js
    """,
    re.VERBOSE,
)
_POINTER = re.compile(r"\s*[~^]*\^[~^]*\s*")
"""The line below the source that Node.js and PostgreSQL quote."""


class ErrorWithSuccess(Failure, frozen=True, kw_only=True):
    """An error message of a command that exited as usual, and so may have used the damage."""

    printed_differs: bool = False


class Output(msgspec.Struct, frozen=True):
    """A command's exit code, its standard output, and the lines of its standard error.

    If the output is large, it is in `large` instead of `text`.
    """

    code: int
    text: str = ""
    errors: tuple[str, ...] = ()
    large: LargeContent | None = None

    @property
    def printed(self) -> facts.StoredFacts:
        """The standard output as a fact."""
        return {OUTPUT_FACT: self.text if self.large is None else self.large}

    @property
    def complaints(self) -> list[Complaint]:
        """The non-empty lines of standard error. Each is treated as a possible complaint."""
        lines = (line.strip() for line in self.errors)
        return [Complaint("", line, detector=COMMAND_ERRORS) for line in lines if line]

    @property
    def messages(self) -> Iterator[str]:
        """The lines of standard error, except for those that quote source code or a command."""
        for line, next_line in zip_longest(self.errors, self.errors[1:], fillvalue=""):
            if not (_QUOTED_CODE.search(line) or _POINTER.fullmatch(next_line)):
                yield line.strip()


class BaselineOutput(msgspec.Struct, frozen=True):
    """What baseline runs have in common.

    `error_words` has the highest count, in any of them, of each word that indicates an error.
    `failed_checks` has the phrases about failed checks that they print even without a flip.
    """

    code: int
    printed: BaselineFacts
    complaints: KnownComplaints
    error_words: Counter[str]
    failed_checks: frozenset[str] = frozenset()

    @classmethod
    def of(cls, outputs: Sequence[Output]) -> BaselineOutput:
        """Summarise one or more baseline runs."""
        printed = facts.expect([output.printed for output in outputs])
        assert printed is not None
        complaints = KnownComplaints()
        error_words: Counter[str] = Counter()
        failed_checks: set[str] = set()
        for output in outputs:
            complaints.add(output.complaints)
            error_words |= COMMAND_ERRORS.count_words(output.errors)
            failed_checks.update(*map(failed_checks_in, output.errors))
        return cls(outputs[-1].code, printed, complaints, error_words, frozenset(failed_checks))


def compare(
    baseline: BaselineOutput,
    output: Output,
    *,
    is_test: bool = False,
    on_difference: Callable[[Difference], None] = lambda _: None,
) -> Failure | None:
    """Return how `output` differs from baseline runs; None if it does not.

    A command noticed the corruption if it has a different exit code, or reports a new error.
    For a test, only the exit code is compared. A failed assertion does not count as noticing.
    `on_difference` is told what a command with the usual exit code printed differently.
    """
    if is_test:
        return None if output.code == baseline.code else _describe_failed_suite(baseline, output)

    failed_check = _find_failed_check(baseline, output)
    complaint = failed_check or _find_complaint(baseline, output)
    reason = _reason_to_quote(complaint, output, is_failed_check=bool(failed_check))
    if output.code != baseline.code:
        what = _with_reason(_describe_exit(output), reason)
        return Failure(what=what, notices=True, by_check=bool(failed_check))

    differences = facts.first_differences(baseline.printed, output.printed)
    for each in differences:
        on_difference(each)
    difference = next(iter(differences), None)
    if complaint:
        return ErrorWithSuccess(
            what=f"reported {reason!r}",
            notices=True,
            by_check=bool(failed_check),
            printed_differs=difference is not None,
        )
    if difference is None:
        return None
    actual, expected = near(*_first_changed_line(difference))
    return Failure(what=f"printed {actual} instead of {expected}", silent=True)


def _describe_failed_suite(baseline: BaselineOutput, output: Output) -> Failure:
    """Describe a failed test suite by its first failed test, or else by its error message."""
    test = first_failure([*output.text.split("\n"), *output.errors])
    if test is not None:
        what = f"{test.name} failed" if test.name else _describe_exit(output)
        return Failure(what=_with_reason(what, test.why), notices=not test.compared)
    exception = exception_in(output.errors)
    if is_comparison(exception):  # a check that has only warned did not end the run
        return Failure(what=_with_reason(_describe_exit(output), gate.mask(exception)))
    failed_check = _find_failed_check(baseline, output)
    complaint = failed_check or _find_complaint(baseline, output)
    reason = _reason_to_quote(complaint, output, is_failed_check=bool(failed_check))
    return Failure(
        what=_with_reason(_describe_exit(output), reason),
        notices=bool(complaint) and not is_comparison(complaint),
    )


def _describe_exit(output: Output) -> str:
    return f"ended with exit code {output.code}"


def _with_reason(what: str, reason: str) -> str:
    return f"{what}: {reason}" if reason else what


def _find_failed_check(baseline: BaselineOutput, output: Output) -> str:
    """Return a message that a check failed, unless baseline runs print the same phrase."""
    for message in output.messages:
        if failed_checks_in(message) - baseline.failed_checks:
            return message
    return ""


def _find_complaint(baseline: BaselineOutput, output: Output) -> str:
    """Return the most informative error line that baseline runs do not print, if there is one."""
    # If baseline runs write to standard error too, such as progress, a new line proves little:
    # it may quote the flipped value or a temporary file. Then only more words about errors count.
    has_more_error_words = COMMAND_ERRORS.count_words(output.errors) - baseline.error_words
    if baseline.complaints and output.code == baseline.code and not has_more_error_words:
        return ""
    new_lines = [complaint.words for complaint in baseline.complaints.new_among(output.complaints)]
    about_errors = filter(COMMAND_ERRORS.detect, new_lines)
    return next(about_errors, None) or next(iter(new_lines), "")


def _reason_to_quote(complaint: str, output: Output, *, is_failed_check: bool) -> str:
    """Return the complaint, or the exception if there is a traceback, with secrets masked."""
    if not complaint:
        return ""
    exception = exception_in(output.errors)
    # A message about a checksum says more than the exception that follows it.
    if not exception or (is_failed_check and not names_a_check(exception)):
        return gate.mask(complaint)
    return gate.mask(exception)


def _first_changed_line(difference: Difference) -> tuple[str, str]:
    """Return the actual and the expected version of the first line that differs.

    One wider value realigns a whole table, so prefer lines that differ in more than layout.
    """
    actual = difference.found if isinstance(difference.found, str) else ""
    expected = difference.right if isinstance(difference.right, str) else ""
    pairs = zip_longest(actual.split("\n"), expected.split("\n"), fillvalue="")
    changed = [(line, expected_line) for line, expected_line in pairs if line != expected_line]
    for line, expected_line in changed:
        if _TABLE_LAYOUT.sub("", line) != _TABLE_LAYOUT.sub("", expected_line):
            return line, expected_line
    return changed[0] if changed else (actual, expected)
