"""The hooks that show progress and announcements while tests run.

Every pytest run imports this module, so it imports as little as possible.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Generator, Iterator
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager, nullcontext
from typing import TYPE_CHECKING

import pytest

from straybit.apps.scan.pytest.options import is_on
from straybit.pytest_plugin.reports import CLUSTER_FIXTURE, CLUSTER_TEST

if TYPE_CHECKING:
    from straybit.chaos.trial.trials import Trials
    from straybit.pytest_plugin.screen import AnyScreen

LOGGER = "straybit.targets"
"""The logger that announces what straybit is about to do to a user's containers."""
PROGRESS: pytest.StashKey[Progress] = pytest.StashKey()


class Progress(logging.Handler):
    """A pytest plugin that shows what a test with a cluster is doing while pytest is silent.

    It also prints announcements of what straybit is about to do. `-qq` leaves only those.
    """

    def __init__(self, config: pytest.Config) -> None:
        super().__init__(logging.WARNING)
        self._config = config
        self._is_quiet = config.getoption("verbose", 0) < -1
        self._screen: AnyScreen | None = None
        self.open_screen: Callable[[str], AnyScreen] = self._open_terminal
        """The function that opens a screen, given the name of the test whose status it shows."""
        self._display = ExitStack()
        self._has_had_cluster = False
        config.stash[PROGRESS] = self
        logger = logging.getLogger(LOGGER)
        logger.addHandler(self)
        config.add_cleanup(lambda: logger.removeHandler(self))

    @property
    def _has_terminal(self) -> bool:
        return self._config.pluginmanager.has_plugin("terminalreporter")

    def emit(self, record: logging.LogRecord) -> None:
        """Print a logged announcement of what straybit is about to do on pytest's terminal."""
        self._write_line(record.getMessage(), is_announcement=True)

    def report_step(self, test: str, text: str) -> None:
        """Print a line of progress about a part of a test, such as a round of a storm."""
        from straybit.quoting import gate  # noqa: PLC0415 - only if straybit is used

        if not self._is_quiet:
            self._write_line(gate.quote(f"{test}: {text}"))

    def report_failure(self, test: str, sentence: str) -> None:
        """Print why a test has just failed, below pytest's line of progress."""
        terminal = self._config.pluginmanager.get_plugin("terminalreporter")
        if terminal is not None and not self._is_quiet:
            _end_with_percentage(terminal)
            self.report_step(test, sentence)

    def _open_terminal(self, _: str) -> AnyScreen:
        from straybit.pytest_plugin.screen import Screen  # noqa: PLC0415 - as above

        return Screen(self._config)

    def _write_line(self, line: str, *, is_announcement: bool = False) -> None:
        if screen := self._screen:
            screen.write_line(line, is_announcement=is_announcement)
        elif self._has_terminal:
            with closing(self.open_screen("")) as screen:
                screen.write_line(line, is_announcement=is_announcement)

    @contextmanager
    def _showing(self, name: str, stash: pytest.Stash) -> Iterator[None]:
        from straybit.pytest_plugin.ticker import Ticker  # noqa: PLC0415 - as above

        def find_trials() -> Trials | None:
            return stash[CLUSTER_TEST].trials if CLUSTER_TEST in stash else None

        with closing(self.open_screen(name)) as screen, closing(Ticker(screen, name, find_trials)):
            self._screen = screen
            try:
                yield
            finally:
                self._screen = None

    def showing_waits(self) -> AbstractContextManager[None]:
        """Show on the terminal what straybit waits for, during a `with` block outside all tests."""
        return nullcontext() if self._is_quiet else self._showing("straybit", pytest.Stash())

    def pytest_sessionstart(self) -> None:
        """Keep straybit's printed announcements out of the log that pytest shows for a failure."""
        if plugin := self._config.pluginmanager.get_plugin("logging-plugin"):
            plugin.report_handler.addFilter(lambda record: record.name != LOGGER)

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_call(self, item: pytest.Item) -> Generator[None, object, object]:
        """Show a status line on the terminal during a test's setup, call and teardown.

        `--straybit-check` forks this process, so it gets no status line, which needs a thread.
        """
        __tracebackhide__ = True
        uses_cluster = CLUSTER_FIXTURE in getattr(item, "fixturenames", ())
        is_wanted = uses_cluster and self._has_terminal and not self._is_quiet
        with self._display:
            if is_wanted and not is_on(self._config, "check"):
                self._has_had_cluster = True
                self._display.enter_context(self._showing(item.name, item.stash))
            return (yield)

    pytest_runtest_setup = pytest_runtest_teardown = pytest_runtest_call

    @pytest.hookimpl(wrapper=True, trylast=True)  # it ends before the terminal's summary
    def pytest_sessionfinish(self) -> Generator[None, object, object]:
        """Show a status line on the terminal while an interrupted run stops its cluster."""
        with self._display:
            if self._has_had_cluster:
                self._display.enter_context(self._showing("straybit", pytest.Stash()))
            return (yield)

    def pytest_enter_pdb(self) -> None:
        """Remove straybit's status line from the terminal when the debugger starts."""
        self._display.close()


def _end_with_percentage(terminal: pytest.TerminalReporter) -> None:
    """End pytest's line of progress dots with its percentage, as pytest itself would.

    pytest has no public way to do that.
    With `-v`, each line has its percentage already, and pytest always writes the last one.
    """
    has_letters = terminal.verbosity <= 0 and terminal._tw.width_of_current_line
    if has_letters and terminal._show_progress_info and not terminal._is_last_item:
        terminal._write_progress_information_filling_space()
