"""Statistics agree with the literature's numbers and with those of SciPy 1.17."""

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
    """With the finite population correction, 95%/5% needs 278 of 1,000,
    and never more than the population.
    """
    assert sample_size(0.05, 0.95, population=1000) == 278
    unbounded = 1.96**2 / 4 / 0.1**2
    for population in range(1, 200):
        corrected = unbounded / (1 + (unbounded - 1) / population)
        assert sample_size(0.1, 0.95, population=population) == ceil(corrected) <= population


def test_zero_of_a_thousand():
    """Zero events give an upper bound: Clopper-Pearson's two-sided 0.37%; Wilson's is 0.38%."""
    assert round(interval(0, 1000)[1] * 100, 2) == 0.37
    assert round(wilson(0, 1000)[1] * 100, 2) == 0.38


@pytest.mark.parametrize(
    ("events", "trials", "low", "high"),
    [
        (0, 1, 0.0, 0.7934506856),
        (1, 1, 0.2065493144, 1.0),
        (0, 2, 0.0, 0.6576197725),
        (1, 2, 0.09453120573, 0.9054687943),
        (2, 2, 0.3423802275, 1.0),
        (0, 7, 0.0, 0.3543304351),
        (1, 7, 0.02567962434, 0.5131278293),
        (2, 7, 0.082218924, 0.6410655482),
        (6, 7, 0.4868721707, 0.9743203757),
        (7, 7, 0.6456695649, 1.0),
        (0, 1000, 0.0, 0.003826758486),
        (1, 1000, 0.0001765463706, 0.005642558598),
        (333, 1000, 0.3044779033, 0.362800234),
        (999, 1000, 0.9943574414, 0.9998234536),
        (1000, 1000, 0.9961732415, 1.0),
    ],
)
def test_intervals_agree_with_scipy(events, trials, low, high):
    """The bounds are those of `binomtest(events, trials).proportion_ci(0.95, method="wilson")`."""
    assert wilson(events, trials) == pytest.approx((low, high))
    assert events == 0 or interval(events, trials) == wilson(events, trials)


@pytest.mark.parametrize(
    ("trials", "high"), [(1, 0.975), (2, 0.841886117), (7, 0.4096163972), (1000, 0.003682083897)]
)
def test_an_interval_without_events_agrees_with_scipy(trials, high):
    """The bound is that of `binomtest(0, trials).proportion_ci(0.95, method="exact")`."""
    assert interval(0, trials) == pytest.approx((0.0, high))


def test_intervals_are_exact_at_both_ends():
    """Rounding does not move a bound of 0 or 1."""
    for n in range(1, 1000):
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


@pytest.mark.parametrize(
    ("values", "p50", "p95"),
    [
        ([7.0], 7.0, 7.0),
        ([4.0, 1.0], 2.5, 3.85),
        ([0.3, 0.1, 0.2], 0.2, 0.29),
        ([float(n * n) for n in range(30)], 210.5, 759.25),
    ],
)
def test_durations(values, p50, p95):
    """The median and the 95th percentile (interpolated linearly) are those of SciPy's
    `scoreatpercentile`.
    """
    found = summarise(values)
    assert (found.count, found.worst) == (len(values), max(values))
    assert [found.p50, found.p95] == pytest.approx([p50, p95])
    assert summarise([]) is None
