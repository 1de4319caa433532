"""Measuring a recovery: when the clock stops, and when a busy machine excuses a missed budget."""

from contextlib import nullcontext
from types import SimpleNamespace

import pytest
from straybit.trial.recovery import Probes, expect_recovery

from straybit.backends.exit_tracker import ENGINE
from straybit.target import Exit
from straybit.trial.errors import InvalidTrial, TrialFailed
from straybit.trial.steady import await_steady
from straybit_faults.client import ProxyServer

PROBE_S = 0.01
BUSY = {"excuse": "other programs took 80% of the processors"}
FULL = {"overload": "the processors were fully busy for 4 s"}


@pytest.fixture
def measure(cluster):
    """Measure a system that is broken for `broken_s`, and return the recorded recoveries."""

    def _measure(
        broken_s,
        *,
        budget_s=1.0,
        repair=lambda: None,
        ended=None,
        damage=tuple,
        exits=(),
        **about_host,
    ):
        clock = cluster.clock
        host = SimpleNamespace(**{"excuse": "", "overload": "", "late_s": 0.0, **about_host})
        backend = SimpleNamespace(
            clock=clock,
            proxy=ProxyServer(),
            exits=lambda: exits,
            watch_host=lambda: nullcontext(host),
        )
        healthy_at = clock.now() + broken_s

        def probe():
            problems = ["db is down", "web is slow"] if clock.now() < healthy_at else []
            clock.pause(PROBE_S)
            return problems

        options = {"test": "t", "budget_s": budget_s, "on_measured": _measure.recorded.append}
        probes = Probes(probe, damage)
        with expect_recovery(backend, probes, fault_ended=lambda: ended, **options):
            repair()
        return _measure.recorded

    _measure.recorded = []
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
        (3.5, FULL, InvalidTrial),
        (4.5, BUSY, TrialFailed),
        (4.5, {**BUSY, "late_s": 1.0}, InvalidTrial),
        (100, {}, TrialFailed),
        (100, FULL, TrialFailed),
        (100, BUSY, InvalidTrial),
    ],
)
def test_a_busy_machine_excuses_only_a_moderate_delay(measure, broken_s, host, error):
    """A recovery without a verdict is not recorded."""
    with pytest.raises(error, match="the budget is 1 s"):
        measure(broken_s, **host)
    assert len(measure.recorded) == (error is TrialFailed)


def test_a_recovery_in_time_counts_on_a_busy_machine(measure):
    """Load cannot make a recovery faster."""
    (recovery,) = measure(0.5, **BUSY)
    assert recovery.is_in_time


@pytest.mark.parametrize(("budget_s", "waited"), [(1.0, "10 s"), (20.0, "40 s")])
def test_the_wait_is_twice_the_budget_or_the_default_budget(measure, budget_s, waited):
    """The failure says what is still wrong."""
    with pytest.raises(TrialFailed, match=f"did not recover within {waited}; .*: db is down$"):
        measure(100, budget_s=budget_s)


def test_a_failure_inside_the_block_stays_a_failure(measure):
    """A busy machine excuses only the time of the recovery."""

    def repair():
        raise TrialFailed("the damage spread")

    with pytest.raises(TrialFailed, match="the damage spread"):
        measure(0.5, repair=repair, **BUSY)


def test_a_fault_that_ended_before_the_block_counts_from_its_end(measure, cluster):
    """The time between the two is part of the recovery."""
    with pytest.raises(TrialFailed, match=r"recovery took 3\.5 s"):
        measure(0.5, ended=cluster.clock.now() - 3)


def test_a_system_with_wrong_values_has_not_recovered(measure):
    """That all nodes are healthy is not enough."""
    with pytest.raises(TrialFailed, match=r"did not recover .*: db holds 99\.99"):
        measure(0.5, damage=lambda: ["db holds 99.99"])


@pytest.mark.parametrize(
    ("first_s", "extra_s", "broken_s"), [(4.3, 0, 4), (4.3, 4, 0), (0.35, 0, 0)]
)
def test_a_probe_that_waits_for_a_service_does_not_hide_its_absence(
    cluster, first_s, extra_s, broken_s
):
    """Only the time beyond that of a usual probe counts."""
    clock = cluster.clock
    began = clock.now()
    durations = iter([first_s])

    def probe():
        clock.pause(next(durations, 0.3))
        return []

    steady = await_steady(probe, clock, budget_s=1)
    assert steady.working_since(extra_s) - began == pytest.approx(broken_s)


@pytest.mark.parametrize(("first_s", "took_s"), [(2, PROBE_S), (5, 3 + PROBE_S)])
def test_a_slow_check_counts_only_while_it_waits(measure, cluster, first_s, took_s):
    """This one never fails, and usually takes two seconds."""
    durations = iter([first_s])

    def slow_check():
        cluster.clock.pause(next(durations, 2))
        return []

    (recovery,) = measure(PROBE_S / 2, budget_s=10, damage=slow_check)
    assert recovery.took_s == pytest.approx(took_s)


def test_a_stalled_tunnel_is_no_symptom(measure):
    """The probes may have failed only because they could not reach the engine."""
    exits = []
    stall = Exit(0.0, ENGINE, -1, "the tunnel stalled")
    with pytest.raises(InvalidTrial, match="the tunnel stalled"):
        measure(0.5, exits=exits, repair=lambda: exits.append(stall))
