"""Statistics of trials: intervals of proportions, durations and sample sizes."""

from __future__ import annotations

import math
from collections.abc import Sequence
from statistics import NormalDist, median, quantiles

import msgspec

CONFIDENCE = 0.95


def wilson(events: int, trials: int) -> tuple[float, float]:
    """Return Wilson's score interval of a proportion, two-sided, at 95%.

    Return (0, 1) if there are no trials.
    Raises ValueError unless 0 <= events <= trials.
    """
    if not 0 <= events <= trials:
        raise ValueError(f"the number of events must be between 0 and {trials}, not {events}")
    if trials == 0:
        return (0.0, 1.0)
    z_squared = _quantile(CONFIDENCE) ** 2

    def lower_bound(count: int) -> float:
        margin = math.sqrt(z_squared * count * (1 - count / trials) + (z_squared / 2) ** 2)
        return (count + z_squared / 2 - margin) / (trials + z_squared)

    # The upper bound for the events mirrors the lower bound for all other trials.
    return (lower_bound(events), 1 - lower_bound(trials - events))


def interval(events: int, trials: int) -> tuple[float, float]:
    """Return the 95% confidence interval of a proportion.

    This is Wilson's interval, or the exact one of Clopper and Pearson if there are no events.
    For 0 events in 1,000 trials, the upper bound is 0.37%.
    Wilson's bound would be 0.38%, the one-sided "rule of three" 0.30%.
    """
    if events or not trials:
        return wilson(events, trials)
    return (0.0, 1 - math.pow((1 - CONFIDENCE) / 2, 1 / trials))


class Durations(msgspec.Struct, frozen=True):
    """Summary statistics of a duration over several trials, in seconds."""

    count: int
    p50: float
    p95: float
    worst: float


def summarise(values: Sequence[float]) -> Durations | None:
    """Return the median, 95th percentile and maximum of `values`, or None if it is empty."""
    if not values:
        return None
    p95 = quantiles(values, n=20, method="inclusive")[-1] if len(values) > 1 else values[0]
    return Durations(len(values), median(values), p95, max(values))


def sample_size(error: float, confidence: float, *, population: int) -> int:
    """Return how many trials are needed to estimate a proportion within `error`.

    The formula is that of Leveugle et al. (DATE 2009):
    n = N t^2 p(1-p) / (e^2 (N-1) + t^2 p(1-p)) with p = 0.5, where the estimate is worst,
    and t to four decimals, as in the paper (1.9600, 2.5758).
    Raises ValueError for an error or a confidence outside (0, 1).
    """
    if not (0 < error < 1 and 0 < confidence < 1):
        raise ValueError(
            f"error and confidence must be between 0 and 1, not {error:g} and {confidence:g}"
        )
    variance = (round(_quantile(confidence), 4) / 2) ** 2
    size = population * variance / (error**2 * (population - 1) + variance)
    return math.ceil(round(size, 6))  # rounded, so that a floating-point error adds no trial


def _quantile(confidence: float) -> float:
    """Return the quantile of the normal distribution, two-sided: 1.96 for 95%."""
    return NormalDist().inv_cdf((1 + confidence) / 2)
