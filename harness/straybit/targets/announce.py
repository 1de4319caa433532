"""Tell the user what straybit does to their system, or cannot do. pytest prints it at once."""

from __future__ import annotations

import logging

from straybit.quoting import gate

LOG = logging.getLogger("straybit.targets")


def announce(text: str) -> None:
    """Log a sentence as a warning, unless it is empty."""
    if text:
        LOG.warning("straybit: %s", gate.quote(text))
