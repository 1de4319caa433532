"""What a run holds back until its fix is tried, and how it reads the results of the second run."""

from straybit.causes.kinds import CauseKind
from straybit.causes.records import Cause, Defect, Remedy
from straybit.causes.starts import no_restart_policy
from straybit.chaos.errors import TrialFailed
from straybit.journal.fixes import Move, MoveResult
from straybit.journal.records import Finding, PytestResult, SuiteTest
from straybit.pytest_plugin.fix.evidence import POINTER, hold_back_remedies
from straybit.pytest_plugin.fix.proposal import _choose_move, _judge
from straybit.pytest_plugin.fix.second_run import SecondRun
from straybit.report.console.failure import describe_finding, record_cause
from straybit.report.suite.saving_steps import TITLE

NO_POLICY = no_restart_policy(["web"])
NO_SYNC = Cause(kind=CauseKind.UNSYNCED_FILE, evidence="it never syncs.", remedy=Remedy("sync."))


def test_a_message_keeps_only_the_remedies_that_no_fix_tries():
    """The short answer still gets them all."""
    failure = TrialFailed("It is down.")
    steps = f"{TITLE}:\n    docker cp"
    defect = Defect(sentence="Nothing comes back.", risk="no recovery", advice=[NO_POLICY, steps])
    failure.add_advice(NO_POLICY, NO_SYNC, steps, defect)

    hold_back_remedies(failure)

    assert f"To prevent it: {POINTER}" in str(failure)
    assert "To prevent it: sync." in str(failure)
    assert "unless-stopped" not in str(failure)
    assert "docker cp" not in str(failure)
    assert "unless-stopped" in describe_finding(failure).explanations[0].remedy


def test_harm_to_one_copy_outweighs_the_others():
    """Each test may have a copy of its own."""
    kept, lost = (Move(result=one) for one in (MoveResult.KEEPS_DATA, MoveResult.LOSES_DATA))
    assert _choose_move(SecondRun(moves=[kept, lost, kept], tests=(), last_line="")) == lost


def test_passing_tests_without_a_move_have_no_verdict():
    """Only the comparison of the old data shows that a fix is safe."""
    second = SecondRun(moves=[], tests=[SuiteTest(id="a", status="passed")], last_line="1 passed")
    assert _choose_move(second).result is MoveResult.NO_VERDICT


def test_a_fix_has_helped_a_failed_test_only_if_another_cause_is_left():
    """A failure without any known cause shows no progress."""

    def is_unchanged(*causes):
        finding = Finding(sentence="It failed.", explanations=tuple(map(record_cause, causes)))
        result = PytestResult(status="failed", finding=finding)
        test = SuiteTest(id="a", status="failed", results=(result,))
        return _judge("a", test, [record_cause(NO_POLICY)], 1).is_unchanged

    assert is_unchanged(NO_POLICY, NO_SYNC)
    assert is_unchanged()
    assert not is_unchanged(NO_SYNC)
