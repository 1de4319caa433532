"""When a system counts as steady: nothing is wrong, several times in a row and for long enough."""

import pytest

from straybit.chaos.steady import NotSteadyError, await_steady

from .conftest import FakeClock


def wait(ill, **how):
    """Wait for a system that is ill at the given times, in seconds; each probe takes no time."""
    clock = FakeClock()
    began = clock.now()

    def probe():
        age = clock.now() - began
        return [f"ill after {start} s" for start, end in ill if start <= age < end]

    steady = await_steady(probe, clock, **how)
    return round(steady.since - began, 1), round(steady.at - began, 1), steady.probes


def test_a_few_good_probes_in_a_row_are_enough():
    """A few good probes in a row are enough, unless a longer steady period is required."""
    assert wait([], budget_s=1) == (0.0, 0.4, 5)
    assert wait([(0, 0.3)], budget_s=1) == (0.3, 0.7, 5)
    assert wait([(0, 0.5)], budget_s=1, every_s=0.25, for_s=2) == (0.5, 2.5, 9)


def test_a_system_that_fails_in_between_starts_again():
    """It is steady from the end of the last failure."""
    assert wait([(1, 2)], budget_s=5, for_s=2)[0] == pytest.approx(2.0, abs=0.11)


@pytest.mark.parametrize(
    ("ill", "came_back"), [([(0, 99)], False), ([(0, 1), (2, 3), (4, 99)], True)]
)
def test_the_last_failure_is_reported(ill, came_back):
    """NotSteadyError gives the last failure, and whether the system worked at times."""
    with pytest.raises(NotSteadyError, match="not steady within 3 s: ill after") as error:
        wait(ill, budget_s=3, for_s=2)
    assert error.value.came_back is came_back
    assert error.value.missing == (f"ill after {ill[-1][0]} s",)


def test_a_system_is_not_said_to_work_at_times_unless_it_did():
    """`came_back` is false by default, also for code that raises the error itself."""
    assert not NotSteadyError(1.0, ("ill",)).came_back


@pytest.mark.parametrize(("missing", "says"), [("abc", "a; b; c"), ("abcd", "a; b; c and 1 more")])
def test_at_most_three_reasons_are_named(missing, says):
    """The others are counted, so that the error fits on one line."""
    assert str(NotSteadyError(1.0, tuple(missing))) == f"not steady within 1 s: {says}"
