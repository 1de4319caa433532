"""The exit code of `straybit test`. pytest's own is 1 both for a failure and for no verdict."""

from __future__ import annotations

from contextlib import suppress

import pytest

from straybit.apps.scan.pytest.options import report_folder
from straybit.journal.records import Verdict
from straybit.journal.result import RunResult, exit_code
from straybit.pytest_plugin.reports import RUN_ID
from straybit.report.write import load_result

_NO_VERDICT = exit_code(Verdict.NO_VERDICT)


class VerdictReader:
    """A pytest plugin that reads a run's verdict from straybit's report, for `straybit test`."""

    def __init__(self) -> None:
        self._result: RunResult | None = None

    def pytest_unconfigure(self, config: pytest.Config) -> None:
        """Read a pytest run's result from straybit's report, unless that is from an earlier run."""
        if RUN_ID not in config.stash:  # an option was refused
            return
        with suppress(OSError):
            result = load_result(report_folder(config))
            if result.run_id == config.stash[RUN_ID]:
                self._result = result

    def judge(self, status: int) -> tuple[int, str]:
        """Return the exit code of `straybit test`, and the reason if there is no verdict.

        `status` is pytest's own exit code.
        The reason is empty if there is a verdict, or if the run's summary has said why not.
        """
        result = self._result
        if result is None:
            return _NO_VERDICT, "no test that uses straybit has left a result"
        if result.verdict is not Verdict.MET:
            return exit_code(result.verdict), ""
        if not (result.trials or any(test.storms or test.spans for test in result.tests)):
            return _NO_VERDICT, "no test has applied a fault or an update"
        if status != pytest.ExitCode.OK:
            return _NO_VERDICT, f"pytest exited with code {status:d}"
        return exit_code(Verdict.MET), ""
