"""Durations and percentages, as users write them. Uses only the standard library."""

from __future__ import annotations

import math
import re
from typing import Literal

_NUMBER = r"(?P<number>\+?(?:\d+\.?\d*|\.\d+)(?:[eE][-+]?\d+)?)"
_DURATION = re.compile(rf"{_NUMBER}\s*(?P<unit>ms|s|m|h|)")
_SHARE = re.compile(rf"{_NUMBER}\s*(?P<sign>%?)")
_SECONDS_PER_UNIT = {"": 1, "s": 1, "m": 60, "h": 3600}


def is_duration(text: str) -> bool:
    """Return whether `text` has the form of a duration, even if it is zero."""
    return _DURATION.fullmatch(text.strip()) is not None


def parse_duration(text: str, *, allow_zero: bool = False) -> float:
    """Return the seconds in `90`, `500ms`, `30s`, `5m` or `1h`.

    Raises ValueError for any other form, and for zero unless it is allowed.
    """
    match = _DURATION.fullmatch(text.strip())
    if match is None or not math.isfinite(float(match["number"])):
        raise ValueError(f"{text!r} is not a duration, such as 500ms, 30s, 5m or 1h")

    number = float(match["number"])
    if number == 0 and not allow_zero:
        raise ValueError(f"the duration {text!r} must be more than 0")
    if match["unit"] == "ms":
        return number / 1000
    return number * _SECONDS_PER_UNIT[match["unit"]]


def parse_share(text: str, *, bare_fraction: Literal["share", "percent"]) -> tuple[float, str]:
    """Return the share from 0 to 1 that `60%` or `60` stands for, and a warning or "".

    A number from 0 to 1 without a percent sign is ambiguous, and commands interpret it differently:

    - With `bare_fraction="share"`, `0.9` is 90% and `1.0` is 100%, but `1` is 1%.
    - With `bare_fraction="percent"`, `0.9` is 0.9%.

    The warning says which reading was used. Raises ValueError.
    """
    match = _SHARE.fullmatch(text.strip())
    if match is None or float(match["number"]) > 100:
        raise ValueError(f"{text!r} is not a percentage from 0 to 100, such as 60%")

    number = float(match["number"])
    is_ambiguous = not match["sign"] and 0 < number <= 1
    if not is_ambiguous:
        return number / 100, ""

    as_share = f"{number * 100:g}%"
    as_percent = f"{number:g}%"
    if bare_fraction == "share" and not match["number"].isdecimal():
        return number, _ambiguity_warning(text, used=as_share, other=as_percent)
    return number / 100, _ambiguity_warning(text, used=as_percent, other=as_share)


def _ambiguity_warning(text: str, *, used: str, other: str) -> str:
    return f"{text.strip()} is ambiguous and was read as {used}. Write {used} or {other}."
