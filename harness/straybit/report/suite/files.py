"""report.html, summary.md and junit.xml of a pytest run."""

from __future__ import annotations

import base64
import hashlib
from collections import Counter
from collections.abc import Iterable, Iterator
from importlib.resources import files
from typing import Literal

import msgspec

from straybit.journal import suite
from straybit.report import facts, values
from straybit.report.page import choose_ticks
from straybit.report.picture import ends_of
from straybit.report.storm.summary import summarize_storm
from straybit.report.storm.view import StormView
from straybit.report.suite.promises import describe_promises, without_repeats
from straybit.report.suite.row import SuiteRow
from straybit.report.suite.tones import tone_of
from straybit.report.suite.view import SuiteView
from straybit.report.template import template

MAX_PLAIN_ROWS = 2_000
"""Number of rows on the page for tests that neither use straybit nor need attention."""
MAX_SUMMARY_ROWS = 20
"""Number of tests in summary.md, which has to fit a comment on a pull request."""

NO_VERDICT = "no verdict"


def suite_html(view: SuiteView) -> str:
    """Return the page. Its one script only adds conveniences, and no other script may run."""
    script = files("straybit.report").joinpath("templates/suite.js").read_text(encoding="utf-8")
    plain_entries = [entry for entry in view.entries if not entry.is_notable]
    left_out = set(plain_entries[MAX_PLAIN_ROWS:])
    return template("suite.html.j2").render(
        view=view,
        result=view.result,
        entries=[entry for entry in view.entries if entry not in left_out],
        script=script,
        script_hash=base64.b64encode(hashlib.sha256(script.encode()).digest()).decode(),
        facts=facts,
        values=values,
        tone_of=tone_of,
        ends_of=ends_of,
        choose_ticks=choose_ticks,
        view_storm=StormView,
    )


def suite_summary(view: SuiteView) -> str:
    """Return a short table in Markdown, with failures first."""
    entries = [entry for entry in view.entries if entry.is_notable][:MAX_SUMMARY_ROWS]
    return template("suite.md.j2").render(
        view=view, result=view.result, entries=entries, facts=facts, summarize_storm=summarize_storm
    )


class _Element(msgspec.Struct, frozen=True):
    """A child of a `testcase` that says why it did not pass."""

    tag: Literal["failure", "error", "skipped"]
    type: str
    message: str
    text: str = ""


class _Case(msgspec.Struct, frozen=True):
    classname: str
    name: str
    elements: list[_Element]
    took_s: float = 0.0
    output: str = ""


def suite_junit(view: SuiteView) -> bytes:
    """Return the XML, with one case for each run of a test.

    If the run is incomplete and no case would turn it red, one more case says so.
    """
    cases = list(_with_unique_names(map(_case_of, view.rows)))
    if view.result.incomplete and not any(row.needs_attention for row in view.rows):
        error = _Element("error", NO_VERDICT, view.result.incomplete)
        cases.append(_Case("straybit", "the run is complete", [error]))
    tags = Counter(element.tag for case in cases for element in case.elements)
    xml = template("suite.xml.j2").render(result=view.result, cases=cases, tags=tags, facts=facts)
    return xml.encode()


def _with_unique_names(cases: Iterable[_Case]) -> Iterator[_Case]:
    """Number the runs of a test: a CI system may keep only one case of each name."""
    seen: Counter[tuple[str, str]] = Counter()
    for case in cases:
        seen[case.classname, case.name] += 1
        number = seen[case.classname, case.name]
        name = case.name if number == 1 else f"{case.name} ({number})"
        yield msgspec.structs.replace(case, name=name)


def _case_of(row: SuiteRow) -> _Case:
    """Return a case that is named as pytest's own `--junitxml` would name it."""
    address, bracket, parameters = row.test.id.partition("[")
    file, *names = address.split("::")
    *parents, name = file.removesuffix(".py").replace("/", "."), *names
    output = [f"{view.fault}: {view.catch}" for view in row.catches]
    output += [f"recovery {view.took}, {view.budget}" for view in row.recoveries]
    output += row.data_findings
    data = [check.summary for check in row.test.data if check.hot_keys or check.promises]
    output += without_repeats(data + describe_promises(row.test.data), row.test.data)
    for storm in row.test.storms:
        output += summarize_storm(storm)
    output += [f"earlier attempt, {attempt}" for attempt in row.attempts]
    return _Case(
        classname=".".join(parents),
        name=name + bracket + parameters,
        elements=list(_elements_of(row)),
        took_s=row.test.took_s,
        output="\n".join(output),
    )


def _elements_of(row: SuiteRow) -> Iterator[_Element]:
    test = row.test
    if test.status == suite.INTERRUPTED:
        yield _Element("error", NO_VERDICT, row.reason)
    elif test.status == suite.NOT_RUN:
        yield _Element("skipped", NO_VERDICT, "the run ended before this test")
    for result in test.results:
        message = result.message.partition("\n")[0]
        if result.finding:
            message = " ".join(result.finding.brief)
        lines = [result.traceback or result.message]
        if result.source is not None:
            lines.append(f"at {result.source.path}:{result.source.line}")
        lines.append(f"repeat: {test.repeat}")
        if test.kept_logs:
            lines.append(f"logs: {test.kept_logs}")
        if result.when == "call":
            lines += [f"\n{storm.failing_test}" for storm in test.storms if storm.failing_test]
        if result.status == suite.FAILED:
            yield _Element("failure", result.status, message, "\n".join(lines))
        elif result.status == suite.ERROR:
            yield _Element("error", NO_VERDICT, message, "\n".join(lines))
        elif result.status in (suite.SKIPPED, suite.XFAILED):
            yield _Element("skipped", result.status, message)
