"""`bad-digest-alarm`: finds a balancer with an unusually high rate of bad digests.

Theory of operation.
Each balancer counts the requests that carry a digest,
and those of them that are answered 400 with an integrity code.
Some refusals are caused by clients and affect all balancers alike.
In that case, one balancer's share of all refusals follows a hypergeometric distribution.
The alarm uses the exact one-sided test of one balancer against all others together (Fisher, 1922).

The counts only grow and are tested repeatedly,
so each test may use only a part of the false-alarm rate.
With `K` refusals in total, this part is 4 / (K (K - 1)), which sums to 1 over K = 5, 6, ...
It is divided equally among the balancers (Bonferroni).
Between two refusals the result hardly changes, so frequent tests add almost no false alarms;
the tests of this module measure the actual rate.
"""

from __future__ import annotations

import math
from collections.abc import Mapping

FALSE_ALARM_RATE = 0.01
"""Probability of any false alarm in the lifetime of a healthy cluster.

A lower value delays alarms.
"""
MIN_REJECTED = 5
"""Number of refusals below which there is no alarm."""


def culprits(counts: Mapping[str, tuple[int, int]]) -> tuple[str, ...]:
    """Return the names of balancers with an unusual rate of refusals, sorted; usually none or one.

    `counts` holds (requests with a digest, refused requests) for each balancer,
    since the start of the cluster.
    With a single balancer, the result is empty, since there is nothing to compare it with.
    Raises ValueError if a balancer has more refusals than requests.
    """
    for name, (requests, rejected) in counts.items():
        if not 0 <= rejected <= requests:
            raise ValueError(f"{name} cannot have {rejected} refusals among {requests} requests")
    total = sum(requests for requests, _ in counts.values())
    rejected_in_all = sum(rejected for _, rejected in counts.values())
    if rejected_in_all < MIN_REJECTED:
        return ()
    spent = (
        FALSE_ALARM_RATE
        * (MIN_REJECTED - 1)
        / (rejected_in_all * (rejected_in_all - 1))
        / len(counts)
    )
    return tuple(
        name
        for name, (requests, rejected) in sorted(counts.items())
        if rejected >= MIN_REJECTED and _chance(requests, rejected, total, rejected_in_all) <= spent
    )


def _chance(requests: int, rejected: int, total: int, rejected_in_all: int) -> float:
    """Return the chance that `requests` out of `total` include at least `rejected` refusals.

    This assumes that all balancers are alike.
    This is the upper tail of the hypergeometric distribution.
    Each term has its own logarithms, since the first may round to 0.
    """
    others = total - requests
    in_all = _log_ways(total, rejected_in_all)
    terms = (
        math.exp(_log_ways(requests, count) + _log_ways(others, rejected_in_all - count) - in_all)
        for count in range(rejected, min(rejected_in_all, requests) + 1)
    )
    return min(math.fsum(terms), 1.0)


def _log_ways(things: int, chosen: int) -> float:
    """Return the logarithm of the number of ways to choose `chosen` of `things`."""
    return math.lgamma(things + 1) - math.lgamma(chosen + 1) - math.lgamma(things - chosen + 1)
