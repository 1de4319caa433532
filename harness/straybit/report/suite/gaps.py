"""What a pytest run has not tested, and why. No I/O."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from straybit.chaos.storm.coverage import coverage_by_kind
from straybit.journal.records import PytestResult
from straybit.journal.result import RunResult
from straybit.journal.suite import SKIPPED
from straybit.report.suite.story import ReportedTest


def list_gaps(test: ReportedTest, results: Sequence[PytestResult], *, name: str) -> Iterator[str]:
    """Yield a line for each gap that a test of straybit knows of. Other tests may repeat some."""
    for reason in dict.fromkeys(test.untested.values()):
        services = [name for name, own in test.untested.items() if own == reason]
        yield f"{', '.join(services)}: {reason}"
    for check in test.data:
        yield from (f"{sentence}." for sentence in check.own_unread)
    yield from test.not_tested

    for result in results:
        if result.status == SKIPPED:
            reason = result.message.partition("\n")[0]
            yield f"{name} was skipped: {reason}"
    for storm in test.storms:
        by_kind = coverage_by_kind(storm)
        if kinds := [kind for kind, coverage in by_kind.items() if not coverage.with_receipt]:
            yield f"{name} ended before any {', '.join(kinds)} took effect"
        for subject, reason in storm.left_out.items():
            yield f"{name} left out {subject}: {reason}"


def merge_gaps(result: RunResult) -> list[str]:
    """Return each gap of a run once, beginning with those that merging its jobs has shown."""
    of_tests = [gap for test in result.tests for gap in test.not_tested]
    return list(dict.fromkeys([*result.not_tested, *of_tests]))
