"""`disconnect`: drops a message, and closes its connection."""

from __future__ import annotations

from straybit_faults.toxics.interruption import Interruption


class Disconnect(Interruption, kw_only=True, omit_defaults=True):
    """Has no attributes of its own. Upstream it loses a request, downstream a reply."""
