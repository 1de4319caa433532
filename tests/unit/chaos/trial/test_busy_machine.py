"""What a trial proves on a busy machine, and whether it may be tried again."""

import time

import pytest

from straybit import InvalidTrial, TrialFailed
from straybit.chaos.errors import Retry
from straybit.target import Answer, Exit
from straybit_faults.client import ProxySilentError
from straybit_faults.clock import ClockReading

from . import test_own_system as own
from .test_trial import refuse, trial


def detect_and_recover(cluster, takes_s, **options):
    """Return a finished trial whose flip was detected, with a budget of 1 s for the recovery."""
    refuse(cluster)
    remove = cluster.proxy.remove_toxic

    def revert(*args):
        remove(*args)
        at = cluster.clock.now() + takes_s
        cluster.disagreements = lambda *_, **__: ("not yet",) if cluster.clock.now() < at else ()

    cluster.proxy.remove_toxic = revert
    with trial(cluster, budgets={"recovered": 1}, **options) as one:
        one.expect_detected(by="gossip-crc")
    return one


def test_a_late_recovery_voids_only_the_expectations_about_it(cluster):
    """The detection stands, and the record says that the recovery was late."""
    cluster.taken = 0.6
    one = detect_and_recover(cluster, 3, asserts_recovery=False)
    one.expect_contained()
    one.expect_outcome("DETECTED")
    assert "the recovery was late, but other programs took 60%" in one.record.why
    with pytest.raises(InvalidTrial, match="recovered after 3") as late:
        one.expect_recovered()
    assert late.value.retry is Retry.SLOWER
    with pytest.raises(InvalidTrial, match="took 60%"):
        one.expect_outcome("DEGRADED")


@pytest.mark.parametrize(("taken", "takes_s"), [(0.0, 3), (0.6, 5)])
def test_a_late_recovery_without_an_excuse_degrades(cluster, taken, takes_s):
    """Load explains at most four times the budget."""
    cluster.taken = taken
    one = detect_and_recover(cluster, takes_s, asserts_recovery=False)
    with pytest.raises(TrialFailed, match="DEGRADED"):
        one.expect_outcome("DETECTED")


def test_outside_tests_every_recovery_is_asserted(cluster):
    """A scenario or a replay is judged by all its budgets."""
    cluster.taken = 0.6
    with pytest.raises(InvalidTrial, match="may have delayed the recovery"):
        detect_and_recover(cluster, 3)


def test_slow_motion_stretches_only_the_budgets_of_the_model(cluster):
    """A user's own system has the budgets that the user gave it."""
    cluster.slow_motion = 4
    one = detect_and_recover(cluster, 3)
    assert one.record.budgets["recovered"] == 4
    one.expect_recovered(within_s=1)
    shop = own.Shop(cluster)
    shop.slow_motion = 4
    assert own.trial(shop).budgets["recovered"] == own.BUDGETS["recovered"]


@pytest.mark.parametrize(("epoch", "retry"), [(3, Retry.AGAIN), (4, Retry.SLOWER)])
def test_a_stall_gives_no_second_chance_after_damage(cluster, epoch, retry):
    """A user's own system cannot slow down, so it is only tried again if it did nothing wrong."""
    cluster.late_s = 1.5
    shop = own.Shop(cluster)
    shop.stalls_change_state = True
    shop.state = own.after_the_flip(shop, {"till": {"epoch": 3}}, {"till": {"epoch": epoch}})
    with pytest.raises(InvalidTrial, match="stalled") as invalid:
        own.trial(shop).play()
    assert invalid.value.retry is retry


def test_a_wrong_aim_is_not_tried_again(cluster):
    """Slow motion would only make the wait for the message longer."""
    cluster.taken, cluster.flows = 0.9, False
    with pytest.raises(InvalidTrial, match="no message matched") as invalid:
        trial(cluster).play()
    assert invalid.value.retry is Retry.NEVER


def test_a_flip_whose_traffic_starved_is_tried_more_slowly(cluster):
    """Its message was never sent, so its aim may be right."""
    cluster.taken = 0.9
    shop = own.Shop(cluster)
    shop.drive = lambda link: [Answer(request="GET /", lost=True)]
    with pytest.raises(InvalidTrial, match="no message matched") as invalid:
        own.trial(shop).play()
    assert invalid.value.retry is Retry.SLOWER


@pytest.mark.parametrize(("taken", "error"), [(0.9, InvalidTrial), (0.0, TrialFailed)])
def test_a_request_that_a_busy_machine_loses_is_no_failure(cluster, taken, error):
    """It makes the outcome DEGRADED, which fails the test only on an idle machine."""
    cluster.taken = taken
    shop = own.Shop(cluster)
    shop.drive = lambda link: cluster.proxy.flow() or [Answer(request="GET /", lost=True)]
    with pytest.raises(error, match="DEGRADED"), own.trial(shop) as one:
        one.expect_outcome("MASKED")


def test_an_alarm_that_is_off_fails_on_any_machine(cluster):
    """No wait could change that."""
    cluster.taken = 0.9
    with pytest.raises(TrialFailed, match="gossip-alarm is off"), trial(cluster) as one:
        one.expect_alarm()


def test_a_jump_of_the_engines_clock_voids_even_a_pass(cluster):
    """The time of the detection could be anything."""
    offsets = [500]
    cluster.proxy.clock.follow(lambda: ClockReading(time.monotonic() + offsets[-1], time.time()))
    refuse(cluster)
    with pytest.raises(InvalidTrial, match="clock jumped by") as invalid, trial(cluster) as one:
        offsets.append(490)
    assert (invalid.value.retry, one.record.host) == (Retry.AGAIN, True)


def test_a_trial_that_lost_its_engine_is_recorded_without_the_engines_clock(cluster):
    """The proxy can no longer tell its time, and the record says why."""
    exits = []

    def read_clock():
        if exits:
            raise ProxySilentError("no answer")
        return ClockReading(time.monotonic() + 500, time.time())

    cluster.exits = lambda: tuple(exits)
    cluster.proxy.clock.follow(read_clock)
    with pytest.raises(InvalidTrial), trial(cluster) as one:
        exits.append(Exit(cluster.clock.now(), "engine", -1, "the tunnel has ended"))
    assert "the tunnel has ended" in one.record.why


@pytest.mark.parametrize("offset_s", [-100, 100])
def test_receipts_on_an_unmeasured_clock_prove_nothing(cluster, offset_s):
    """An old image of the proxy cannot tell its time."""
    cluster.proxy.now = lambda: cluster.clock.now() + offset_s
    with pytest.raises(InvalidTrial, match="use a current image"):
        trial(cluster).play()
