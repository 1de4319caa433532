"""The tests of a pytest run, and their counts, from the records of its journal."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence

import msgspec
from msgspec.structs import replace

from straybit.journal.file import NO_END
from straybit.journal.fixes import TriedFix
from straybit.journal.records import (
    Detail,
    Expectation,
    Finding,
    FixTried,
    Interrupted,
    JournalRecord,
    RunStarted,
    Suite,
    SuiteTest,
    SuiteTestStarted,
    Trial,
)

# pytest's own words. Plugins can add others.
FAILED = "failed"
ERROR = "error"
PASSED = "passed"
SKIPPED = "skipped"
XFAILED = "xfailed"
XPASSED = "xpassed"
RERUN = "rerun"
# Tests for which pytest has no result.
INTERRUPTED = "interrupted"
NOT_RUN = "not run"

_WORST_FIRST = (FAILED, ERROR, INTERRUPTED, XPASSED, PASSED, XFAILED, SKIPPED, NOT_RUN)
_PYTEST_ORDER = (FAILED, PASSED, SKIPPED, XFAILED, XPASSED, ERROR)


def status_rank(status: str) -> int:
    """Return a sort key that puts the worst status first, and unknown ones last."""
    return _WORST_FIRST.index(status) if status in _WORST_FIRST else len(_WORST_FIRST)


def list_tests(events: Sequence[JournalRecord]) -> tuple[SuiteTest, ...]:
    """Return all tests in the order of collection, including those that did not finish."""
    numbered: dict[int, SuiteTest] = {}
    others: list[SuiteTest] = []
    for event in events:
        match event:
            case Suite(tests=ids, repeats=repeats):
                for index, id_ in enumerate(ids):
                    numbered[index] = SuiteTest(
                        id=id_, number=index, status=NOT_RUN, repeat_of=repeats.get(id_, "")
                    )
            case SuiteTestStarted(number=number):
                numbered[number] = replace(numbered[number], status=INTERRUPTED)
            case SuiteTest(number=int(number)):
                numbered[number] = event
            case SuiteTest():
                others.append(event)
    tests = (*others, *numbered.values())
    fix = find_tried_fix(events)
    return tuple(map(_withdraw_changes, tests)) if fix and fix.move.is_harmful else tests


def find_tried_fix(events: Sequence[JournalRecord]) -> TriedFix | None:
    """Return the fix that a run has tried, if any."""
    return next((event.fix for event in events if isinstance(event, FixTried)), None)


def _withdraw_changes(test: SuiteTest) -> SuiteTest:
    """Return a test without its remedies for the compose files, and without any steps."""
    results = (
        replace(result, finding=result.finding and _without_changes(result.finding))
        for result in test.results
    )
    return replace(test, results=tuple(results), unsaved=None)


def _without_changes(finding: Finding) -> Finding:
    causes = (
        replace(cause, remedy="", changes=(), steps=()) if cause.changes else cause
        for cause in finding.explanations
    )
    defects = map(_without_changes, finding.defects)
    return replace(finding, explanations=tuple(causes), defects=tuple(defects))


def count_results(tests: Sequence[SuiteTest]) -> dict[str, int]:
    """Return the counts of pytest's last line, in the same order."""
    counts = Counter(result.status for test in tests for result in test.results)
    return {status: counts[status] for status in (*_PYTEST_ORDER, *counts) if counts[status]}


def why_incomplete(events: Sequence[JournalRecord], tests: Sequence[SuiteTest], damage: str) -> str:
    """Return why the tests are not the whole story of the run, or an empty string."""
    parts = [event.why for event in events if isinstance(event, Interrupted)]
    if damage.endswith(NO_END):
        parts.append("the journal ends early, as it does when pytest is killed")
    elif damage:
        parts.append(damage)
    if unfinished := sum(test.status in (INTERRUPTED, NOT_RUN) for test in tests):
        parts.append(f"{unfinished} of {len(tests)} tests did not finish")
    return "; ".join(parts)


def expectations_of(tests: Sequence[SuiteTest]) -> Iterator[Expectation]:
    """Yield an expectation for each failed test, and for each that used straybit and passed."""
    for test in tests:
        text = f"{test.id} passes"
        has_run = any(result.when == "call" for result in test.results)
        if test.status == FAILED:
            yield Expectation(text=text, met=False, detail=test.reason)
        elif test.uses_straybit and has_run and test.status in (PASSED, XFAILED, XPASSED):
            yield Expectation(text=text, met=True)


def with_conditions(started: RunStarted, events: Sequence[JournalRecord]) -> RunStarted:
    """Return the first record with the last description of the tests' clusters."""
    descriptions = [event.data for event in events if isinstance(event, Detail)]
    if not descriptions:
        return started
    return msgspec.convert({**msgspec.structs.asdict(started), **descriptions[-1]}, RunStarted)


def title_trials(
    trials: Sequence[Trial], tests: Sequence[SuiteTest], shared: RunStarted
) -> tuple[Trial, ...]:
    """Add to the title of each trial those of its conditions that not all tests share."""
    titled = list(trials)
    for test in tests:
        conditions = [
            condition
            for condition in (test.defended, test.backend)
            if condition not in (shared.defended, shared.backend)
        ]
        for index in test.trials:
            title = ", ".join(filter(None, (trials[index].title, *conditions)))
            titled[index] = replace(trials[index], title=title)
    return tuple(titled)
