"""Render a report as HTML and Markdown. The output needs no scripts or network access."""

from __future__ import annotations

from typing import Any

from straybit.apps.disrupt.faults import CallFault
from straybit.apps.disrupt.results import DisruptedCall, Disruption, DisruptReport, OrderVerdict
from straybit.apps.disrupt.text import (
    describe_call,
    describe_interruptions,
    describe_recovery,
    describe_untried,
    group_by_cause,
    headline,
)
from straybit.journal.records import Verdict
from straybit.journal.result import RunResult
from straybit.report.template import template

_NO_PLAN = DisruptReport(budget_s=0.0, disruptions=())


def report_html(report: DisruptReport | None, result: RunResult) -> str:
    """Return the HTML report. `report` is None if the run ended before it had a plan."""
    return template("disrupt.html.j2", "straybit.apps.disrupt").render(_context(report, result))


def report_markdown(report: DisruptReport | None, result: RunResult) -> str:
    """Return the summary for a CI job."""
    return template("disrupt.md.j2", "straybit.apps.disrupt").render(_context(report, result))


def _context(report: DisruptReport | None, result: RunResult) -> dict[str, Any]:
    report = report or _NO_PLAN
    unclear = [one for one in report.disruptions if one.verdict is OrderVerdict.UNCLEAR]
    rows: dict[str, dict[CallFault, DisruptedCall]] = {}
    for call in (*report.disruptions, *report.skipped):
        rows.setdefault(f"{' → '.join(call.route)}: {call.label}", {})[call.fault] = call
    colour = result.verdict
    if report.findings:  # also if the baseline has them
        colour = Verdict.NOT_MET
    elif (
        unclear or report.skipped or report.unread or report.unread_stores
    ) and colour is Verdict.MET:
        colour = Verdict.NO_VERDICT
    return {
        "result": result,
        "headline": headline(report),
        "colour": colour,
        "causes": group_by_cause(report.findings),
        "unclear": unclear,
        "interrupted": report.with_verdict(OrderVerdict.INTERRUPTED),
        "interruptions": list(describe_interruptions(report)),
        "stand_ins": [one for one in report.disruptions if one.stands_for],
        "rows": rows,
        "faults": [fault for fault in CallFault if any(fault in row for row in rows.values())],
        "recovery": describe_recovery(report),
        "limits": list(describe_untried(report)),
        "describe_call": describe_call,
        "was_tried": lambda call: isinstance(call, Disruption),
    }
