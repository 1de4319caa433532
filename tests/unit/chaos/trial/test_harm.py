"""Harm fails a trial unless the test names it, and a trial can look for more after its block."""

import math

import pytest

from straybit import TrialFailed
from straybit.chaos.errors import UnsupportedError
from straybit.chaos.trial.states import Lacking
from straybit.chaos.trial.trial import Trial
from straybit.chaos.trial.trials import Trials
from straybit.target import Answer, Notice

from .test_own_system import FLIP, Shop, after_the_flip

RIGHT = {"gossip-2": {"price": 5}}
WRONG = {"gossip-2": {"price": 7}}


@pytest.fixture
def shop(cluster):
    """A system that logs a bad checksum, and keeps the right price."""
    shop = Shop(cluster)
    shop.state = lambda: RIGHT
    shop.notices = lambda: [
        Notice(by="crc", service="gossip-2", at=receipt.sent) for receipt in cluster.proxy.book
    ]
    return shop


@pytest.fixture
def trials(shop):
    """The trials of a test, whose failures wait for its end."""
    shop.trials = Trials(shop, unnamed={})
    return shop.trials


def break_for(shop, seconds):
    until = shop.backend.clock.now() + seconds
    shop.steady = lambda: ["no quorum"] if shop.backend.clock.now() < until else []


@pytest.mark.parametrize(
    ("method", "result", "outcome", "cause"),
    [
        ("state", WRONG, "NOTICED", "price = 7 instead of 5"),
        ("state", {"gossip-2": Lacking({"a line": 5})}, "NOTICED", "has lost a line: 5"),
        ("steady", ["no quorum"], "DEGRADED", "no quorum"),
    ],
)
def test_harm_fails_although_a_check_noticed_the_flip(shop, trials, method, result, outcome, cause):
    """Naming the outcome accepts the harm, but does not make `expect_recovered` true."""
    setattr(shop, method, after_the_flip(shop, getattr(shop, method)(), result))
    with trials(FLIP) as trial:
        trial.expect_detected(by="crc")
    assert cause in str(trials.unnamed[trial])
    trial.expect_outcome(outcome)
    assert not trials.unnamed
    with pytest.raises(TrialFailed, match=cause):
        trial.expect_recovered()


@pytest.mark.parametrize(("state", "fails_again"), [(RIGHT, False), (WRONG, True)])
def test_a_missing_recovery_is_raised_only_once(shop, trials, state, fails_again):
    """A test may catch the failure of `expect_recovered`, but that accepts no other harm."""
    with trials(FLIP) as trial:
        break_for(shop, math.inf)
        shop.state = lambda: state
    with pytest.raises(TrialFailed, match="no quorum"):
        trial.expect_recovered()
    assert (trial in trials.unnamed) is fails_again


def test_a_request_that_fails_during_the_fault_is_no_harm(shop):
    """The outcome is DEGRADED, too, but the system recovers."""
    shop.notices = list
    shop.drive = lambda link: shop.backend.proxy.flow() or [Answer(request="GET /", lost=True)]
    assert Trial(shop, FLIP).play().outcome == "DEGRADED"


def test_a_longer_limit_resumes_the_wait(shop, trials):
    """The trial itself gives up after twice its budget."""
    with trials(FLIP) as trial:
        break_for(shop, 30)
    assert trial in trials.unnamed
    trial.expect_recovered(within_s=40)
    assert not trials.unnamed
    assert 28 < trial.record.phases.recovered_s < 31


@pytest.mark.parametrize(("taken", "waited_s"), [(0.0, 10), (0.5, 20), (0.99, 40)])
def test_a_busy_machine_gets_more_time_and_then_fails(shop, cluster, taken, waited_s):
    """The wait grows in proportion to the load."""
    cluster.taken = taken
    with pytest.raises(TrialFailed, match="no quorum"), Trial(shop, FLIP) as trial:
        break_for(shop, math.inf)
    assert trial.history.ended - trial.history.reverted == pytest.approx(waited_s, abs=0.5)


def test_watching_after_the_block_finds_late_damage(shop, cluster):
    """The trial is judged again."""
    with Trial(shop, FLIP) as trial:
        pass
    due = cluster.clock.now() + 5
    shop.state = lambda: RIGHT if cluster.clock.now() < due else WRONG
    trial.watch(1)
    with pytest.raises(TrialFailed, match="NOTICED"):
        trial.watch(5)


def test_a_relapse_fails_a_limit_that_was_met(shop):
    """The recovery ends with the last relapse."""
    with Trial(shop, FLIP) as trial:
        pass
    trial.expect_recovered(within_s=1)
    break_for(shop, 3)
    with pytest.raises(TrialFailed, match="expected within 1 s\nThe last problem: no quorum"):
        trial.watch(5)


def test_a_trial_cannot_watch_after_the_next_one(trials):
    """It would take the other's harm for its own."""
    first = trials(FLIP)
    first.play()
    trials(FLIP).play()
    with pytest.raises(UnsupportedError, match="before the next fault"):
        first.watch(1)
