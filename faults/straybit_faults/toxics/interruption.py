"""The base of toxics that interrupt a connection at one message."""

from __future__ import annotations

from straybit_faults.toxics.whole import Whole


class Interruption(Whole, kw_only=True, omit_defaults=True):
    """A toxic that acts on the connection when a message's turn has come.

    It does not need the message's bytes, so the message may have any size, or no known end.
    The proxy's `Interrupter` carries it out; `replace` is not called.
    """

    @property
    def acts_after(self) -> bool:
        """Return whether the message is passed on before the toxic acts."""
        return False
