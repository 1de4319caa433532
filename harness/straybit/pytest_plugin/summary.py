"""The hooks that start the journal of a pytest run, feed it, and end with the report.

Once one test uses straybit, every test of the run is recorded, so that the counts are pytest's.
Every pytest run imports this module, so it imports as little as possible.
"""

from __future__ import annotations

import json
from collections.abc import Generator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

import pytest

from straybit.apps.scan.pytest.options import is_on, report_folder
from straybit.pytest_plugin.reports import RUN_ID, USES_STRAYBIT
from straybit.pytest_plugin.selection import SELECTION, Selection

if TYPE_CHECKING:
    from straybit.pytest_plugin.recorder import SuiteRecorder


def plugin_for(config: pytest.Config) -> object:
    """Return the pytest plugin that records the run: one for xdist's workers, or the main one."""
    return _WorkerHooks() if hasattr(config, "workerinput") else _SummaryHooks(config)


def _selection_of(session: pytest.Session) -> Selection:
    selection = session.config.pluginmanager.get_plugin(SELECTION)
    assert isinstance(selection, Selection), "it is registered in every run"
    return selection


def _starts_journal(session: pytest.Session) -> bool:
    """Return whether to start the journal file of a pytest run, as its tests use straybit.

    Return False with `--straybit-check`. That option collects the tests again in other processes,
    which must not touch the journal.
    """
    return not is_on(session.config, "check") and _selection_of(session).uses_straybit(session)


def _marker(config: pytest.Config) -> Path:
    """Return the file by which xdist's workers tell the main process that tests use straybit.

    The main process knows only the ids of tests, and a worker may crash before its first report.
    The file lists the collected tests; see `Selection.describe`.
    """
    return report_folder(config) / f".collected-{config.stash[RUN_ID]}"


class _WorkerHooks:
    @pytest.hookimpl(tryfirst=True)  # before xdist tells the controller
    def pytest_collection_finish(self, session: pytest.Session) -> None:
        if _starts_journal(session):
            from straybit.disk import replace_file  # noqa: PLC0415 - only if straybit is used

            marker = _marker(session.config)
            selection = json.dumps(_selection_of(session).describe(session))
            with suppress(OSError):  # the controller will say that the folder cannot be written
                marker.parent.mkdir(parents=True, exist_ok=True)
                replace_file(marker, selection.encode())


class _SummaryHooks:
    def __init__(self, config: pytest.Config) -> None:
        self._config = config
        self._session: pytest.Session | None = None
        self._recorder: SuiteRecorder | None = None
        self._collected: Sequence[str] | None = None
        self._selection: dict[str, Any] = {}
        self._unrecorded: list[pytest.TestReport | pytest.CollectReport] = []
        """The reports that came before straybit was known to be in use."""

    def _start_recorder(self) -> None:
        from straybit.pytest_plugin.recorder import SuiteRecorder  # noqa: PLC0415 - only if straybit is used

        if self._recorder is not None or self._session is None:
            return
        suite = {"tests": tuple(self._collected or ()), **self._selection}
        self._recorder = SuiteRecorder(self._session, suite)
        for report in self._unrecorded:
            self._recorder.add(report)
        self._unrecorded.clear()

    def _add(self, report: pytest.TestReport | pytest.CollectReport) -> None:
        if self._recorder is None:
            self._unrecorded.append(report)
        else:
            self._recorder.add(report)

    def _end_collection(self, ids: Sequence[str], *, uses_straybit: bool) -> None:
        self._collected = ids
        if uses_straybit or any(hasattr(report, USES_STRAYBIT) for report in self._unrecorded):
            self._start_recorder()

    def pytest_sessionstart(self, session: pytest.Session) -> None:
        self._session = session

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        if not report.passed:
            self._add(report)

    def pytest_collection_finish(self, session: pytest.Session) -> None:
        ids = [item.nodeid for item in session.items]
        self._selection = _selection_of(session).describe(session)
        self._end_collection(ids, uses_straybit=_starts_journal(session))

    @pytest.hookimpl(optionalhook=True)
    def pytest_xdist_node_collection_finished(self, ids: Sequence[str]) -> None:
        self._end_collection(ids, uses_straybit=self._take_marker())

    def _take_marker(self) -> bool:
        marker = _marker(self._config)
        try:
            self._selection = json.loads(marker.read_bytes())
            marker.unlink()
        except OSError:
            return False
        return True

    def pytest_runtest_logstart(self, nodeid: str) -> None:
        if self._recorder is not None:
            self._recorder.start_test(nodeid)

    @pytest.hookimpl(trylast=True)  # other plugins may still change the outcome
    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        self._add(report)
        if hasattr(report, USES_STRAYBIT):
            self._start_recorder()

    def pytest_keyboard_interrupt(self, excinfo: pytest.ExceptionInfo[BaseException]) -> None:
        """Write the report at once on an interrupt, since SIGKILL may come before the end."""
        if self._collected is None:
            self._end_collection((), uses_straybit=self._take_marker())
        if self._recorder is not None:
            self._recorder.finish(interrupt=excinfo.value)

    @pytest.hookimpl(wrapper=True, trylast=True)  # after all but the terminal's summary
    def pytest_sessionfinish(self) -> Generator[None, object, object]:
        try:
            return (yield)
        finally:
            if self._recorder is not None:
                self._take_marker()
                self._recorder.finish()

    def pytest_terminal_summary(self, terminalreporter: pytest.TerminalReporter) -> None:
        if self._recorder is not None:
            self._recorder.print_summary(terminalreporter)

    @pytest.hookimpl(trylast=True)
    def pytest_unconfigure(self) -> None:
        if self._recorder is not None:
            self._recorder.close()
