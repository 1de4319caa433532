"""Make the files of a run of `straybit disrupt` from its journal alone."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec

from straybit.apps.application.folder import COMMON_FILES, read_saved_output
from straybit.apps.disrupt.history import HISTORY_FILE
from straybit.apps.disrupt.page import report_html, report_markdown
from straybit.apps.disrupt.results import SCHEMA, Disruption, DisruptReport, OrderVerdict
from straybit.apps.disrupt.text import describe_call, describe_untried
from straybit.disk import replace_files
from straybit.engine.experiment.baseline_file import (
    may_write_result,
)
from straybit.journal.file import details_in
from straybit.journal.records import Verdict
from straybit.journal.result import RunResult
from straybit.quoting import gate
from straybit.report.run_junit import RunCase, run_junit_xml, without_verdict
from straybit.report.write import as_json, load_result

DETAIL_OF = "disrupt"
"""Marks the `Detail` records of this command. Each of them updates the report."""

REPORT_FILE = "disruptions.json"
ALL_FILES = (*COMMON_FILES, REPORT_FILE, HISTORY_FILE)

_DECODER = msgspec.json.Decoder(DisruptReport)


class _Version(msgspec.Struct):
    schema: int = SCHEMA


def rewrite(folder: Path) -> RunResult:
    """Write all reports from the folder's journal, and return the result.

    If the run ended before it had a plan, there is no disruptions.json.
    Raises FileNotFoundError if there is no journal, and OSError if the folder cannot be written.
    """
    report = load_report(folder)
    result = gate.mask_data(load_result(folder))
    files = {}
    if report is not None:
        unclear = [f"{describe_call(call)}: {call.reason}" for call in _unclear(report)]
        result = msgspec.structs.replace(result, not_tested=(*unclear, *describe_untried(report)))
        has_passed = result.verdict is Verdict.MET and not (unclear or report.skipped)
        if may_write_result(folder / REPORT_FILE, has_passed_in_full=has_passed):
            files[REPORT_FILE] = as_json(report)
    files["result.json"] = as_json(result)
    files["report.html"] = report_html(report, result).encode()
    files["summary.md"] = report_markdown(report, result).encode()
    files["junit.xml"] = run_junit_xml(result, _unjudged(report) if report else ())
    replace_files(folder, files)
    return result


def load_report(folder: Path) -> DisruptReport | None:
    """Return the report in the folder's journal, or None if the run had no plan."""
    report: dict[str, Any] = {}
    disruptions: dict[str, Any] = {}
    untried: dict[str, Any] = {}
    for detail in details_in(folder, DETAIL_OF):
        report |= detail
        untried |= {call["id"]: call for call in detail.get("untried", ())}
        for disruption in filter(None, [detail.get("disruption"), *detail.get("disruptions", ())]):
            is_finding = OrderVerdict(disruption["verdict"]).is_finding  # 0.4 did not store it
            disruptions[disruption["id"]] = disruption | {"is_finding": is_finding}
            untried.pop(disruption["id"], None)
    if not report:
        return None
    report |= {"disruptions": list(disruptions.values()), "untried": list(untried.values())}
    return gate.mask_data(msgspec.convert(report, DisruptReport))


def read_report(path: Path) -> DisruptReport:
    """Return the report in a file that a user has saved. Raises ValueError and OSError."""
    schema = read_saved_output(path, DETAIL_OF, msgspec.json.Decoder(_Version)).schema
    if schema > SCHEMA:
        raise ValueError(
            f"{path} has format {schema}, and this version reads only {SCHEMA}. Upgrade straybit."
        )
    return read_saved_output(path, DETAIL_OF, _DECODER)


def _unclear(report: DisruptReport) -> list[Disruption]:
    return [call for call in report.disruptions if call.verdict is OrderVerdict.UNCLEAR]


def _unjudged(report: DisruptReport) -> Iterator[RunCase]:
    for disruption in _unclear(report):
        yield without_verdict(f"fault {disruption.id}", disruption.reason, disruption.repeat)
    for call in report.skipped:
        yield without_verdict(f"fault {call.id}", f"not tried, because {call.reason}", call.repeat)
    for part in report.unread:
        yield without_verdict(f"traffic on {part.link}", part.reason, part.advice)
