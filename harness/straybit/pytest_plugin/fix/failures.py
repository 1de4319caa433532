"""Collect the data for a compose fix from failed tests, and keep untried fixes out of messages.

Secrets are masked in reports, and a password is often also the name of a service or a folder. So a
worker adds the unmasked values to its report, and xdist's main process removes them before any
other plugin sees it.

Every pytest run imports this module, so it imports as little as possible.
"""

from __future__ import annotations

from collections.abc import Generator
from typing import TYPE_CHECKING, Any

import pytest

from straybit.apps.scan.pytest.options import is_on

if TYPE_CHECKING:
    from straybit.targets.compose.system.system import ComposeSystem

SYSTEM: pytest.StashKey[ComposeSystem] = pytest.StashKey()
"""A test's running application, if a compose fix can be tried on it."""
EVIDENCE: pytest.StashKey[dict[str, dict[str, Any]]] = pytest.StashKey()
"""Each test's `FixEvidence` as built-in types, in the process that writes the report."""
_ATTRIBUTE = "straybit_unmasked"
_FAILURE: pytest.StashKey[BaseException] = pytest.StashKey()


def may_try_fix(config: pytest.Config) -> bool:
    """Return whether pytest's options let straybit try a fix for failures on a new copy.

    That happens while pytest prints its terminal summary.
    """
    is_off = is_on(config, "no-fix") or is_on(config, "check")
    return not (is_off or config.getoption("no_summary", True))


class Failures:
    """A pytest plugin that collects what is needed to suggest a fix for the failed tests.

    It passes that evidence, with secrets unmasked, to pytest-xdist's main process.
    """

    def __init__(self, config: pytest.Config) -> None:
        self._is_worker = hasattr(config, "workerinput")
        self._evidence = config.stash.setdefault(EVIDENCE, {})

    @pytest.hookimpl(wrapper=True, tryfirst=True)  # after the advice has been added
    def pytest_runtest_call(self, item: pytest.Item) -> Generator[None, object, object]:
        """Remove suggested compose changes from a test's failure message, since they are untried.

        Such a change could lose the user's data.
        """
        __tracebackhide__ = True
        try:
            return (yield)
        except AssertionError as failure:
            if SYSTEM in item.stash:
                from straybit.pytest_plugin.fix.evidence import hold_back_remedies  # noqa: PLC0415 - only for a copy

                hold_back_remedies(failure)
                item.stash[_FAILURE] = failure
            raise

    @pytest.hookimpl(wrapper=True, trylast=True)  # before the user's containers are forgotten
    def pytest_runtest_makereport(
        self, item: pytest.Item
    ) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        """Add the data from which a compose fix is derived to a failed test's teardown report."""
        report = yield
        if report.when == "teardown" and SYSTEM in item.stash:
            from straybit.pytest_plugin.fix.evidence import export_evidence  # noqa: PLC0415 - as above

            if _FAILURE in item.stash:
                vars(report)[_ATTRIBUTE] = export_evidence(
                    item, item.stash[SYSTEM], item.stash[_FAILURE]
                )
                del item.stash[_FAILURE]
            del item.stash[SYSTEM]
        return report

    @pytest.hookimpl(wrapper=True, tryfirst=True)
    def pytest_runtest_logreport(
        self, report: pytest.TestReport
    ) -> Generator[None, object, object]:
        """Take the data for a suggested fix out of a test's report, before other plugins see it.

        Secrets in that data are not masked.
        """
        if not self._is_worker and _ATTRIBUTE in vars(report):
            self._evidence[report.nodeid] = vars(report).pop(_ATTRIBUTE)
        return (yield)
