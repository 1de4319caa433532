"""`swap`: exchanges a message with the next one of its kind on another connection."""

from __future__ import annotations

from straybit_faults.toxics.whole import Claim, Copies, Decision, Memory, Whole

PATIENCE_S = 5.0
"""How long a message waits for another one;
after that it is passed on unchanged and reported as missed.
"""


class Swap(Whole, kw_only=True, omit_defaults=True):
    """Has no attributes of its own."""

    exchanges = True

    def wants(self, state: Memory, decision: Decision | None, connection: int) -> bool:
        """Return whether the message takes part in a swap.

        It does if it was selected,
        or if it is the first on another connection while a message waits.
        """
        first: Claim | None = state.get("first")
        if first is None or first.answer is not None:
            return decision is not None
        return first.connection != connection

    def replace(self, state: Memory, claim: Claim) -> Copies:
        """Return the other message."""
        first: Claim | None = state.get("first")
        if first is not None and first.answer is None:
            del state["first"]
            first.answer = (claim.copy,)
            first.wake()
            is_control = first.decision is not None and first.decision.control
            return (claim.copy if is_control else first.copy,)
        if claim.decision is None:  # the first has stopped waiting while this message arrived
            return (claim.copy,)
        state["first"] = claim
        claim.put_off(
            PATIENCE_S, f"no other {claim.copy.message.kind} came within {PATIENCE_S:g} s"
        )
        return None
