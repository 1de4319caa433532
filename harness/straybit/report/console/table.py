"""The table at the end of a run, with a row for each test that had a trial. No I/O."""

from __future__ import annotations

import io
from collections.abc import Sequence
from typing import NamedTuple

from rich.console import Console
from rich.table import Column, Table
from rich.text import Text

from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.keys.harm import Harm
from straybit.journal.storms import RoundVerdict
from straybit.journal.suite import ERROR, FAILED, PASSED
from straybit.quoting import gate
from straybit.report.facts import seconds
from straybit.report.storm.spans import slowest_recoveries
from straybit.report.storm.summary import checks_of
from straybit.report.suite.lanes import WriteCounts
from straybit.report.suite.outage import longest_outage_s
from straybit.report.suite.promises import mixed_trials
from straybit.report.suite.story import ReportedTest
from straybit.report.suite.wording import in_stores

MAX_CELL_WIDTH = 44
UNKNOWN = "-"

_COLOURS = {PASSED: "green", FAILED: "red", ERROR: "yellow"}


class Row(NamedTuple):
    """The cells of one test. Each has the worst of its trials."""

    result: str
    test: str
    fault: str
    data: str
    recovery: str
    longest_outage: str


def row_of(test: ReportedTest, status: str) -> Row:
    """Return the row of a test with this status of pytest."""
    name = gate.quote(test.test.partition("::")[2] or test.test)
    faults = [kind for account in test.accounts for kind in account.kinds]
    faults += ["Storm" for _ in test.storms]
    has_verdict = status != ERROR and all(account.has_verdict for account in test.accounts)
    has_verdict &= not any(storm.was_interrupted for storm in test.storms)
    counts = WriteCounts.of([*test.data, *checks_of(test.storms)], each_once=bool(test.storms))
    unharmed = _describe_intact(test, counts) if has_verdict else "no verdict"
    outage_s = longest_outage_s(test.trials, test.storms)
    return Row(
        result=status,
        test=name.removeprefix("test_").replace("_", " "),  # so that it can wrap
        fault=gate.quote(", ".join(dict.fromkeys(faults))) or UNKNOWN,
        data=_describe_harm(test, counts) or unharmed,
        recovery=_describe_recovery(test) if has_verdict else UNKNOWN,
        longest_outage=UNKNOWN if outage_s is None else seconds(outage_s),
    )


def _has_failed_round(test: ReportedTest) -> bool:
    return any(one.verdict is RoundVerdict.FAILED for storm in test.storms for one in storm.rounds)


def _describe_harm(test: ReportedTest, counts: WriteCounts) -> str:
    parts = []
    if damage := _describe_damage(test, counts):
        stores = [store for account in test.accounts for store in account.harmed_stores]
        parts.append(damage + in_stores([*counts.harmed_stores, *stores]))
    if counts.unread_keys or any(account.has_unread_data for account in test.accounts):
        parts.append("some unreadable")
    return ", ".join(parts)


def _describe_damage(test: ReportedTest, counts: WriteCounts) -> str:
    risks = {risk for account in test.accounts for risk in account.risks}
    is_wrong = Risk.WRONG_DATA in risks
    is_lost = bool(risks & {Risk.LOST_WRITES, Risk.LOST_OLD_DATA})
    if counts.lost:
        return f"{counts.lost:,} {'changed' if is_wrong and not is_lost else 'lost'}"
    if _harm_to_keys(test) == {Harm.LOST} and not is_wrong:
        return f"{counts.harmed_keys:,} lost"
    if is_wrong:
        return "wrong"
    return "damaged" if is_lost or counts.harmed_keys else ""


def _harm_to_keys(test: ReportedTest) -> set[str]:
    trials = mixed_trials([*test.data, *checks_of(test.storms)])
    return {violation.harm for _, keys in trials for violation in keys.violations} - {""}


def _describe_intact(test: ReportedTest, counts: WriteCounts) -> str:
    if _has_failed_round(test):  # its record does not say whether other data was harmed
        return "see the failure"
    if not counts.intact:
        return "not checked"
    return "partly checked" if counts.unchecked else "intact"


def _describe_recovery(test: ReportedTest) -> str:
    if _has_failed_round(test):
        return UNKNOWN
    times = [account.recovered_s for account in test.accounts]
    times += [span.took_s for span in slowest_recoveries(test.storms)]
    parts = list(dict.fromkeys(account.recovery for account in test.accounts if account.recovery))
    if parts and test.accounts[-1].is_repair and not test.accounts[-1].recovery:
        parts = [f"{seconds(test.accounts[-1].recovered_s)} after a repair"]
    if not parts:
        known = [took_s for took_s in times if took_s is not None]
        parts.append(seconds(max(known)) if known else "not timed")
    risks = {risk for account in test.accounts for risk in account.risks}
    parts += [risk for risk in (Risk.CRASH, Risk.NO_FAILOVER) if risk in risks]
    if Risk.LATE_RECOVERY in risks:
        parts.append("late")
    if test.accounts and test.accounts[-1].is_repair and not test.accounts[-1].recovery:
        return ", ".join(parts)
    broken = (store for account in test.accounts for store in account.broken_stores)
    return ", ".join(parts) + in_stores(broken)


def draw_table(rows: Sequence[Row], *, width: int, has_colours: bool = False) -> list[str]:
    """Return the lines of the table. Cells wrap if it is wider than `width`."""
    titles = (name.replace("_", " ") for name in Row._fields)
    columns = (Column(title, overflow="fold", max_width=MAX_CELL_WIDTH) for title in titles)
    table = Table(*columns, box=None, pad_edge=False)
    for row in rows:
        table.add_row(Text(row.result, _COLOURS.get(row.result, "")), *map(Text, row[1:]))
    output = io.StringIO()
    Console(
        file=output,
        width=width,
        force_terminal=False,
        color_system="standard" if has_colours else None,
    ).print(table)
    return [line.rstrip() for line in output.getvalue().splitlines()]
