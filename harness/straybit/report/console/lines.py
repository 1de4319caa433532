"""The lines about one test at the end of a run. No I/O.

A test that has failed or has no verdict has none, unless its failure leaves out some damage.
`-v` adds evidence. `-vv` adds the names of outcomes, and the details of failed tests.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence

from straybit.chaos.checkers.data.protocol import Risk
from straybit.journal import records
from straybit.journal.suite import ERROR, FAILED, PASSED, XFAILED
from straybit.quoting import gate
from straybit.report.console.accounts import Account
from straybit.report.facts import OWN_DEFENCES, seconds
from straybit.report.storm.summary import (
    checks_of,
    describe_result,
    summarize_storm,
)
from straybit.report.suite.promises import describe_promises, without_repeats
from straybit.report.suite.story import ReportedTest

DAMAGE = frozenset({Risk.LOST_WRITES, Risk.LOST_OLD_DATA, Risk.WRONG_DATA, Risk.CRASH})

_TOLERATED = {PASSED: "; the test allows that", XFAILED: "; the test is expected to fail"}


def describe_test(
    test: ReportedTest, status: str = PASSED, *, verbosity: int = 0, failure: str = ""
) -> list[str]:
    """Return the name of a test, a sentence about what happened, and what was checked."""
    is_red = status in (FAILED, ERROR)
    was_cut_short = any(storm.was_interrupted for storm in test.storms)
    if is_red:
        harm = [account.sentence for account in test.accounts if DAMAGE.intersection(account.risks)]
        sentences = list(_untold(harm, failure.splitlines()))
    else:
        sentences = list(_sentences(test, status))
    if is_red and not (sentences or was_cut_short or verbosity > 1):
        return []
    details = list(_details(test, status))
    if verbosity > 0:
        details += _evidence(test)
    if verbosity > 1:
        details += [effect for history in test.histories for effect in history.effects]
        details += map(_name_outcome, test.trials)
    details = list(_untold(details, [*sentences, *failure.splitlines()]))
    if verbosity > 0 and not is_red:
        for advice in dict.fromkeys(history.suggested_checks for history in test.histories):
            details += advice
    lines = [f"  {sentence}." for sentence in sentences] + [f"    {line}" for line in details]
    lines = list(without_repeats(lines, [*test.data, *checks_of(test.storms)]))
    return list(map(gate.quote, [test.test, *lines])) if lines else []


def _untold(lines: Iterable[str], earlier: Sequence[str]) -> Iterator[str]:
    told = " " + " ".join(earlier)
    for line in lines:
        if f" {line}" not in told:
            told += f" {line}"
            yield line


def _sentences(test: ReportedTest, status: str) -> Iterator[str]:
    """Yield one sentence, unless the test had several trials with different stories."""
    alike: dict[tuple[str, str, float | None], list[Account]] = defaultdict(list)
    for account in test.accounts:
        alike[account.sentence, account.faults, account.limit_s].append(account)
    subject = "The application" if test.about.get("application") else "The cluster"
    for accounts in alike.values():
        remark = _TOLERATED.get(status, "") if accounts[0].risks else ""
        yield (accounts[0].sentence or _describe_recoveries(accounts, subject)) + remark
    yield from map(describe_result, test.storms)


def _describe_recoveries(accounts: Sequence[Account], subject: str) -> str:
    first = accounts[0]
    took = seconds(max(account.recovered_s or 0.0 for account in accounts))
    sentence = f"{subject} recovered from {first.faults} in {took}"
    if len(accounts) > 1:
        sentence += f" or less, {len(accounts)} times"
    return sentence + ("" if first.limit_s is None else f"; the budget is {seconds(first.limit_s)}")


def _details(test: ReportedTest, status: str) -> Iterator[str]:
    for account in test.accounts:
        yield from account.notes
        if account.sentence and None not in (account.recovered_s, account.limit_s):
            took = seconds(account.recovered_s)
            yield f"recovery took {took}; the budget is {seconds(account.limit_s)}"
    for span in test.spans:
        if span.kind is records.SpanKind.AVAILABILITY and span.took_s is not None and span.budget_s:
            took, budget = seconds(span.took_s), seconds(span.budget_s)
            yield f"writes kept succeeding from {took} after the fault; the budget is {budget}"
    yield from (check.summary for check in test.data)
    remark = " (the test does not require it)" if status == PASSED else ""
    yield from describe_promises(test.data, if_broken=remark)
    for storm in test.storms:
        headline, *lines = summarize_storm(storm, if_broken=remark)
        yield from [headline, *lines] if status in (FAILED, ERROR) else lines


def _evidence(test: ReportedTest) -> Iterator[str]:
    for account in test.accounts:
        yield from account.evidence
    for trial in test.trials if test.about.get("defended") == OWN_DEFENCES else ():
        # Users need the line that counted as a detection to check their pattern.
        logged = [one for one in trial.detections if one.detail and not one.algorithm]
        yield from (f"{detection.service}: {detection.detail}" for detection in logged[:1])
    for alarm in test.alarms:
        yield f"{alarm.name} named {alarm.culprit} after {seconds(alarm.at_s)}"


def _name_outcome(trial: records.Trial) -> str:
    return f"the outcome of trial {trial.id} is {trial.outcome}"
