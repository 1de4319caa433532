"""Verdicts of a user's own scenarios, on virtual time: nothing is green without proof."""

import pytest

from straybit import BitFlip
from straybit.journal.records import Alarm, Verdict
from straybit.search.scenarios.july_2008.play import July
from straybit.search.scenarios.scenario import scenario
from straybit.target import QUIET_S
from straybit.targets.reference.virtual.clock import SimClock
from straybit_nodes.topology import Topology

THREE = Topology.gossip_only(3)
ALARM = Alarm(name="gossip-alarm", culprit="gossip-3", at_s=1.0)
FLIP = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)


@pytest.fixture
def verdict(play):
    """Plays a function as a scenario, undefended, and returns verdict and reasons."""

    def judge(function):
        result = play(
            scenario("mine")(function),
            topology=THREE,
            folder=function.__name__,
            budgets={"recovered": 0.5},
        )
        return result.verdict, result.reasons, [e.detail for e in result.expectations if not e.met]

    return judge


@pytest.mark.slow
def test_a_trial_that_was_never_recorded_leaves_no_verdict(verdict):
    """A scenario that does not record its trial has no verdict, whatever it expects of clients."""

    def forgets(run):
        with run.trial("t1", FLIP, drive=True):
            pass
        run.trial("never begun", FLIP)
        run.expect("clients feel nothing", True)

    why = "trial t1 was started but not recorded: write run.record(trial.finish()) in the scenario"
    assert verdict(forgets) == (Verdict.NO_VERDICT, (why,), [])


def test_a_scenario_that_raises_leaves_no_trial_running(verdict):
    """Its workload would load the machine during the next run. `play` finds any toxic left."""
    trials = []

    def raises(run):
        trials.append(run.trial("t1", FLIP, drive=True))
        trials[0].begin()
        raise LookupError("a mistake")

    result, reasons, _ = verdict(raises)
    assert result is Verdict.NO_VERDICT
    assert "LookupError: a mistake" in reasons[0]
    assert trials[0].released_at is not None


@pytest.mark.slow
def test_a_trial_that_spreads_fails_a_run_that_says_nothing_of_it(verdict):
    """If every server accepts the damage,
    the run passes only if its scenario expected that outcome.
    """

    def silent(run):
        with run.trial("t1", FLIP, drive=True) as trial:
            pass
        run.record(trial.record)

    def expecting(run):
        with run.trial("t1", FLIP, drive=True) as trial:
            trial.expect_outcome("SPREAD")
        run.record(trial.record)

    what, reasons, (missed,) = verdict(silent)
    assert (what, reasons) == (Verdict.NOT_MET, ())
    assert missed.startswith("t1 ended SPREAD: ")
    assert verdict(expecting) == (Verdict.MET, (), [])


def test_an_invalid_trial_leaves_no_verdict_whatever_was_missed(verdict):
    """A flip that was never delivered gives no verdict,
    even if the scenario reports an unmet expectation.
    """

    def never(run):
        with run.trial(
            "t1", BitFlip("gossip-1:gossip-2", message="failed", field="owner", bit=0)
        ) as trial:
            pass
        run.record(trial.record)
        run.expect("it is noticed", False)

    end, (reason,), *_ = verdict(never)
    assert end is Verdict.NO_VERDICT
    assert reason.startswith("1 trial without a verdict (t1): no message matched ")


class BusyWatch:
    """Says that the machine was busy."""

    excuse, overload, late_s = "other programs took 60% of the processors", "", 0.0
    taken = 0.6

    def __enter__(self):
        return self

    def __exit__(self, *_):
        return None


@pytest.mark.slow
def test_a_july_that_a_busy_host_spoiled_has_no_verdict(play, monkeypatch):
    """The run watches the machine and blames it before the trial is judged.

    The other findings are still recorded.
    """
    monkeypatch.setattr(SimClock, "watch_host", lambda *_: BusyWatch())
    monkeypatch.setattr(July, "may_be_host_fault", True)
    monkeypatch.setattr(July, "watch", lambda *_: None)  # the aftermath would only take time
    monkeypatch.setattr(
        "straybit.search.scenarios.july_2008.play.gossip_alarms", lambda *_, **__: (ALARM,)
    )
    result = play("july-2008", defences="2008")
    assert result.verdict is Verdict.NO_VERDICT
    control = result.trials[0].phases
    assert control.reverted_s > QUIET_S  # what a control may cause has time to appear
    assert control.recovered_s is not None
    assert result.alarms == (ALARM,)
    assert len(result.expectations) == 7
    assert result.faults[0].why.startswith(BusyWatch.excuse)


@pytest.mark.slow
def test_a_july_that_loses_requests_before_the_flips_has_no_verdict(play, monkeypatch):
    """Later losses are not necessarily caused by the flips."""
    steady_state = July.run_baseline
    monkeypatch.setattr(July, "run_baseline", lambda july, load: (steady_state(july, load)[0], 0.9))
    result = play("july-2008", defences="2008")
    assert (result.verdict, result.faults) == (Verdict.NO_VERDICT, ())
    assert result.host  # so it is played again
    assert "90% of the requests succeeded in the worse region" in result.reasons[0]
