"""What a run prints about one test. A live run and a replay have the same form."""

from __future__ import annotations

import re

from straybit.quoting import gate
from straybit.report.console.failure import explain_error
from straybit.report.console.lines import describe_test
from straybit.report.console.summary import LOG_WIDTH
from straybit.report.console.table import draw_table, row_of
from straybit.report.suite.saving_steps import TITLE
from straybit.report.suite.story import ReportedTest

_STEPS = re.compile(rf"^{TITLE}:\n(?:(?!To accept this).*\n?)*", re.MULTILINE)
"""These depend on the user's containers, which no history has."""


def print_test(
    test: ReportedTest, status: str, error: BaseException | None, *, verbosity: int
) -> str:
    """Return the status, each outcome with its reason, any failure, the summary and the row."""
    failure = _explain(error) if error else ""
    outcomes = [f"{trial.id}: {trial.outcome}: {trial.why}" for trial in test.trials]
    summary = describe_test(test, status, verbosity=verbosity, failure=failure)
    table = draw_table([row_of(test, status)], width=LOG_WIDTH)
    paragraphs = [[status, *outcomes], failure.splitlines(), summary, table]
    return "\n\n".join("\n".join(lines) for lines in paragraphs if lines) + "\n"


def verdict_in(printout: str) -> list[str]:
    """Return the status of a test, and then the outcome of each trial."""
    head = printout.partition("\n\n")[0]
    return [head.partition("\n")[0], *re.findall(r"^t\d+: ([A-Z]+): ", head, re.MULTILINE)]


def _explain(error: BaseException) -> str:
    """Leave out the same lines as the terminal, which has a command of pytest instead."""
    lines = _STEPS.sub("", gate.quote_lines(explain_error(error))).splitlines()
    return "\n".join(line for line in lines if not line.startswith(("replay: ", "flip: ")))
