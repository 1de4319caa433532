"""`delay`: delays selected datagrams; later ones overtake them."""

from __future__ import annotations

from straybit_faults.toxics.whole import Claim, Copies, Memory, Natural, Whole


class Delay(Whole, kw_only=True, omit_defaults=True):
    """`delay` is in milliseconds. To delay everything, use `latency`."""

    delay: Natural = 0

    def replace(self, state: Memory, claim: Claim) -> Copies:
        """Return the message after the delay, or immediately for a control."""
        if self.delay == 0 or (claim.decision is not None and claim.decision.control):
            return (claim.copy,)
        claim.put_off(self.delay / 1000)
        return None
