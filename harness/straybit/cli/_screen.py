"""The progress of a run: a live line on a terminal, or one line per phase elsewhere."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import AbstractContextManager, contextmanager, nullcontext
from pathlib import Path

from rich.console import Console
from rich.progress import BarColumn, Progress, TextColumn, TimeElapsedColumn

from straybit.cli._options import emit
from straybit.journal.result import RunResult
from straybit.report import facts
from straybit.report.figures import budget_of
from straybit.report.terminal import print_result


def busy(what: str) -> AbstractContextManager[object]:
    """Show on a terminal that `what` is under way; elsewhere, print nothing."""
    console = Console(stderr=True)
    return console.status(what) if console.is_terminal else nullcontext()


class Screen:
    """Prints text for people: to standard output, or to standard error if the output is JSON."""

    def __init__(self, *, as_json: bool) -> None:
        self.as_json = as_json
        self.console = Console(stderr=as_json, highlight=False)

    @contextmanager
    def live(self, title: str, budgets: Mapping[str, float]) -> Iterator[Callable[[str], None]]:
        """Yield a function that shows a phase and its budget:
        in a live line on a terminal, elsewhere in a new line.
        """

        def text(phase: str) -> str:
            budget = budget_of(phase, budgets)
            return f"{title}: {phase}" + (
                "" if budget is None else f", budget {facts.seconds(budget)}"
            )

        if not self.console.is_terminal:
            yield lambda phase: self.say(text(phase))
            return
        columns = (TextColumn("{task.description}", markup=False), BarColumn(), TimeElapsedColumn())
        with Progress(*columns, console=self.console, transient=True) as progress:
            task = progress.add_task(title, total=None)
            yield lambda phase: progress.reset(task, description=text(phase), total=None)

    def say(self, text: str) -> None:
        """Print a permanent line."""
        self.console.print(text, soft_wrap=True, markup=False)

    def show(self, result: RunResult, folder: Path) -> None:
        """Print the phases, the verdict and the report's path,
        and the result as JSON if that was asked for.
        """
        print_result(result, self.console, report=folder / "report.html")
        if self.as_json:
            emit(result)
