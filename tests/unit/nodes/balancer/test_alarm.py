"""`bad-digest-alarm`: which balancer it reports, and how rarely it reports a healthy one."""

import random
from math import comb

import pytest
from hypothesis import given
from hypothesis import strategies as st

from straybit_nodes.balancer.alarm import FALSE_ALARM_RATE, MIN_REJECTED, _chance, culprits


@pytest.mark.parametrize(
    ("counts", "named"),
    [
        ({}, ()),
        ({"lb-1": (100, 0), "lb-2": (100, 0)}, ()),
        ({"lb-1": (100, 10), "lb-2": (100, 0), "lb-3": (100, 0)}, ("lb-1",)),
        ({"lb-1": (50, 0), "lb-2": (25, 8), "lb-3": (25, 0)}, ("lb-2",)),
        ({"lb-1": (100, 20), "lb-2": (100, 20), "lb-3": (100, 20)}, ()),
        ({"lb-1": (1000, 60), "lb-2": (1000, 10), "lb-3": (1000, 12)}, ("lb-1",)),
        ({"lb-1": (10000, MIN_REJECTED - 1), "lb-2": (1000000, 0)}, ()),
        ({"lb-1": (100, 100)}, ()),
    ],
)
def test_the_one_that_stands_out_is_named(counts, named):
    """A balancer is reported if chance cannot explain its share of refusals.

    A single balancer is never reported.
    """
    assert culprits(counts) == named


def test_counts_that_cannot_be_are_refused():
    """More refusals than requests is a caller's error."""
    with pytest.raises(ValueError, match="lb-1"):
        culprits({"lb-1": (1, 2)})


def life(rng, shares, rate, requests):
    """Return whether a cluster ever raises an alarm; the counts are tested after each refusal."""
    counts = {f"lb-{n}": (0, 0) for n in range(len(shares))}
    for name in rng.choices(list(counts), shares, k=requests):
        refused = rng.random() < rate
        total, rejected = counts[name]
        counts[name] = (total + 1, rejected + refused)
        if refused and culprits(counts):
            return True
    return False


@pytest.mark.parametrize(
    ("shares", "rate"), [((1, 1, 1), 0.1), ((1, 4, 4), 0.05), ((3, 1, 1), 0.1)]
)
def test_a_clean_cluster_is_left_in_peace(shares, rate):
    """Client errors that affect all balancers alike raise an alarm
    in at most the stated share of clusters.
    """
    alarmed = sum(life(random.Random(seed), shares, rate, 500) for seed in range(120))
    assert alarmed / 120 <= 3 * FALSE_ALARM_RATE


def test_a_bad_balancer_is_named_before_its_tenth_refusal():
    """With no other refusals and a third of the requests, eight refusals are enough."""
    assert culprits({"lb-1": (100, 8), "lb-2": (100, 0), "lb-3": (100, 0)}) == ("lb-1",)


def test_a_chance_whose_first_term_is_next_to_nothing_is_right():
    """Far below the expected count, the first term underflows to 0,
    but the probability is still 1.
    """
    assert _chance(520, 57, 1472, 1009) == pytest.approx(1)


def exact_chance(requests, rejected, total, refused):
    """Return the upper tail of the hypergeometric distribution, counted in whole numbers."""
    others = total - requests
    ways, in_tail = comb(requests, rejected) * comb(others, refused - rejected), 0
    for count in range(rejected, refused + 1):
        in_tail += ways
        ways = (
            ways
            * (requests - count)
            * (refused - count)
            // ((count + 1) * (others - refused + count + 1))
        )
    return in_tail / comb(total, refused)


@pytest.mark.slow
@given(st.data())
def test_the_chance_agrees_with_counting(data):
    """The result is the tail of the hypergeometric distribution,
    from no refusals to all of them.
    """
    total = data.draw(st.integers(1, 100_000))
    requests = data.draw(st.integers(0, total))
    refused = data.draw(st.integers(0, min(total, 2_000)))
    rejected = data.draw(st.integers(max(0, refused - (total - requests)), min(refused, requests)))
    exact = exact_chance(requests, rejected, total, refused)
    assert _chance(requests, rejected, total, refused) == pytest.approx(exact, rel=1e-6, abs=1e-12)
