"""Dollar signs in compose files, where a single one begins a variable."""

from __future__ import annotations


def escape_dollars(text: str) -> str:
    """Return a text as a compose file must have it."""
    return text.replace("$", "$$")


def unescape_dollars(text: str) -> str:
    """Return what a text without variables means, as in the output of `docker compose config`."""
    return text.replace("$$", "$")
