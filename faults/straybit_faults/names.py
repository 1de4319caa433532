"""Suggestions for error messages about unknown names."""

from __future__ import annotations

from collections.abc import Collection
from difflib import SequenceMatcher, get_close_matches


def suggest_alternatives(name: str, known: Collection[str], verb: str = "it has") -> str:
    """Return the end of an error message: the closest known name, and all known names."""
    near, names = get_close_matches(name, known), ", ".join(known)
    near.sort(
        key=lambda one: (-SequenceMatcher(None, one, name).ratio(), one)
    )  # `http1` before `http2`
    return f"did you mean {near[0]!r}? {verb.capitalize()} {names}" if near else f"{verb} {names}"
