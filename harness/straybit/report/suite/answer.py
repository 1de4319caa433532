"""The short answer of a run on a user's system: what to change, and what held. No I/O."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from itertools import groupby, zip_longest
from typing import NamedTuple

from straybit.causes.ranking import Rank, rank_causes, rank_finding
from straybit.journal.attempts import AttemptSummary
from straybit.journal.data_checks import DataCheck
from straybit.journal.fixes import TriedFix
from straybit.journal.records import Explanation, Finding, SuiteTest
from straybit.journal.suite import ERROR, FAILED, PASSED, XFAILED
from straybit.quoting.phrases import join_phrases
from straybit.report.facts import OWN_DEFENCES
from straybit.report.storm.summary import checks_of
from straybit.report.suite import tried_fix
from straybit.report.suite.amounts import DataAmounts
from straybit.report.suite.cells import INTACT
from straybit.report.suite.saving_steps import TITLE, describe_steps, merge_unsaved

NEEDS_BACKUP = "Needs a backup"
WITH_CAVEAT = "Passed, with a caveat"
SAFE = "Shown to be safe"
NEXT_UPDATE = "The next update"
NOT_TESTED = "Not tested"
MAX_PROBLEMS = 6
MAX_GAPS = 6
MAX_NAMED_TESTS = 3


@dataclass
class Problem:
    """What has happened in the first of some `tests`. The others had the same causes."""

    sentence: str
    explanations: Sequence[Explanation] = ()
    tests: list[str] = field(default_factory=list)

    @property
    def details(self) -> list[str]:
        """The lines below its sentence."""
        texts = []
        for one, following in zip_longest(self.explanations, self.explanations[1:]):
            shares_remedy = following is not None and following.remedy == one.remedy
            texts += [one.cause] if shares_remedy else [one.cause, one.remedy]
        lines = [line for text in texts for line in text.split("\n") if line]
        names = self.tests[:MAX_NAMED_TESTS]
        if more := len(self.tests) - len(names):
            names.append(f"{more} more")
        return [*lines, f"Seen in {join_phrases(names)}."]


@dataclass(frozen=True)
class Section:
    """A heading, and its sentences."""

    title: str
    lines: Sequence[str]

    @property
    def paragraphs(self) -> list[tuple[bool, list[str]]]:
        """Each run of lines, after whether they are indented code."""
        runs = groupby(self.lines, key=lambda line: line.startswith(" "))
        return [(is_code, list(lines)) for is_code, lines in runs]


@dataclass(frozen=True)
class Answer:
    """`problems` has the worst first. `omitted` says what is only in the details."""

    problems: Sequence[Problem]
    omitted: str
    sections: Sequence[Section]
    steps: Section | None = None
    """How to apply any change without a loss."""
    fix: Section | None = None
    """What has come of trying the fix, and how to apply it."""

    @property
    def instructions(self) -> list[Section]:
        """The sections with commands, which must never be shortened."""
        return list(filter(None, [self.fix, self.steps]))

    @property
    def title(self) -> str:
        """The heading of the problems."""
        return "What to change" + (", worst first" if len(self.problems) > 1 else "")


def find_answer(
    tests: Sequence[SuiteTest],
    gaps: Sequence[str],
    *,
    fix: TriedFix | None = None,
    is_complete: bool = False,
) -> Answer:
    """Unless it `is_complete`, it is kept short. A run on straybit's own model has only gaps."""
    if not is_about_users_system(tests):
        return Answer((), "", [Section(NOT_TESTED, gaps)] if gaps else [])
    tests = [test for test in tests if test.uses_straybit]
    problems = _find_problems([test for test in tests if test.status == FAILED])
    shown = problems if is_complete else problems[:MAX_PROBLEMS]
    more = len(problems) - len(shown)
    if not is_complete and len(gaps) > MAX_GAPS + 1:
        gaps = [*gaps[:MAX_GAPS], f"The report has {len(gaps) - MAX_GAPS} more."]
    passes = _find_passes(tests)
    update_notes = (note for test in tests for note in test.update_notes)
    sections = [
        _describe_passes(NEEDS_BACKUP, passes),
        Section("No verdict", list(_describe_each(tests, ERROR))),
        Section("Accepted", list(_describe_each(tests, XFAILED))),
        _describe_passes(WITH_CAVEAT, passes),
        _describe_passes(SAFE, passes),
        Section(NEXT_UPDATE, list(dict.fromkeys(update_notes))),
        Section(NOT_TESTED, gaps),
    ]
    omitted = f"The report has {more} more." if more else ""
    steps = describe_steps(merge_unsaved(test.unsaved for test in tests if test.unsaved))
    if fix and fix.is_offered and not fix.is_partial:
        steps = []
    return Answer(
        shown,
        omitted,
        [section for section in sections if section.lines],
        Section(TITLE, steps) if steps else None,
        _describe_fix(fix, problems),
    )


def _describe_fix(fix: TriedFix | None, problems: Sequence[Problem]) -> Section | None:
    if fix is not None:
        return Section(tried_fix.TITLE, list(tried_fix.describe_fix(fix)))
    has_changes = any(cause.changes for problem in problems for cause in problem.explanations)
    return Section(tried_fix.TITLE, [tried_fix.NOT_TRIED]) if has_changes else None


def is_about_users_system(tests: Sequence[SuiteTest]) -> bool:
    """Return whether a run has a short answer."""
    return any(test.defended == OWN_DEFENCES for test in tests)


def _name_of(test: SuiteTest) -> str:
    return (test.repeat_of or test.id).rpartition("::")[2]


def finding_of(test: SuiteTest) -> Finding:
    """Return the failure of a test that has failed."""
    findings = (result.finding for result in test.results if result.status == FAILED)
    return next(filter(None, findings), Finding(sentence=test.reason))


class _Failure(NamedTuple):
    """A `finding` of the test with this name."""

    rank: Rank
    test: str
    finding: Finding


def _list_failures(failed: Sequence[SuiteTest]) -> Iterator[_Failure]:
    """A defect has a place of its own, since it has nothing to do with the test's faults."""
    for test in failed:
        finding = finding_of(test)
        faults = test.summary.faults if test.summary else ()
        yield _Failure(rank_finding(finding, faults), _name_of(test), finding)
        for defect in finding.defects:
            yield _Failure(rank_finding(defect, ()), _name_of(test), defect)


def _find_problems(failed: Sequence[SuiteTest]) -> list[Problem]:
    problems: list[Problem] = []
    by_cause: dict[str, Problem] = {}
    for _, test, finding in sorted(_list_failures(failed), key=lambda failure: failure.rank):
        keys = [one.key for one in finding.explanations] or [finding.sentence]
        if new_keys := [key for key in keys if key not in by_cause]:
            new = (one for one in finding.explanations if one.key in new_keys)
            problems.append(Problem(finding.sentence, rank_causes(new)))
            by_cause |= dict.fromkeys(new_keys, problems[-1])
        for key in keys:
            if test not in by_cause[key].tests:
                by_cause[key].tests.append(test)
    return problems


def _describe_each(tests: Sequence[SuiteTest], status: str) -> Iterator[str]:
    names = defaultdict(list)
    for test in tests:
        if test.status == status:
            names[test.reason].append(_name_of(test))
    for reason, (first, *others) in names.items():
        more = f" and {len(others)} more" if others else ""
        yield f"{first}{more}: {reason}"


class _Pass(NamedTuple):
    """A test that has passed, with the `phrases` of those of its faults that count."""

    phrases: Sequence[str]
    summary: AttemptSummary
    checks: Sequence[DataCheck]


def _find_passes(tests: Sequence[SuiteTest]) -> list[_Pass]:
    """A fault only counts if no test of it has seen harm, or has ended without a verdict.

    It is only safe if no test of it has found any data missing.
    """
    summaries = [(test, test.summary) for test in tests if test.summary]
    doubtful: set[str] = set()
    with_loss: set[str] = set()
    for test, summary in summaries:
        if test.status != PASSED or summary.saw_harm or test.earlier_summaries:
            doubtful.update(summary.phrases)
        amounts = DataAmounts.of(_checks_of(test))
        if summary.has_unread_data or amounts.possible_losses or amounts.emptied_caches:
            with_loss.update(summary.phrases)

    passes = []
    for test, summary in summaries:
        excluded = doubtful | with_loss if _title_of(summary) == SAFE else doubtful
        if phrases := [phrase for phrase in summary.phrases if phrase not in excluded]:
            passes.append(_Pass(phrases, summary, _checks_of(test)))
    return passes


def _checks_of(test: SuiteTest) -> list[DataCheck]:
    return [*test.data, *checks_of(test.storms)]


def _title_of(summary: AttemptSummary) -> str:
    """Return the title of the section for a test that has passed."""
    if summary.has_unread_data:
        return NEEDS_BACKUP
    return SAFE if summary.data == INTACT and not summary.setbacks else WITH_CAVEAT


def _describe_passes(title: str, passes: Sequence[_Pass]) -> Section:
    alike: dict[tuple[str, str], list[_Pass]] = defaultdict(list)
    for one in passes:
        if _title_of(one.summary) == title:
            alike[_describe_result(one.summary)].append(one)

    lines = []
    for (beginning, end), group in alike.items():
        phrases = dict.fromkeys(phrase for one in group for phrase in one.phrases)
        line = f"{beginning} after {'; '.join(phrases)}{end}"
        checks = [check for one in group for check in one.checks]
        if title == SAFE and (amounts := DataAmounts.of(checks).describe_compared()):
            line += f" straybit compared {amounts}."
        lines.append(line)
    return Section(title, lines)


def _describe_result(summary: AttemptSummary) -> tuple[str, str]:
    """Return what comes before and after the faults in the sentence on a pass."""
    if summary.setbacks:
        end = f" ({', '.join(summary.setbacks)}; data: {summary.data})."
        if summary.has_unread_data:
            end += " Only a backup brings that data back."
        return "No wrong data was returned", end
    if summary.data != INTACT:
        return "All worked again", f" (data: {summary.data})."
    if "Disaster" in summary.faults:
        return "The data from before the backup was back, and all worked again,", "."
    return "No data was lost, and all worked again,", "."
