"""The curves and ticks of a report's charts, in the charts' own units; templates/charts.html.j2 draws them."""

from __future__ import annotations

import math

from straybit.journal.result import Series


def steps(series: Series, bin_s: float) -> str:
    """Return a path of steps, with gaps where a bin has no requests."""
    parts: list[str] = []
    drawn_to: float | None = None
    for at, ok, total in series.bins:
        height = 99 - 98 * ok / total
        parts.append(f"{'L' if drawn_to is not None and abs(drawn_to - at) < 1e-6 else 'M'}{at:g} {height:g}")
        drawn_to = at + bin_s
        parts.append(f"L{drawn_to:g} {height:g}")
    return "".join(parts)


def lost(series: Series, bin_s: float) -> str:
    """Return the area of failed requests. Neighbouring bins touch, so that no seam is visible."""
    return "".join(
        f"M{at:g} 0H{at + bin_s:g}V{99 - 98 * ok / total:g}H{at:g}Z" for at, ok, total in series.bins if ok < total
    )


def ticks(low: float, high: float) -> list[float]:
    """Return about six round numbers between two others."""
    rough = (high - low) / 6
    power = 10 ** math.floor(math.log10(rough))
    step = next(power * factor for factor in (1, 2, 5, 10) if power * factor >= rough)
    return [step * n for n in range(math.ceil(low / step), math.floor(high / step) + 1)]
