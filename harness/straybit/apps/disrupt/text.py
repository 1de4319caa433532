"""The words in which a run of `straybit disrupt` is reported.

This module does no I/O.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from straybit.apps.disrupt.history import WHOLE_COMMAND
from straybit.apps.disrupt.results import (
    ENDED_EARLY,
    OUT_OF_TIME,
    DisruptedCall,
    Disruption,
    DisruptReport,
    OrderVerdict,
    RetryOutcome,
)
from straybit.targets.compose.network.unread import describe_unread

MAX_MESSAGE_LENGTH = 40
MAX_UNCLEAR_SHOWN = 10

MAX_STEPS_IN_HEADLINE = 3

_PHRASES = {
    OrderVerdict.DUPLICATED: "happen twice",
    OrderVerdict.LOST: "get lost",
    OrderVerdict.PARTIAL: "stay half done",
    OrderVerdict.WRONG: "store wrong data",
}


class Cause(NamedTuple):
    """Findings that one change to the application may fix."""

    title: str
    advice: str
    findings: list[Disruption]


def describe_call(call: DisruptedCall) -> str:
    """Return the message and the fault of a disruption."""
    sender, receiver = call.route
    return f"{sender} -> {receiver} {call.label}, {call.fault.label}"


def headline(report: DisruptReport) -> str:
    """Return the answer in one or two sentences."""
    tried = report.disruptions
    if not tried:
        return "No verdict: no fault was applied."
    titles = dict.fromkeys(cause.title for cause in group_by_cause(report.findings))
    sentences = list(titles)[:MAX_STEPS_IN_HEADLINE]
    is_complete = not (report.skipped or report.unread or report.unread_stores)
    if is_complete and all(one.verdict.is_clear and not one.verdict.is_finding for one in tried):
        sentences.append("No finding: each step that reported success happened exactly once.")
    harmless = sum(one.verdict.is_harmless for one in tried)
    noun = "disruption" if len(tried) == 1 else "disruptions"
    counts = [f"{harmless} of {len(tried)} {noun} did no harm"]
    if not harmless:
        counts = [f"{len(tried)} {noun} {'was' if len(tried) == 1 else 'were'} tried"]
    if findings := len(report.findings):
        counts.append(f"{findings} {'is a finding' if findings == 1 else 'are findings'}")
    if interrupted := len(report.with_verdict(OrderVerdict.INTERRUPTED)):
        counts.append(f"{interrupted} interrupted a step (no finding)")
    if unclear := sum(one.verdict is OrderVerdict.UNCLEAR for one in tried):
        counts.append(f"{unclear} {'is' if unclear == 1 else 'are'} unclear")
    if untried := len(report.skipped):
        counts.append(f"{untried} more {'was' if untried == 1 else 'were'} not tried")
    sentences.append(f"{'; '.join(counts)}.")
    if report.unread:
        sentences.append("Some traffic was not read.")
    if report.unread_stores:
        sentences.append(f"The data of {', '.join(report.unread_stores)} was not read.")
    return " ".join(sentences)


def group_by_cause(findings: Sequence[Disruption]) -> list[Cause]:
    """Return the findings with the same advice together, the worst first."""
    groups = defaultdict(list)
    for finding in sorted(findings, key=lambda one: [*OrderVerdict].index(one.verdict)):
        groups[_title_of(finding), finding.advice].append(finding)
    return [Cause(title, advice, members) for (title, advice), members in groups.items()]


def _title_of(finding: Disruption) -> str:
    if finding.verdict is OrderVerdict.STUCK:
        return "The application can get stuck."
    if finding.verdict is OrderVerdict.CRASHED:
        return "A service can crash."
    if finding.rule == "mixed-up reply":
        return "A request can get another one's data."
    if finding.verdict is OrderVerdict.SLOW:
        return "Recovery can exceed its budget."
    step = "The command's work" if finding.step in ("", WHOLE_COMMAND) else finding.step
    return f"{step} can {_PHRASES[finding.verdict]}."


def describe_interruptions(report: DisruptReport) -> Iterator[str]:
    """Yield a note for each step that can report an error after it has stored something."""
    by_step: dict[str, Counter[str]] = defaultdict(Counter)
    interrupted = report.with_verdict(OrderVerdict.INTERRUPTED)
    for one in interrupted:
        by_step[one.step][one.retry.phrase if one.retry else "was not tried"] += 1
    for step, counts in by_step.items():
        outcomes = [f"{phrase} ({count} of {counts.total()})" for phrase, count in counts.items()]
        retry = ", or ".join(outcomes if len(counts) > 1 else counts)
        yield f"Note: {step} can fail and leave work behind. A retry {retry}."
    doubling = (one for one in interrupted if one.retry is RetryOutcome.DOUBLES)
    if first := next(doubling, None):
        yield f"If your callers retry, give them an idempotency key. To check it: {first.repeat}"


def describe_recovery(report: DisruptReport) -> str:
    """Return the longest recovery beside the budget, or "" if none was measured."""
    measured = [one for one in report.disruptions if one.recovered_s is not None]
    if not measured:
        return ""
    slowest = max(measured, key=lambda one: one.recovered_s or 0.0)
    if not slowest.recovered_s:
        return f"The application recovered at once; the budget is {report.budget_s:g} s."
    if slowest.recovered_s > report.budget_s and slowest.verdict is not OrderVerdict.SLOW:
        return (
            f"One recovery was only seen after {slowest.recovered_s:.1f} s "
            f"({describe_call(slowest)}). "
            "That includes the test's own waiting, and any timeout of a broker; "
            f"the budget is {report.budget_s:g} s."
        )
    return (
        f"The longest recovery took at most {slowest.recovered_s:.1f} s "
        f"({describe_call(slowest)}); the budget is {report.budget_s:g} s."
    )


def describe_untried(report: DisruptReport) -> Iterator[str]:
    """Yield a sentence for each reason why faults were not applied."""
    by_reason = defaultdict(list)
    for call in report.skipped:
        by_reason[call.reason].append(call)
    for reason, calls in by_reason.items():
        rest = f", and {len(calls) - 1} more" if len(calls) > 1 else ""
        yield f"Not tried, because {reason}: {describe_call(calls[0])}{rest}."
        if rest and reason in (OUT_OF_TIME, ENDED_EARLY):
            counts = Counter(call.fault for call in calls)
            faults = ", ".join(f"{fault} ({count})" for fault, count in counts.items())
            yield f"These faults remain: {faults}."
    if similar := len(report.untried) - len(report.skipped):
        yield f"The plan skips {similar} more that should end like these; --all tries them too."
    yield from describe_unread(report.unread)
    yield from report.limits


def format_report(report: DisruptReport) -> Iterator[str]:
    """Yield the lines for a terminal."""
    yield headline(report)
    for cause in group_by_cause(report.findings):
        yield from ("", *format_cause(cause))
    if interruptions := list(describe_interruptions(report)):
        yield from ("", *interruptions)
    unclear = [one for one in report.disruptions if one.verdict is OrderVerdict.UNCLEAR]
    if unclear:
        yield ""
        yield from _table(unclear[:MAX_UNCLEAR_SHOWN])
    if len(unclear) > MAX_UNCLEAR_SHOWN:
        yield f"  The report has {len(unclear) - MAX_UNCLEAR_SHOWN} more that are unclear."
    if notes := list(filter(None, [describe_recovery(report), *describe_untried(report)])):
        yield ""
        yield from notes


def format_cause(cause: Cause) -> Iterator[str]:
    """Yield the lines about some findings, with the evidence for the first."""
    first = cause.findings[0]
    yield cause.title
    statements = {""}
    for finding, line in zip(cause.findings, _table(cause.findings), strict=True):
        yield line
        if finding.statement not in statements and finding.statement not in line:
            statements.add(finding.statement)
            yield f"      statement: {finding.statement}"
        if finding is first:
            yield from (f"      {fact}" for fact in first.evidence if fact not in first.reason)
    if cause.advice:
        yield f"  Cause: {cause.advice}"
    if first.exclude:
        yield f"  If that data does not matter: {first.exclude}"
    yield f"  Repeat: {first.repeat}"


def _table(disruptions: Sequence[Disruption]) -> Iterator[str]:
    """Yield aligned lines. A reason that is the same as the one before is not repeated."""
    rows = [
        (one.route[0], "->", one.route[1], _shorten(one.label), one.fault.label)
        for one in disruptions
    ]
    widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
    previous = None
    for row, one in zip(rows, disruptions, strict=True):
        sender, arrow, *cells = (cell.ljust(width) for cell, width in zip(row, widths, strict=True))
        summary = (one.verdict, one.reason)
        outcome = one.verdict.value if summary == previous else f"{one.verdict}: {one.reason}"
        previous = summary
        yield f"  {sender} {arrow} {'  '.join(cells)}  {outcome}"


def _shorten(text: str) -> str:
    return text if len(text) <= MAX_MESSAGE_LENGTH else f"{text[: MAX_MESSAGE_LENGTH - 3]}..."
