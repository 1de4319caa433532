"""Lists of names inside a sentence."""

from __future__ import annotations

from collections.abc import Sequence


def join_phrases(phrases: Sequence[str]) -> str:
    """Return `a, b and c`."""
    return " and ".join(filter(None, [", ".join(phrases[:-1]), *phrases[-1:]]))
