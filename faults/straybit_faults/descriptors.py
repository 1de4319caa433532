"""The limit of open files, which is only 256 in a terminal of macOS."""

from __future__ import annotations

import resource
from contextlib import suppress

OPEN_MAX = 10_240
"""macOS reports no hard limit, but may refuse a soft limit above this one; see setrlimit(2)."""


def raise_descriptor_limit(wanted: int = OPEN_MAX) -> None:
    """Let this process and its children open `wanted` files, or as many as the system allows."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    for limit in (wanted, min(wanted, hard), min(wanted, hard, OPEN_MAX)):
        with suppress(ValueError, OSError):
            resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, limit), max(hard, limit)))
            return
