"""`disconnect`: drops a message, and closes its connection."""

from __future__ import annotations

from straybit_faults.toxics.interruption import Interruption
from straybit_faults.toxics.whole import Natural


class Disconnect(Interruption, kw_only=True, omit_defaults=True):
    """Upstream it loses a request, downstream a reply.

    The first `bytes` bytes of the message pass, so it can cut a transfer of any size.
    """

    bytes: Natural = 0
