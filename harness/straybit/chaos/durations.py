"""Format durations in the same way in failures and in reports."""

from __future__ import annotations


def format_duration(seconds: float) -> str:
    """Return a duration with at most three digits: `2.1 ms`, `0.52 s`, `8.4 s`, `5 h 40 min`."""
    # Switch formats at 0.00995 and 9.95, where rounding would add a digit.
    if seconds < 0.00995:
        return f"{seconds * 1000:.2g} ms"
    if seconds < 0.1:
        return f"{seconds * 1000:.0f} ms"
    if seconds < 9.95:
        return f"{seconds:.2g} s"
    if seconds < 120:
        return f"{seconds:.3g} s"

    hours, minutes = divmod(round(seconds / 60), 60)
    if hours == 0:
        return f"{minutes} min"
    return f"{hours} h {minutes:02d} min"
