"""The base of toxics that act once, on all connections that are open when they are added."""

from __future__ import annotations

from straybit_faults.toxics.base import Toxic


class Sweep(Toxic, kw_only=True):
    """A toxic with one receipt for each connection that it hits; see `proxy.sweeper`."""
