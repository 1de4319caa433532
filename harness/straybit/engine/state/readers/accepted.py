"""Effects that only the traffic shows, such as accepted mails, as rows.

This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Protocol, cast

from straybit.engine.state.rows import RowChange
from straybit_faults.about import EffectReader, ProtocolInfo, WholeMessage
from straybit_faults.wires.bounded import Recent


class LinkMessage(Protocol):
    """A `WholeMessage` that was captured on a link."""

    @property
    def link(self) -> str:
        """`CALLER:CALLEE` or `CALLER:CALLEE..PORT`."""

    @property
    def connection(self) -> int:
        """The number of its connection on that link."""

    @property
    def protocol(self) -> ProtocolInfo:
        """What its wire says about its protocol."""


class AcceptedEffects:
    """Follows what servers accept. A call may begin in one capture and end in the next."""

    def __init__(self) -> None:
        self._readers: Recent[tuple[str, int], EffectReader] = Recent()

    def accepted_rows(self, messages: Iterable[LinkMessage]) -> list[RowChange]:
        """Return an added row for each effect. Pass every message once, in order.

        Captures show what a server sent, so an effect counts even if a fault dropped its reply.
        """
        rows = []
        for message in messages:
            new_reader = message.protocol.effects
            if new_reader is None:
                continue
            key = (message.link, message.connection)
            reader = self._readers[key] = self._readers.get(key) or new_reader()
            if effect := reader(cast("WholeMessage", message)):
                callee = message.link.partition(":")[2].partition("..")[0]
                rows.append(RowChange(callee, effect.table, "", None, effect.cells))
        return rows
