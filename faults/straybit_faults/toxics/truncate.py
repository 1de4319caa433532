"""`truncate`: cuts a body to `bytes` bytes, then closes the connection.

The length header is not changed.
"""

from __future__ import annotations

from straybit_faults.toxics.copies import FieldPiece
from straybit_faults.toxics.whole import Claim, Copies, Memory, Natural, Whole


class Truncate(Whole, kw_only=True, omit_defaults=True):
    """The attributes of `truncate`.

    `bytes` is how much remains of `field` (default `body`),
    or of the whole message if it has no such field.
    """

    ends = True  # the receiver would read later bytes as the rest of the body
    bytes: Natural = 0

    @property
    def fault(self) -> str:
        """Return the fault's name in flip ids."""
        return f"truncate:{self.bytes}"

    @property
    def has_flip_id(self) -> bool:
        """Return whether the body is cut, since a flip id cannot name another field."""
        return self.field in (None, "body") and not self.skip_empty

    def replace(self, state: Memory, claim: Claim) -> Copies:
        """Return the message up to the cut."""
        left, copy = self.bytes, claim.copy
        for _, start, length in copy.runs.get(
            self.field or "body", [FieldPiece(0, 0, len(copy.original))]
        ):
            if left < length:
                copy.remove(start + left, len(copy.original))
                return (copy,)
            left -= length
        raise ValueError(
            f"only {self.bytes - left} bytes, so none can be cut to leave {self.bytes}"
        )
