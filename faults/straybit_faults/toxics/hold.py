"""`hold`: keeps a message from its receiver until a client of the API releases it."""

from __future__ import annotations

from straybit_faults.identity import matches
from straybit_faults.toxics.interruption import Interruption
from straybit_faults.toxics.whole import Natural
from straybit_faults.wire import Message


class Hold(Interruption, kw_only=True, omit_defaults=True):
    """A message is also released after `timeout` milliseconds, and when the toxic is removed.

    Other toxics act after the release. Of several holds that match a message, only one acts.
    A message whose identity matches the pattern `unless` does not count.
    """

    timeout: Natural = 10_000
    unless: str | None = None

    def skips(self, message: Message) -> bool:
        """Return True also for trailers, whose request has been passed on already."""
        is_exempt = self.unless is not None and matches(self.unless, message.identity or "")
        return is_exempt or message.is_trailer or super().skips(message)
