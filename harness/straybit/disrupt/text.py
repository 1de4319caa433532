"""The words in which a run of `straybit disrupt` is reported.

This module does no I/O.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from straybit.disrupt.faults import CallFault
from straybit.disrupt.results import DisruptedCall, Disruption, DisruptReport, OrderVerdict
from straybit.targets.compose.traffic import TEST
from straybit.targets.compose.unread import describe_unread

MAX_MESSAGE_LENGTH = 40
MAX_UNCLEAR_SHOWN = 10

_PHRASES = {
    OrderVerdict.DUPLICATED: "happen twice",
    OrderVerdict.LOST: "get lost",
    OrderVerdict.PARTIAL: "stay half done",
    OrderVerdict.WRONG: "be stored wrongly",
}


class Cause(NamedTuple):
    """Findings that one change to the application may fix."""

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
    verdicts = {one.verdict for one in tried}
    sentences = []
    if phrases := [phrase for verdict, phrase in _PHRASES.items() if verdict in verdicts]:
        sentences.append(f"An order can {', or '.join(phrases)}.")
    if OrderVerdict.STUCK in verdicts:
        sentences.append("The application can get stuck.")
    elif OrderVerdict.SLOW in verdicts:
        sentences.append(f"Recovery can take more than {report.budget_s:g} s.")
    harmless = sum(one.verdict.is_harmless for one in tried)
    noun = "disruption" if len(tried) == 1 else "disruptions"
    counts = [f"{harmless} of {len(tried)} {noun} did no harm"]
    if not harmless:
        counts = [f"{len(tried)} {noun} {'was' if len(tried) == 1 else 'were'} tried"]
    if unclear := sum(one.verdict is OrderVerdict.UNCLEAR for one in tried):
        counts.append(f"{unclear} {'is' if unclear == 1 else 'are'} unclear")
    if untried := len(report.untried):
        counts.append(f"{untried} more {'was' if untried == 1 else 'were'} not tried")
    sentences.append(f"{'; '.join(counts)}.")
    if report.unread:
        sentences.append("Some traffic was not read.")
    return " ".join(sentences)


def group_by_cause(findings: Sequence[Disruption]) -> list[Cause]:
    """Return the findings with the same advice together, the worst first."""
    groups = defaultdict(list)
    for finding in sorted(findings, key=lambda one: [*OrderVerdict].index(one.verdict)):
        groups[_advice_for(finding)].append(finding)
    return [Cause(advice, members) for advice, members in groups.items()]


def _advice_for(finding: Disruption) -> str:
    service = finding.route[1] if finding.fault is CallFault.KILLED else finding.caller
    service = "the client" if service == TEST else service
    match finding.verdict:
        case OrderVerdict.DUPLICATED:
            return (
                f"Work that {service} repeats is done again. "
                "Give each order an idempotency key, and store it together with the result."
            )
        case OrderVerdict.LOST:
            return (
                f"Accepted work is dropped after an error in {service}. "
                "Acknowledge it only after it is stored, and retry until then."
            )
        case OrderVerdict.PARTIAL:
            return f"The writes of {service} are not atomic. Put them into one transaction."
        case OrderVerdict.WRONG:
            return f"{service} goes on with incomplete data. Check each reply's length and status."
        case OrderVerdict.STUCK:
            return f"{service} does not recover. Reconnect after an error, and let locks expire."
    return f"{service} recovers too slowly. Shorten its timeouts and its backoff."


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
            f"That includes the test's own waiting; the budget is {report.budget_s:g} s."
        )
    return (
        f"The longest recovery took at most {slowest.recovered_s:.1f} s "
        f"({describe_call(slowest)}); the budget is {report.budget_s:g} s."
    )


def describe_untried(report: DisruptReport) -> Iterator[str]:
    """Yield a sentence for each reason why faults were not applied."""
    by_reason = defaultdict(list)
    for call in report.untried:
        by_reason[call.reason].append(call)
    for reason, calls in by_reason.items():
        rest = f", and {len(calls) - 1} more" if len(calls) > 1 else ""
        yield f"Not tried, because {reason}: {describe_call(calls[0])}{rest}."
    yield from describe_unread(report.unread)
    yield from report.limits


def format_report(report: DisruptReport) -> Iterator[str]:
    """Yield the lines for a terminal."""
    yield headline(report)
    for advice, findings in group_by_cause(report.findings):
        yield ""
        yield from _table(findings)
        yield f"  {advice}"
        yield f"  Repeat: {findings[0].repeat}"
    unclear = [one for one in report.disruptions if one.verdict is OrderVerdict.UNCLEAR]
    if unclear:
        yield ""
        yield from _table(unclear[:MAX_UNCLEAR_SHOWN])
    if len(unclear) > MAX_UNCLEAR_SHOWN:
        yield f"  The report has {len(unclear) - MAX_UNCLEAR_SHOWN} more that are unclear."
    if notes := list(filter(None, [describe_recovery(report), *describe_untried(report)])):
        yield ""
        yield from notes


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
        summary = (one.verdict, one.reason.rpartition(": ")[2])
        outcome = one.verdict.value if summary == previous else f"{one.verdict}: {one.reason}"
        previous = summary
        yield f"  {sender} {arrow} {'  '.join(cells)}  {outcome}"


def _shorten(text: str) -> str:
    return text if len(text) <= MAX_MESSAGE_LENGTH else f"{text[: MAX_MESSAGE_LENGTH - 3]}..."
