"""Statistics agree with the literature's numbers and with SciPy."""

from math import ceil

import pytest

from straybit.stats import interval, sample_size, summarise, wilson

ENDLESS = 10**12


@pytest.mark.parametrize(
    ("confidence", "error", "trials"), [(0.95, 0.05, 385), (0.95, 0.01, 9604), (0.99, 0.01, 16587)]
)
def test_sample_sizes_of_the_paper(confidence, error, trials):
    """The numbers are those of Leveugle et al., DATE 2009, for an infinite population."""
    assert sample_size(error, confidence, population=ENDLESS) == trials


def test_a_small_population_needs_fewer():
    """With the finite population correction, 95%/5% needs 278 of 1,000, and never more than the population."""
    assert sample_size(0.05, 0.95, population=1000) == 278
    unbounded = 1.96**2 / 4 / 0.1**2
    for population in range(1, 200):
        corrected = unbounded / (1 + (unbounded - 1) / population)
        assert sample_size(0.1, 0.95, population=population) == ceil(corrected) <= population


def test_zero_of_a_thousand():
    """Zero events give an upper bound: Clopper-Pearson's two-sided 0.37%; Wilson's is 0.38%."""
    assert round(interval(0, 1000)[1] * 100, 2) == 0.37
    assert round(wilson(0, 1000)[1] * 100, 2) == 0.38


@pytest.mark.slow  # SciPy is large
@pytest.mark.parametrize("trials", [1, 2, 7, 1000])
def test_intervals_agree_with_scipy(trials):
    """The intervals agree at both ends, where they are exact, and in between."""
    from scipy.stats import binomtest

    for events in {0, 1, trials // 3, trials - 1, trials}:
        low, high = wilson(events, trials)
        theirs = binomtest(events, trials).proportion_ci(0.95, method="wilson")
        assert (low, high) == pytest.approx((theirs.low, theirs.high))
        exact = binomtest(events, trials).proportion_ci(0.95, method="exact")
        assert interval(events, trials) == (pytest.approx((exact.low, exact.high)) if events == 0 else (low, high))
    for n in range(1, trials):
        assert (wilson(0, n)[0], wilson(n, n)[1]) == (0.0, 1.0)


def test_no_trial_says_nothing():
    """Without trials, the interval is 0 to 1."""
    assert wilson(0, 0) == interval(0, 0) == (0.0, 1.0)


@pytest.mark.parametrize(
    "call",
    [
        lambda: wilson(2, 1),
        lambda: wilson(-1, 5),
        *(lambda wrong=wrong: sample_size(wrong, 0.95, population=9) for wrong in (0, 1)),
        *(lambda wrong=wrong: sample_size(0.05, wrong, population=9) for wrong in (0, 1)),
    ],
)
def test_nonsense_is_refused(call):
    """Impossible counts and shares are rejected."""
    with pytest.raises(ValueError, match="between 0 and"):
        call()


@pytest.mark.slow  # SciPy is large
@pytest.mark.parametrize("values", [[7.0], [4.0, 1.0], [0.3, 0.1, 0.2], [float(n * n) for n in range(30)]])
def test_durations(values):
    """The median, the 95th percentile (interpolated linearly) and the maximum agree with SciPy's."""
    from scipy.stats import scoreatpercentile

    found = summarise(values)
    assert (found.count, found.worst) == (len(values), max(values))
    assert [found.p50, found.p95] == pytest.approx([scoreatpercentile(values, q) for q in (50, 95)])
    assert summarise([]) is None
