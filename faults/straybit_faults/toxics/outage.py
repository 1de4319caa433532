"""`outage`: makes links unreachable for a while, starting at a message."""

from __future__ import annotations

from straybit_faults.toxics.interruption import Interruption
from straybit_faults.toxics.whole import Natural
from straybit_faults.wire import Direction


class Outage(Interruption, kw_only=True, omit_defaults=True):
    """The toxic's own proxy and those in `links` close all connections, and reset new ones.

    The outage ends after `duration` milliseconds, or when the toxic is removed.
    With `deliver`, the message reaches its receiver first; otherwise it is dropped.
    """

    duration: Natural = 0
    deliver: bool = False
    links: tuple[str, ...] = ()

    @property
    def acts_after(self) -> bool:
        """Return whether the message is passed on before the outage starts."""
        return self.deliver

    def check(self, direction: Direction) -> None:
        """Raise ValueError also if an entry of `links` is empty."""
        super().check(direction)
        if "" in self.links:
            raise ValueError("links must be names of proxies, such as worker:queue")
