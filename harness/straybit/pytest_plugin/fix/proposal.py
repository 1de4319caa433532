"""Merge the failures of a run into one fix, have it tried, and save it if it is safe."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, suppress
from pathlib import Path

import msgspec
import pytest
from msgspec.structs import replace

from straybit.backends import BackendError
from straybit.backends.containers.engine import find_engine
from straybit.backends.temporary import temporary_folder
from straybit.causes.fix import Fix
from straybit.causes.kinds import CauseKind
from straybit.chaos.errors import TargetError
from straybit.journal.fixes import Move, MoveResult, RepeatedTest, TriedFix
from straybit.journal.records import Explanation, PytestResult, SuiteTest
from straybit.journal.suite import FAILED, NOT_RUN
from straybit.pytest_plugin.commands import locate_test
from straybit.pytest_plugin.fix.evidence import FixEvidence, list_causes
from straybit.pytest_plugin.fix.failures import EVIDENCE
from straybit.pytest_plugin.fix.plan import Plan, PlanFolder
from straybit.pytest_plugin.fix.second_run import SecondRun, run_again
from straybit.report.suite.answer import finding_of
from straybit.report.suite.fix import find_fix, find_unsaved
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.next_up import PatchedFiles
from straybit.targets.compose.patching.offer import Offer, prepare_offer, remove_offer

RUNS_OF_A_RACE = 3
_RACES = frozenset({CauseKind.STARTS_TOO_EARLY, CauseKind.STARTS_BEFORE_OWNER})
"""The causes that are races. A test that has failed for one of them may pass by luck."""


class Proposal:
    """One fix of the compose files for all tests of a run that failed on the same application."""

    def __init__(self, config: pytest.Config, tests: Sequence[SuiteTest]) -> None:
        self._config = config
        self._evidence = _read_evidence(config, tests)
        self._failed = [
            _unmask(test, self._evidence) for test in tests if test.id in self._evidence
        ]
        self.fix = find_fix(self._failed)
        """The changes that the failures call for. It is empty if none changes a compose file."""

    def try_out(self) -> TriedFix:
        """Try a suggested compose fix on a copy, and save its patch and script if it proves safe.

        Ctrl-C ends the attempt without a verdict.
        """
        began = time.monotonic()
        try:
            remove_offer()
            tried = self._try_out()
        except KeyboardInterrupt:
            with suppress(OSError):
                remove_offer()
            tried = TriedFix(move=_no_verdict("you have interrupted the trial of the fix"))
        except (BackendError, TargetError, OSError) as error:
            tried = TriedFix(move=_no_verdict(str(error)))
        return replace(tried, took_s=round(time.monotonic() - began, 3))

    def _try_out(self) -> TriedFix:
        offer = self._prepare_offer()
        if not offer.fix.changes:
            move = _no_verdict("straybit cannot write these changes into your compose files")
            return TriedFix(move=move, instructions=tuple(offer.describe()))
        causes = {test.id: _list_mended(test, offer.fix) for test in self._failed}
        causes = {test: own for test, own in causes.items() if own}
        runs = {test: _count_runs(own) for test, own in causes.items()}
        second = self._run_again(offer, runs)

        results = {test.id: test for test in second.tests}
        repeated = (_judge(test, results.get(test), causes[test], runs[test]) for test in runs)
        move = _choose_move(second)
        tried = TriedFix(move=move, tests=tuple(repeated) if move.is_safe else ())
        if not tried.is_offered:
            return tried
        offer.save()
        return replace(
            tried, instructions=tuple(offer.describe()), is_partial=self._is_partial(offer)
        )

    def _prepare_offer(self) -> Offer:
        evidence = next(iter(self._evidence.values()))
        with closing(find_engine()) as engine:
            application = Application(engine, evidence.target)
            if application.project != evidence.project:
                raise TargetError(f"only your fixtures lead to the project {evidence.project}")
            return prepare_offer(application, self.fix, find_unsaved(self._failed))

    def _run_again(self, offer: Offer, runs: dict[str, int]) -> SecondRun:
        config = self._config
        tests = [locate_test(config, test, Path(self._evidence[test].path)) for test in runs]
        with temporary_folder("fix") as path:
            patch = PatchedFiles(
                paths=tuple(_write_files(offer, path)), services=offer.fix.services
            )
            folder = PlanFolder(path)
            folder.write_plan(Plan(patch=patch, fix=offer.fix, unsaved=offer.unsaved, runs=runs))
            try:
                return run_again(config, folder, tests)
            except KeyboardInterrupt:
                if harmful := [move for move in folder.read_moves() if move.is_harmful]:
                    return SecondRun(moves=harmful, tests=(), last_line="")  # that much is known
                raise

    def _is_partial(self, offer: Offer) -> bool:
        causes = (cause for test in self._failed for cause in list_causes(finding_of(test)))
        return bool(offer.patch.refused) or any(one.remedy and not one.changes for one in causes)


def _read_evidence(config: pytest.Config, tests: Sequence[SuiteTest]) -> dict[str, FixEvidence]:
    """Return the data from which a compose fix is derived, for each failed test by its id.

    If the run tests several applications, only one is chosen: the first with a failure that a
    change of its compose files could fix.
    """
    exported = config.stash[EVIDENCE]
    failed = [test.id for test in tests if test.status == FAILED and test.id in exported]
    evidence = {test: msgspec.convert(exported[test], FixEvidence) for test in failed}
    with_changes = (
        one for one in evidence.values() if any(cause.changes for cause in list_causes(one.finding))
    )
    project = next((one.project for one in with_changes), None)
    return {test: one for test, one in evidence.items() if one.project == project}


def _unmask(test: SuiteTest, evidence: Mapping[str, FixEvidence]) -> SuiteTest:
    result = PytestResult(status=FAILED, finding=evidence[test.id].finding)
    return replace(test, results=(result,), unsaved=evidence[test.id].unsaved)


def _list_mended(test: SuiteTest, fix: Fix) -> list[Explanation]:
    """Return the diagnosed causes of a test's failure that a suggested compose fix would remove."""
    causes = list_causes(finding_of(test))
    return [cause for cause in causes if any(change in fix.changes for change in cause.changes)]


def _count_runs(causes: Sequence[Explanation]) -> int:
    return RUNS_OF_A_RACE if any(cause.kind in _RACES for cause in causes) else 1


def _write_files(offer: Offer, folder: Path) -> Iterator[tuple[str, str]]:
    """Write the compose files with a suggested fix into a folder.

    For each, yield the path of the user's own file and that of the patched one.
    """
    for number, (name, content) in enumerate(offer.patch.files.items()):
        path = folder / f"{number}-{Path(name).name}"
        path.write_bytes(content)
        yield str(offer.root / name), str(path)


def _choose_move(second: SecondRun) -> Move:
    """Return the worst result, such as lost data, of applying a suggested compose fix to copies.

    If the fix was applied to no copy, the result is "no verdict", with the first reason that a test
    gave.
    """
    if second.moves:
        return min(second.moves, key=lambda move: list(MoveResult).index(move.result))
    reasons = (test.reason for test in second.tests if test.reason)
    return _no_verdict(next(reasons, f"the second run of pytest ended with `{second.last_line}`"))


def _judge(
    id: str, test: SuiteTest | None, causes: Sequence[Explanation], runs: int
) -> RepeatedTest:
    """Return the result of running a failed test again with straybit's suggested compose fix.

    If the test fails again, only the kinds of the old and the new causes are compared, since
    secrets are masked in the second run's report.
    """
    if test is None or test.status == NOT_RUN:
        return RepeatedTest(id=id, status=NOT_RUN, runs=runs, reason="it has not run again.")
    if test.status != FAILED:
        return RepeatedTest(id=id, status=test.status, runs=runs, reason=test.reason)
    finding = finding_of(test)
    kinds = {cause.kind for cause in list_causes(finding)}
    is_unchanged = not kinds or all(cause.kind in kinds for cause in causes)
    return RepeatedTest(
        id=id, status=FAILED, runs=runs, reason=finding.sentence, is_unchanged=is_unchanged
    )


def _no_verdict(reason: str) -> Move:
    first_line = reason.partition("\n")[0]
    return Move(result=MoveResult.NO_VERDICT, reason=f"{first_line.rstrip('.')}.")
