"""The plugin of the pytest run that tries a compose fix: it applies the fix to each new copy."""

from __future__ import annotations

from collections.abc import Generator
from pathlib import Path

import pytest

from straybit.chaos.cluster import Cluster
from straybit.chaos.errors import InvalidTrial
from straybit.chaos.faults.application import OrderlyReboot, Reboot
from straybit.chaos.faults.down_and_up import DownAndUp
from straybit.chaos.trial.trials import Trials
from straybit.journal.fixes import Move, MoveResult
from straybit.pytest_plugin.fix.plan import OPTION, PlanFolder
from straybit.pytest_plugin.reports import CLUSTER_TEST
from straybit.pytest_plugin.starting import PATCH
from straybit.quoting import gate
from straybit.targets.compose.maintenance.whole.fix_rehearsal import rehearse_fix
from straybit.targets.compose.maintenance.whole.fix_steps import ApplyFix
from straybit.targets.compose.system.system import ComposeSystem

_ORDINARY_EVENTS = frozenset(fault.__name__ for fault in (Reboot, OrderlyReboot, DownAndUp))
"""The faults after which an unharmed copy with a compose fix can be reused by the next test."""


def pytest_addoption(parser: pytest.Parser) -> None:
    """Add the internal pytest option that names the folder with a suggested compose fix to try."""
    parser.addoption(OPTION, type=Path)


def pytest_configure(config: pytest.Config) -> None:
    """Register the pytest hooks that apply a suggested fix to each copy before its test."""
    folder = PlanFolder(config.getoption(OPTION))
    config.pluginmanager.register(_Hooks(config, folder))


class _Hooks:
    def __init__(self, config: pytest.Config, folder: PlanFolder) -> None:
        self._folder = folder
        self._plan = folder.read_plan()
        self._move: Move | None = None
        """The latest result of applying the fix to a copy."""
        config.stash[PATCH] = self._plan.patch

    @pytest.hookimpl(tryfirst=True)  # before pytest's own, which runs the test for the last time
    def pytest_runtest_call(self, item: pytest.Function) -> None:
        """Before a test runs, apply straybit's suggested compose fix to its copy, if not done yet.

        A test that had failed because of a race is then run several times, since it may pass by
        luck.
        """
        trials, system = _system_of(item)
        if system.require_copy("A fix").lacks_patch:
            cluster = item.funcargs["cluster"]
            assert isinstance(cluster, Cluster)
            fault = ApplyFix(system, self._plan.fix, self._plan.unsaved)
            self._note(rehearse_fix(fault, trials, cluster.trial))
        elif self._move is None:
            self._note(Move(result=MoveResult.NO_DATA))
        for _ in range(self._plan.runs.get(item.nodeid, 1) - 1):
            item.runtest()
            trials.raise_harm()

    def _note(self, move: Move) -> None:
        self._move = move
        self._folder.add_move(gate.mask_data(move))
        if not move.is_safe:
            raise InvalidTrial(move.reason)

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_makereport(
        self, item: pytest.Item
    ) -> Generator[None, pytest.TestReport, pytest.TestReport]:
        """Let the next test reuse an unharmed copy to which a suggested compose fix was applied."""
        report = yield
        if report.when == "call" and report.passed:
            _keep_unharmed_copy(*_system_of(item))
        return report

    @pytest.hookimpl(wrapper=True)
    def pytest_runtest_protocol(self, item: pytest.Item) -> Generator[None, object, object]:
        """Stop the pytest run that tries a suggested fix if the fix may harm a copy's data."""
        result = yield
        if self._move is None or not self._move.is_safe:
            item.session.shouldfail = "the fix is not shown to be safe"
        return result


def _system_of(item: pytest.Item) -> tuple[Trials, ComposeSystem]:
    trials = item.stash[CLUSTER_TEST].trials
    assert trials is not None, "only tests with a cluster run again"
    assert isinstance(trials.system, ComposeSystem), "they have failed on a copy"
    return trials, trials.system


def _keep_unharmed_copy(trials: Trials, system: ComposeSystem) -> None:
    """Let the next test reuse a copy whose only faults were reboots, or compose's `down` and `up`.

    The copy's health is still checked before that test gets it.
    """
    own = (trial for trial in trials.made if trial not in trials.asides)
    kinds = {period.kind for trial in own for period in trial.history.faults}
    copy = system.require_copy("A fix")
    if kinds and kinds <= _ORDINARY_EVENTS and copy.version is copy.first_version:
        system.disks.accept_state()
