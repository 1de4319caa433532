"""`stale`: replaces a message with the previous one of its kind.

That one may have come from any connection of the link.
"""

from __future__ import annotations

from straybit_faults.toxics.copies import Copy
from straybit_faults.toxics.whole import Claim, Copies, Decision, Memory, Whole


class Stale(Whole, kw_only=True, omit_defaults=True):
    """Has no attributes of its own."""

    def wants(self, state: Memory, decision: Decision | None, connection: int) -> bool:
        """Return True, since any message may be needed later as the older one."""
        return True

    def replace(self, state: Memory, claim: Claim) -> Copies:
        """Return the previous message."""
        older: Copy | None = state.get("older")
        state["older"] = claim.copy.without_receipts()
        if claim.decision is None:
            return (claim.copy,)
        if older is None:
            raise ValueError("no earlier message has passed since the toxic was added")
        return (older,)
