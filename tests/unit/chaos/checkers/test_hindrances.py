"""A slow service has no verdict, and neither has one behind the seal. A broken one still fails."""

import pytest

from straybit.causes.wording import describe_advice
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.checkers.record import judge_history
from straybit.chaos.history.hindrances import Hindrance, HindranceKind
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.problems import Problem, ProblemKind
from straybit.chaos.history.records import MachineLoad, ProbeResult, ProbeRound
from straybit.lost_time import LostTime
from straybit.outcome import Outcome
from straybit.target import Exit
from straybit.targets.compose.containers.activity import has_working_thread
from straybit.targets.compose.evidence.remedies import explain_history

from ..histories import REVERTED, outage_history, outage_period, reading

OVERLOAD = "the processors were fully busy"
BUSY = MachineLoad(overload=OVERLOAD, losses=(LostTime(0.0, 500.0, 0.5),))
BRIEFLY_BUSY = MachineLoad(overload=OVERLOAD, losses=(LostTime(REVERTED, REVERTED + 5, 0.5),))

SILENT = Problem.down("web", "does not listen on port 80")
ERROR = Problem(ProblemKind.FAILED_REQUEST, "GET / fails on web", "web")

STARTING = Hindrance("web", HindranceKind.STARTING)
NEW_CALL = Hindrance("web", HindranceKind.NEW_BLOCKED_CALL, "web", ("packages.test",))
OLD_CALL = Hindrance("web", HindranceKind.OLD_BLOCKED_CALL, "web", ("telemetry.test",))


def asked(at_s, *problems, took_s=0.1):
    began = REVERTED + at_s
    result = ProbeResult("callers", began, began + took_s, problems, dependent="web")
    return ProbeRound(TrialStage.RECOVERY, (result,))


def after_restart(*probes, **facts):
    """Return a history in which both b and web were restarted, with a budget of 30 s."""
    history = outage_history(
        probes=probes, faults=[outage_period(services=("b", "web"))], dependents=("web",), **facts
    )
    history.budgets["recovered"] = 30.0
    return history


def advice_on(history):
    advice = explain_history(history, [Risk.NO_RECOVERY], processes={}, groups={})
    return "\n".join(describe_advice(advice))


def test_a_service_that_is_still_starting_on_a_busy_machine_has_no_verdict():
    """The measured load alone would explain only 60 s."""
    record = judge_history(after_restart(asked(90, SILENT), load=BUSY, hindrances=(STARTING,)))
    assert record.outcome is Outcome.INVALID
    assert record.why.startswith(f"web was still starting, and {OVERLOAD}")


@pytest.mark.parametrize(
    ("problem", "facts"),
    [
        pytest.param(SILENT, {"hindrances": ()}, id="it sleeps"),
        pytest.param(SILENT, {"load": MachineLoad()}, id="it spins on an idle machine"),
        pytest.param(SILENT, {"load": BRIEFLY_BUSY}, id="the load has passed"),
        pytest.param(SILENT, {"exits": (Exit(service="web", status=1, t=50.0),)}, id="it exits"),
        pytest.param(ERROR, {}, id="it answers with an error"),
        pytest.param(Problem.down("b", "is not running"), {}, id="another node fails"),
    ],
)
def test_a_service_that_does_not_come_back_fails_on_a_busy_machine(problem, facts):
    """Each case lacks one piece of the evidence."""
    history = after_restart(asked(90, problem), **{"load": BUSY, "hindrances": (STARTING,)} | facts)
    assert judge_history(history).outcome is Outcome.DEGRADED


@pytest.mark.parametrize(
    ("earlier", "took_s", "load", "outcome"),
    [
        ([asked(52), asked(80)], 6, BUSY, Outcome.INVALID),
        ([asked(52), asked(80)], 6, BRIEFLY_BUSY, Outcome.DEGRADED),
        ([asked(52), asked(80)], 0.1, BUSY, Outcome.DEGRADED),
        ([asked(70), asked(80)], 6, BUSY, Outcome.DEGRADED),
        ([asked(52), asked(70, ERROR), asked(80, ERROR)], 6, BUSY, Outcome.DEGRADED),
    ],
    ids=["timeout", "timeout without load", "quick error", "late anyway", "hangs for good"],
)
def test_only_a_timeout_under_load_is_excused_after_good_answers(earlier, took_s, load, outcome):
    """The first case is from a run at a load of 39 on two cores."""
    history = after_restart(asked(44, SILENT), *earlier, asked(98, ERROR, took_s=took_s), load=load)
    assert judge_history(history).outcome is outcome


def test_a_service_that_has_not_come_up_gets_no_advice_about_reconnecting():
    """One that answers with an error does."""
    assert "connect again" not in advice_on(after_restart(asked(31, SILENT)))
    assert "raise `recovered`" in advice_on(after_restart(asked(31, SILENT)))
    assert "connect again" in advice_on(after_restart(asked(1, SILENT), asked(31, ERROR)))


def test_a_new_blocked_call_leaves_no_verdict():
    """The machine is not to blame, so another attempt would not help."""
    record = judge_history(after_restart(asked(31, SILENT), hindrances=(NEW_CALL,)))
    assert (record.outcome, record.host) == (Outcome.INVALID, False)
    assert "packages.test" in record.why
    assert "`may_call`" in record.why


@pytest.mark.parametrize(
    ("problem", "facts"),
    [
        pytest.param(SILENT, {"hindrances": (OLD_CALL,)}, id="it had worked without that host"),
        pytest.param(ERROR, {}, id="it is up, and answers wrongly"),
        pytest.param(SILENT, {"states": [reading(missing="a")]}, id="data is lost"),
        pytest.param(SILENT, {"exits": (Exit(service="c", status=1, t=20.0),)}, id="c crashes"),
    ],
)
def test_the_seal_excuses_nothing_else(problem, facts):
    """The advice still names the blocked host."""
    history = after_restart(asked(31, problem), **{"hindrances": (NEW_CALL,)} | facts)
    assert judge_history(history).outcome is not Outcome.INVALID
    assert "Possible cause: the seal of the copy has blocked" in advice_on(history)
    assert "connect again" not in advice_on(history)


@pytest.mark.parametrize(
    ("row", "is_work"),
    [(("8", "7", "Rl"), True), (("9", "8", "D"), True), (("20", "1", "R"), False)],
)
def test_only_the_program_of_a_container_counts_as_work(row, is_work):
    """A `healthcheck` has another parent."""
    assert has_working_thread([("7", "1", "Ss"), ("8", "7", "Sl"), row], "7") is is_work
