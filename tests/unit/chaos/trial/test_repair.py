"""Measuring a recovery: when the clock stops, and when a busy machine excuses a missed budget."""

import pytest

from straybit.backends.exit_tracker import ENGINE
from straybit.chaos.errors import InvalidTrial, TrialFailed
from straybit.chaos.faults.fault import FaultLog
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.trial.observer import Checkpoint, Observer
from straybit.chaos.trial.repair import Repair
from straybit.chaos.trial.subject import Subject
from straybit.lost_time import LostTime
from straybit.target import Exit

from .test_own_system import Shop

PROBE_S = 0.01
BUSY = {"taken": 0.8}
FULL = {"full_s": 4.0}


@pytest.fixture
def measure(cluster):
    """Measure a system that is broken for `broken_s`, and return the recorded recoveries."""

    def _measure(
        broken_s, *, budget_s=1.0, repair=lambda: None, ended=None, state=dict, exits=(), **load
    ):
        clock = cluster.clock
        vars(cluster).update(load)
        cluster.exits = lambda: tuple(exits)
        healthy_at = clock.now() + broken_s

        def probe():
            problems = ["db is down", "web is slow"] if clock.now() < healthy_at else []
            clock.pause(PROBE_S)
            return problems

        shop = Shop(cluster)
        shop.steady = probe
        shop.state = lambda: {"db": state()}
        history = TrialHistory(title="t", budgets={"recovered": budget_s}, is_repair=True)
        checkpoint = Checkpoint.take(cluster, {"db": {}})
        block = Repair(Observer(Subject(shop), history, log=FaultLog(clock), checkpoint=checkpoint))
        try:
            with block.timed(lambda: ended):
                repair()
        finally:
            _measure.recorded = [block.recovery] if block.recovery else []
        return _measure.recorded

    return _measure


def test_the_clock_stops_at_the_end_of_the_first_healthy_probe(measure):
    """Even a repair that works at once takes the time of one probe."""
    (recovery,) = measure(PROBE_S / 2)
    assert recovery.took_s == pytest.approx(PROBE_S)
    assert (recovery.test, recovery.problem, recovery.budget_s) == ("t", "db is down", 1.0)


@pytest.mark.parametrize(
    ("broken_s", "host", "error"),
    [
        (1.5, {}, TrialFailed),
        (1.5, BUSY, InvalidTrial),
        (1.5, FULL, InvalidTrial),
        (3.5, FULL, TrialFailed),
        (4.5, BUSY, TrialFailed),
        (4.5, {**BUSY, "late_s": 1.0}, InvalidTrial),
        (100, {}, TrialFailed),
        (100, FULL, TrialFailed),
        (100, BUSY, TrialFailed),
    ],
)
def test_a_busy_machine_excuses_only_a_moderate_delay(measure, broken_s, host, error):
    """A recovery without a verdict is not recorded."""
    with pytest.raises(error, match="expected within 1 s"):
        measure(broken_s, **host)
    assert len(measure.recorded) == (error is TrialFailed)


@pytest.mark.parametrize(
    ("busy_from_s", "busy_s", "broken_s", "error"),
    [
        (0, 1, 1.5, InvalidTrial),
        (0, 1, 2.0, TrialFailed),
        (-2, 2, 1.5, TrialFailed),
        (0, 99, 3.5, InvalidTrial),
        (0, 99, 4.5, TrialFailed),
    ],
)
def test_load_excuses_only_the_time_that_it_took(
    measure, cluster, busy_from_s, busy_s, broken_s, error
):
    """One busy second explains less than a second, and nothing if it came before the repair."""
    began = cluster.clock.now() + busy_from_s
    with pytest.raises(error, match="expected within 1 s"):
        measure(broken_s, losses=[LostTime(began, began + busy_s, 0.75)], **BUSY)


@pytest.mark.parametrize(("busy_s", "waited_s"), [(1, 20.75), (999, 80)])
def test_a_dead_cluster_takes_two_budgets_and_the_lost_time(measure, cluster, busy_s, waited_s):
    """One busy second does not multiply the wait."""
    began = cluster.clock.now()
    with pytest.raises(TrialFailed, match="did not recover"):
        measure(999, budget_s=10, losses=[LostTime(began, began + busy_s, 0.75)], **BUSY)
    assert cluster.clock.now() - began == pytest.approx(waited_s, abs=0.3)


def test_a_late_recovery_quotes_the_last_failed_probe(measure):
    """The time alone does not say what to fix."""
    with pytest.raises(TrialFailed, match="expected within 1 s\nThe last problem: db is down"):
        measure(1.5)


def test_a_recovery_in_time_counts_on_a_busy_machine(measure):
    """Load cannot make a recovery faster."""
    (recovery,) = measure(0.5, **BUSY)
    assert recovery.is_in_time


@pytest.mark.parametrize(("budget_s", "waited"), [(1.0, "10 s"), (20.0, r"40(\.1)? s")])
def test_the_wait_is_twice_the_budget_or_the_default_budget(measure, budget_s, waited):
    """The failure says what is still wrong."""
    with pytest.raises(TrialFailed, match=rf"did not recover \(db is down.*waited {waited}$"):
        measure(100, budget_s=budget_s)


def test_a_failure_inside_the_block_stays_a_failure(measure):
    """A busy machine excuses only the time of the recovery."""

    def repair():
        raise TrialFailed("the damage spread")

    with pytest.raises(TrialFailed, match="the damage spread"):
        measure(0.5, repair=repair, **BUSY)


def test_a_fault_that_ended_before_the_block_counts_from_its_end(measure, cluster):
    """The time between the two is part of the recovery."""
    with pytest.raises(TrialFailed, match=r"recovered after 3\.5\d s"):
        measure(0.5, ended=cluster.clock.now() - 3)


def test_a_system_with_wrong_values_has_not_recovered(measure):
    """That all nodes are healthy is not enough."""
    with pytest.raises(TrialFailed, match=r"did not recover \(.*db holds price = 99\.99"):
        measure(0.5, state=lambda: {"price": 99.99})


def slow_at_first(clock, first_s):
    """Return a `state` that never fails, but waits for its service."""
    durations = iter([first_s])

    def state():
        clock.pause(next(durations, 0.3))
        return {}

    return state


def test_a_probe_that_waits_for_a_service_does_not_hide_its_absence(measure, cluster):
    """The time has no verdict, and the message names the probe."""
    with pytest.raises(InvalidTrial, match=r"The probe `state` took 4\.3 s"):
        measure(PROBE_S / 2, budget_s=3, state=slow_at_first(cluster.clock, 4.3))


def test_a_slow_probe_counts_in_full(measure, cluster):
    """The recorded time is the upper bound."""
    (recovery,) = measure(PROBE_S / 2, budget_s=10, state=slow_at_first(cluster.clock, 5))
    assert recovery.took_s == pytest.approx(5 + PROBE_S)


@pytest.mark.parametrize("broken_s", [0.5, 1.5])
def test_a_crash_fails_a_recovery_on_any_machine(measure, broken_s):
    """It does not matter whether the time has a verdict."""
    exits = []
    with pytest.raises(TrialFailed, match="web exited"):
        measure(broken_s, exits=exits, repair=lambda: exits.append(Exit(0.0, "web", 1)), **BUSY)


def test_a_stalled_tunnel_is_no_symptom(measure):
    """The probes may have failed only because they could not reach the engine."""
    exits = []
    stall = Exit(0.0, ENGINE, -1, "the tunnel stalled")
    with pytest.raises(InvalidTrial, match="the tunnel stalled"):
        measure(0.5, exits=exits, repair=lambda: exits.append(stall))
