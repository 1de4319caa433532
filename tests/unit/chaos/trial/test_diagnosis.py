"""The experiments that find a cause are the last phase of a trial, and no part of its message."""

import pytest

from straybit import TrialFailed
from straybit.backends import BackendError
from straybit.causes import starts
from straybit.chaos.checkers.data.protocol import Risk
from straybit.chaos.examiner import Examiner
from straybit.chaos.faults.fault import Fault
from straybit.chaos.faults.plan import BoundStep
from straybit.chaos.history.records import WriteTrace
from straybit.chaos.instruments import InstrumentedSystem
from straybit.chaos.trial.lifecycle import TrialState
from straybit.chaos.trial.trials import Trials

LEFTOVER = starts.leftover_file("web", ["/run/web.pid"])


class Shop(InstrumentedSystem, Examiner):
    """Its service stays down after a fault, until an experiment repairs it."""

    def __init__(self, cluster):
        self.backend = cluster
        self.problems = []
        self.events = []
        self.error = None
        self.trials = Trials(self, budgets={"recovered": 0.1}, unnamed={})

    def steady(self):
        return list(self.problems)

    def trace_writes(self, history):
        self.events.append("trace")
        return WriteTrace()

    def experiment(self, history):
        self.events.append(self.trials.running.state)
        self.problems.clear()
        if self.error:
            raise self.error
        return LEFTOVER

    def explain_risks(self, history, risks):
        return filter(None, [history.faults[-1].obstacle])

    def play(self):
        trial = self.trials(plan=[BoundStep(Crash(self))])
        trial.play()
        return trial

    def fail(self):
        trial = self.play()
        with pytest.raises(TrialFailed) as raised:
            trial.expect_recovered()
        return trial, raised.value


class Crash(Fault):
    name = "Crash()"
    services = ("web",)
    is_outage = True

    def __init__(self, shop):
        self.examiners = (shop,)
        self._shop = shop

    def apply(self):
        self._shop.problems = ["web is down"]

    def receipts(self):
        return ["web has stopped"]

    def revert(self):
        pass


@pytest.fixture
def shop(cluster):
    return Shop(cluster)


def test_the_experiments_come_last_and_change_no_verdict(shop):
    """The writes are traced first, since an experiment may destroy that evidence."""
    trial, failure = shop.fail()
    record = trial.record
    assert shop.events == []

    shop.trials.investigate(failure)

    assert shop.events == ["trace", TrialState.EXPERIMENTING]
    assert (trial.state, trial.record) == (TrialState.JUDGED, record)
    shop.trials.add_advice(failure)
    assert "web does not start with the leftover file /run/web.pid" in str(failure)


def test_composing_a_message_touches_nothing(shop):
    """Without the phase, it has no cause."""
    _, failure = shop.fail()
    shop.trials.add_advice(shop.trials.first_unaccepted(failure))
    assert (shop.events, shop.problems) == ([], ["web is down"])
    assert "leftover" not in str(failure)


def test_an_accepted_risk_gets_no_experiments(shop):
    """Nobody would read their result."""
    shop.trials.accepted.add(Risk.NO_RECOVERY)
    shop.trials.investigate(shop.fail()[1])
    assert shop.events == []


def test_no_experiment_follows_a_later_fault(shop):
    """What it would find may be the work of that one."""
    trial, failure = shop.fail()
    shop.problems.clear()
    shop.play()
    shop.trials.investigate(failure)
    assert shop.events == ["trace"]
    assert trial.history.faults[-1].obstacle is None


def test_a_failed_experiment_leaves_the_failure_as_it_is(shop):
    """The trial has released the system."""
    trial, failure = shop.fail()
    shop.error = BackendError("the engine is gone")
    shop.trials.investigate(failure)
    assert (trial.state, trial.history.faults[-1].obstacle) == (TrialState.JUDGED, None)
