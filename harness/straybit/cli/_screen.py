"""The progress of a run: a live line on a terminal, or one line per phase elsewhere."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, nullcontext
from pathlib import Path

from rich.console import Console
from rich.progress import BarColumn, Progress, TextColumn, TimeElapsedColumn
from rich.text import Text

from straybit.cli._options import emit
from straybit.journal.result import RunResult
from straybit.quoting.gate import quote
from straybit.report import facts
from straybit.report.figures import budget_of
from straybit.report.terminal import print_result


def busy(what: str) -> AbstractContextManager[object]:
    """Show a spinner labelled `what` during the block, if standard error is a terminal."""
    console = Console(stderr=True)
    if not console.is_terminal:
        return nullcontext()
    return console.status(Text(quote(what)))


class Screen:
    """Prints human-readable text to standard output, or to standard error in JSON mode."""

    def __init__(self, *, as_json: bool) -> None:
        self.as_json = as_json
        self.console = Console(stderr=as_json, highlight=False)

    @contextmanager
    def live(
        self, title: str, budgets: Mapping[str, float], *, is_brief: bool = False
    ) -> Iterator[Callable[[str], None]]:
        """Yield a function that shows a phase and its budget.

        A terminal has one live line. Elsewhere, each phase is a new line, unless `is_brief`.
        """

        def describe(phase: str) -> str:
            budget_s = budget_of(phase, budgets)
            if budget_s is None:
                return f"{title}: {phase}"
            return f"{title}: {phase}, budget {facts.seconds(budget_s)}"

        if not self.console.is_terminal:
            yield lambda phase: None if is_brief else self.say(describe(phase))
            return
        columns = (TextColumn("{task.description}", markup=False), BarColumn(), TimeElapsedColumn())
        with Progress(*columns, console=self.console, transient=True) as progress:
            task = progress.add_task(quote(title), total=None)
            yield lambda phase: progress.reset(task, description=quote(describe(phase)), total=None)

    def say(self, text: str) -> None:
        """Print a permanent line, with secrets masked and control characters escaped."""
        self.console.print(Text(quote(text)), soft_wrap=True)

    def show(self, result: RunResult, folder: Path) -> None:
        """Print the phases, the verdict and the report's path, and with `--json` the result."""
        print_result(result, self.console, report=folder / "report.html")
        if self.as_json:
            emit(result)
