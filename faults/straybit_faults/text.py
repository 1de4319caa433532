"""Makes untrusted text safe to print."""

from __future__ import annotations


def printable(text: str) -> str:
    """Return `text` with control characters escaped as repr() does."""
    if text.isprintable():
        return text
    return "".join(
        one if one.isprintable() else one.encode("unicode_escape").decode() for one in text
    )
