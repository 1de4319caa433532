"""`duplicate`: sends a message twice."""

from __future__ import annotations

from straybit_faults.toxics.whole import Claim, Copies, Memory, Whole


class Duplicate(Whole, kw_only=True, omit_defaults=True):
    """Has no attributes of its own.

    In `http1` and `resp`, the proxy removes the reply to a duplicated request.
    """

    def replace(self, state: Memory, claim: Claim) -> Copies:
        """Return the message twice; other toxics change both copies alike."""
        return (claim.copy, claim.copy)
