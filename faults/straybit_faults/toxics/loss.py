"""`loss`: drops messages; on a UDP link, whole datagrams."""

from __future__ import annotations

from straybit_faults.toxics.whole import Claim, Copies, Memory, Whole


class Loss(Whole, kw_only=True, omit_defaults=True):
    """Has no attributes of its own."""

    def replace(self, state: Memory, claim: Claim) -> Copies:
        """Return no message."""
        return ()
