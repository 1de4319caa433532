"""A test's own probe that checks several nodes, and names none of them."""

import pytest

from straybit import InvalidTrial, Kill, Step, Toxic, TrialFailed
from straybit.chaos.checkers.findings import TrialFindings
from straybit.chaos.storm.verdicts import judge_round
from straybit.journal.storms import RoundVerdict, StormRound
from straybit.targets.reference.system import ClusterSystem

PAIR = ("gossip-1", "gossip-2")
BOTH = [Kill(node) for node in PAIR]


def watch(cluster, nodes, line="a node is down", *, lingers_s=0.0):
    """Use a probe that fails while one of these nodes is away, and for `lingers_s` afterwards."""
    broken_until = -1.0

    def probe(_):
        nonlocal broken_until
        if not all(map(cluster.in_service, nodes)):
            broken_until = cluster.clock.now() + lingers_s
            return [line]
        return [line] if cluster.clock.now() < broken_until else []

    cluster.use_system(ClusterSystem(cluster, steady=probe))


@pytest.mark.parametrize("plan", [BOTH, [Kill("eu")]], ids=["two", "group"])
def test_it_passes_and_says_what_it_cannot_confirm(simulated, plan):
    """The trial does not wait for a name that will never come."""
    watch(simulated, PAIR)
    trial = simulated.trial(*plan)
    trial.play()
    trial.expect_recovered()
    assert trial.record.unconfirmed[:2] == PAIR
    assert "cannot confirm each node's return" in trial.record.why
    assert trial.record.phases.recovered_s is not None
    assert trial.history.reverted - trial.started_at < 5


def test_a_single_outage_needs_no_name(simulated):
    """Nothing else can have caused the problem."""
    watch(simulated, PAIR)
    trial = simulated.trial(Kill("gossip-1"))
    trial.play()
    trial.expect_recovered()
    assert not trial.record.unconfirmed
    assert "cannot confirm" not in trial.record.why


@pytest.mark.parametrize(
    ("lingers_s", "failure"), [(4, "recovered after"), (1000, "did not recover")]
)
def test_a_problem_that_outlasts_the_budget_fails(simulated, lingers_s, failure):
    """The shared symptom times the recovery like any other."""
    watch(simulated, PAIR, lingers_s=lingers_s)
    with pytest.raises(TrialFailed, match=failure):  # noqa: PT012 - either line may raise
        trial = simulated.trial(*BOTH)
        trial.play()
        trial.expect_recovered(within_s=2)


@pytest.mark.parametrize("line", ["gossip-1 is down", "GOSSIP-1 is down", "shop-gossip-1-1 exited"])
def test_a_line_about_one_node_is_not_shared(simulated, line):
    """It may spell the name in its own way. The message has the remedy."""
    watch(simulated, ["gossip-1"], line)
    trial = simulated.trial(*BOTH)
    trial.play()
    with pytest.raises(InvalidTrial, match=r"no probe named gossip-2,.* must name each node"):
        trial.expect_recovered()


@pytest.mark.parametrize(
    ("plan", "lingers_s"),
    [
        ([Step(Kill("gossip-1"), for_s=1), Step(Kill("gossip-2"), for_s=4)], 0),
        ([Step(Kill("gossip-1"), for_s=1), Kill("gossip-2")], 0),
        ([Step(Kill("gossip-1"), for_s=1), Step(Kill("gossip-2"), at_s=1, for_s=1)], 3),
        ([Step(Kill("gossip-1"), for_s=1), Step(Kill("gossip-2"), at_s=1)], 3),
    ],
    ids=["outlasts", "outlasts-to-the-end", "during-recovery", "during-recovery-to-the-end"],
)
def test_a_probe_that_is_blind_to_one_node_has_no_verdict(simulated, plan, lingers_s):
    """It passes while that node is down, or the other node was only still recovering."""
    watch(simulated, ["gossip-1"], lingers_s=lingers_s)
    trial = simulated.trial(*plan)
    trial.play()
    with pytest.raises(InvalidTrial, match="no probe named gossip-2,"):
        trial.expect_recovered(within_s=30)


def test_a_probe_that_never_fails_has_no_verdict(simulated):
    """There is no symptom to share."""
    watch(simulated, [])
    trial = simulated.trial(*BOTH)
    trial.play()
    with pytest.raises(InvalidTrial, match="did not notice the outage of gossip-1, gossip-2"):
        trial.expect_recovered()


def test_a_problem_that_a_toxic_may_have_caused_is_not_shared(simulated):
    """Such a probe may see no node at all."""
    watch(simulated, PAIR)
    latency = Toxic("latency", "gossip-3:gossip-1", latency=1)
    trial = simulated.trial(latency, *(Step(kill, at_s=2, for_s=1) for kill in BOTH))
    trial.play()
    with pytest.raises(InvalidTrial, match="no probe named gossip-1, gossip-2,"):
        trial.expect_recovered()


def test_a_round_of_a_storm_needs_a_symptom_of_each_node(simulated):
    """Its summary has no place for a recovery that is only partly confirmed."""
    watch(simulated, PAIR)
    trial = simulated.trial(*BOTH)
    trial.play()
    kinds = {period.name: "Kill" for period in trial.history.faults}
    begun = StormRound(number=1, plan="", verdict=RoundVerdict.UNPROVEN)
    judged = judge_round(begun, TrialFindings(trial.history), kinds=kinds, zero=0)
    assert (judged.verdict, judged.recovery) == (RoundVerdict.UNPROVEN, None)
    assert "cannot confirm each node's return" in judged.reason
