"""Print the result of a run on a terminal. The library rich takes care of NO_COLOR and pipes."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from pathlib import Path

from rich.console import Console
from rich.padding import Padding
from rich.table import Table
from rich.text import Text

from straybit.journal.records import Verdict
from straybit.journal.result import RunResult
from straybit.outcome import DANGEROUS, Outcome
from straybit.quoting.gate import quote
from straybit.report import facts, figures
from straybit.report.demo_runs import REPRODUCED, label_of

MIN_TABLE_WIDTH = 48
"""Minimum width of the terminal, in columns, for the table of phases."""
_STYLES = {
    Verdict.MET: "bold green",
    Verdict.NOT_MET: "bold red",
    Verdict.NO_VERDICT: "bold yellow",
}


def print_result(result: RunResult, console: Console, *, report: Path | None = None) -> None:
    """Print each run's phases and verdict, then the overall verdict, and the report's path last."""
    for run in (*result.runs, result):
        if run.timeline and console.width >= MIN_TABLE_WIDTH:
            console.print(phases_table(run))
            console.print()
        in_demo = run is not result
        print_verdict(run, console, in_demo=in_demo)
        if label_of(run, in_demo) != REPRODUCED:
            print_details(run, console)
    if report is not None:
        console.print(Text(f"report: {report}"), soft_wrap=True)


def print_verdict(result: RunResult, console: Console, *, in_demo: bool = False) -> None:
    """Print the verdict and the title of the run, then what happened, a sentence per line."""
    word, verdict = label_of(result, in_demo)
    style = _STYLES[verdict]
    console.print(_text((word, style), "  ", (facts.title(result), "bold")), soft_wrap=True)
    sentences = facts.sentence(result).split(". ")
    _print_lines([_text(sentence.rstrip(".") + ".") for sentence in sentences], console)
    if result.timeline and (recovery := facts.describe_slowest_recovery(result)):
        _print_lines([_text(f"{recovery}.")], console)


def print_details(result: RunResult, console: Console) -> None:
    """Print the expectations that were not met, the alarms and the outcomes."""
    _print_lines(_details(result), console)


def _print_lines(lines: Iterable[Text], console: Console) -> None:
    """Print indented lines.

    Wrap them only on a terminal. In a log, unbroken lines are easier to search.
    """
    for line in lines:
        if console.is_terminal:
            console.print(Padding(line, (0, 0, 0, 2)))
        else:
            console.print(Text("  ") + line, soft_wrap=True)


def _details(result: RunResult) -> Iterator[Text]:
    for expectation in result.expectations:
        if not expectation.met:
            detail = f" ({expectation.detail})" if expectation.detail else ""
            yield _text(("expected, but not met: ", "red"), f"{expectation.text}{detail}")
    for alarm in result.alarms:
        yield _text(f"{alarm.name} named {alarm.culprit} {facts.seconds(alarm.at_s)} into the run")
    if not result.runs and facts.tally(result):
        counts = (
            _text((f"{outcome.words} ({count})", _outcome_style(outcome)))
            for outcome, count in facts.tally(result)
        )
        yield _text(("outcomes: ", "dim")) + Text(", ").join(counts)


def _outcome_style(outcome: Outcome) -> str:
    if outcome in DANGEROUS:
        return "red"
    return {Outcome.DETECTED: "green", Outcome.MASKED: ""}.get(outcome, "yellow")


def phases_table(result: RunResult) -> Table:
    """Return a table of durations and budgets: the run's phases, then the slowest trial's."""
    table = Table(
        title=_text(facts.title(result)),
        title_justify="left",
        title_style="bold",
        box=None,
        pad_edge=False,
    )
    for name in ("phase", "from", "took", "budget"):
        table.add_column(name, justify="left" if name == "phase" else "right", no_wrap=True)
    for phase in result.timeline:
        budget = figures.budget_of(phase.name, result.budgets)
        took = phase.until_s - phase.at_s
        over = budget is not None and took > budget
        table.add_row(
            _text(phase.name), f"{phase.at_s:.1f} s", *_time_cells(took, budget, over=over)
        )
    for timing in figures.timings(result):
        if timing.took:
            name = f"trials {timing.name}" if timing.took.count > 1 else f"trial {timing.name}"
            table.add_row(
                name, "", *_time_cells(timing.took.worst, timing.budget, over=timing.over > 0)
            )
    return table


def _time_cells(took: float, budget: float | None, *, over: bool) -> tuple[Text, str]:
    took_cell = Text(facts.seconds(took), "red" if over else "")
    budget_cell = "" if budget is None else facts.seconds(budget)
    return took_cell, budget_cell


def _text(*parts: str | tuple[str, str]) -> Text:
    """Assemble text from strings and `(string, style)` pairs.

    Each part is sanitized, because it may quote the output of a service.
    """
    pairs = [(part, "") if isinstance(part, str) else part for part in parts]
    return Text.assemble(*((quote(text), style) for text, style in pairs))
