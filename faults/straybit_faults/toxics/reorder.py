"""`reorder`: sends a message after the one that follows it."""

from __future__ import annotations

from straybit_faults.toxics.whole import Claim, Copies, Decision, Memory, Whole


class Reorder(Whole, kw_only=True, omit_defaults=True):
    """The attributes of `reorder`.

    `patience` is how many milliseconds a message waits for the next one on its connection.
    """

    patience: int = 1000

    def wants(self, state: Memory, decision: Decision | None, connection: int) -> bool:
        """Return whether the message was selected, or follows a selected one."""
        return decision is not None or str(connection) in state

    def replace(self, state: Memory, claim: Claim) -> Copies:
        """Hold the message until the next one arrives, then send it after that one."""
        first: Claim | None = state.pop(str(claim.connection), None)
        if first is not None and first.answer is None:
            first.answer = (first.copy,)
            first.wake()
            return (claim.copy,)
        if claim.decision is None or claim.decision.control:
            return (claim.copy,)
        state[str(claim.connection)] = claim
        claim.put_off(max(1, self.patience) / 1000, "no other message came in time")
        return None
