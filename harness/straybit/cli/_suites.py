"""Print the table of a pytest run from its result, as pytest prints it."""

from __future__ import annotations

from rich.text import Text

from straybit.cli._screen import Screen
from straybit.journal.result import RunResult
from straybit.journal.suite import ERROR
from straybit.report.console.summary import render_table
from straybit.report.suite.gaps import merge_gaps


def print_suite(result: RunResult, screen: Screen) -> None:
    """Print the table, what was not tested, and the tests that have no verdict."""
    console = screen.console
    width = console.width if console.is_terminal else None
    has_colours = console.is_terminal and not console.no_color
    for line in render_table(result.tests, result.trials, width=width, has_colours=has_colours):
        console.print(Text.from_ansi(line), soft_wrap=True)

    errors = [f"{test.id}: {test.reason}" for test in result.tests if test.status == ERROR]
    for title, lines in (("Not tested:", merge_gaps(result)), ("No verdict:", errors)):
        if lines:
            console.print(Text(title, "yellow"))
        for line in dict.fromkeys(lines):
            screen.say(f"  {line}")
    console.print()
