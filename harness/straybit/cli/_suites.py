"""Print the table of a pytest run from its result, as pytest prints it."""

from __future__ import annotations

from rich.text import Text

from straybit.cli._screen import Screen
from straybit.journal.result import RunResult
from straybit.journal.suite import ERROR
from straybit.report.console.answer import render_answer
from straybit.report.console.summary import render_table
from straybit.report.suite.answer import find_answer, is_about_users_system
from straybit.report.suite.gaps import merge_gaps


def print_suite(result: RunResult, screen: Screen) -> None:
    """Print the table, the tests that have no verdict, and the short answer."""
    console = screen.console
    width = console.width if console.is_terminal else None
    has_colours = console.is_terminal and not console.no_color
    for line in render_table(result.tests, result.trials, width=width, has_colours=has_colours):
        console.print(Text.from_ansi(line), soft_wrap=True)

    if not is_about_users_system(result.tests):
        errors = [f"{test.id}: {test.reason}" for test in result.tests if test.status == ERROR]
        if errors:
            console.print(Text("No verdict:", "yellow"))
        for line in dict.fromkeys(errors):
            screen.say(f"  {line}")
    answer = find_answer(result.tests, merge_gaps(result), fix=result.fix, is_complete=True)
    for text, is_heading in render_answer(answer, width=width):
        console.print(Text(text, "bold" if is_heading else ""), soft_wrap=True)
    console.print()
