"""A missing log, or a limit of a container, gives neither a false pass nor a false failure."""

import pytest

from straybit import InvalidTrial, TrialFailed
from straybit.chaos.instruments import InstrumentedSystem
from straybit.chaos.trial.late_harm import LateHarmWatch
from straybit.chaos.trial.trials import Trials

from .test_own_system import Shop, after_the_flip, trial


class Containers(Shop, InstrumentedSystem):
    """The receiver has no log."""

    steady_s = 0.0
    limits = ()

    def missing_logs(self, nodes, check=None):
        return [] if check == "md5" else ["gossip-2"]

    def limits_reached(self, since):
        return self.limits


@pytest.fixture
def shop(cluster):
    """A system without faults."""
    return Containers(cluster)


def test_only_an_expectation_that_needs_the_log_is_an_error(shop):
    """The others pass or fail as usual."""
    one = trial(shop)
    assert "there is no log of gossip-2" in one.play().why
    one.expect_outcome("MASKED", "DETECTED")
    with pytest.raises(TrialFailed):
        one.expect_detected(by="md5")
    with pytest.raises(InvalidTrial, match="expect_detected needs the log of gossip-2"):
        one.expect_detected()
    for outcome in ("MASKED", "DETECTED"):
        with pytest.raises(InvalidTrial, match="expect_outcome needs the log of gossip-2"):
            one.expect_outcome(outcome)


def test_wrong_data_fails_without_a_log(shop):
    """No log line could excuse it."""
    shop.state = after_the_flip(shop, {"gossip-2": {"price": 5}}, {"gossip-2": {"price": 7}})
    with pytest.raises(TrialFailed, match="price = 7"), trial(shop) as one:
        one.expect_detected()


def test_a_trial_that_reaches_a_limit_has_no_verdict(shop):
    """The limit is the reason."""
    with pytest.raises(InvalidTrial, match="INVALID: db is full"), trial(shop):
        shop.limits = ["db is full"]


def test_a_limit_is_no_late_harm(shop):
    """The last fault is not blamed."""
    shop.trials = Trials(shop, late_harm=LateHarmWatch())
    trial(shop).play()
    shop.limits = ["db is full"]
    shop.steady = lambda: ["db does not answer"]
    with pytest.raises(InvalidTrial, match="db is full"):
        shop.trials.raise_harm()
