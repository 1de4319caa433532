"""Record the requests that an update's services send to the stores. This module does no I/O."""

from __future__ import annotations

from collections import deque
from collections.abc import Collection

from straybit.engine.capture.messages import Capture, CapturedMessage
from straybit.targets.compose.maintenance.whole.interruption.statements import (
    Effect,
    Request,
    effect_of,
)
from straybit.targets.compose.network.traffic import link_ends
from straybit_faults.identity import matches
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction

RUNNING_KINDS = ("query", "execute")
"""The kinds of messages with which a client of PostgreSQL or MySQL runs a statement."""
READS = "SELECT *"
"""The pattern for the requests that only read, which the proxy never holds."""
MAX_UNMATCHED = 1_000

_UNKNOWN = -1


class StoreCalls:
    """A record of the requests that services sent to the stores while the application was updated.

    The `sql_links` lead to PostgreSQL or MySQL.
    """

    def __init__(self, sql_links: Collection[str]) -> None:
        self._sql_links = sql_links
        self._unmatched: deque[CapturedMessage] = deque(maxlen=MAX_UNMATCHED)
        self.has_sql = False
        self._unheld_changes: deque[CapturedMessage] = deque(maxlen=MAX_UNMATCHED)
        self.unread: dict[tuple[str, str], str] = {}
        """Why a service's requests to an SQL store could not be read."""
        self.other_writes: set[tuple[str, str]] = set()
        """The services that may have written to another kind of store, each with that store."""

    def add(self, capture: Capture) -> None:
        """Record the requests that services sent to the stores, from newly captured traffic."""
        for link, reason in capture.unreadable:
            if link in self._sql_links:
                self.unread[link_ends(link)] = reason
        for message in capture.messages:
            if message.direction is Direction.UP:
                self._add_request(message)

    def _add_request(self, message: CapturedMessage) -> None:
        ends = link_ends(message.link)
        is_encrypted = message.kind in message.protocol.opaque
        if message.link not in self._sql_links:
            if is_encrypted or message.operation.kind.may_write:
                self.other_writes.add(ends)
        elif is_encrypted:
            self.unread[ends] = "they use TLS"
        elif message.kind in RUNNING_KINDS:
            self.has_sql = True
            if not matches(READS, message.identity):
                self._unmatched.append(message)
                if Request.of(message).effect is Effect.SCHEMA:
                    self._unheld_changes.append(message)

    def take_held(self, receipt: Receipt) -> Request:
        """Return the SQL request that the proxy is delaying, given the proxy's receipt for it."""
        link, name = receipt.proxy, receipt.identity or ""
        alike = [one for one in self._unmatched if (one.link, one.identity) == (link, name)]
        if not alike:  # it is so long that only its beginning has arrived
            return Request(link=link, connection=_UNKNOWN, name=name, effect=effect_of(name))
        message = next((one for one in alike if one.offset == receipt.offset), alike[-1])
        self._unmatched.remove(message)
        if message in self._unheld_changes:
            self._unheld_changes.remove(message)
        return Request.of(message)

    def find_unheld_change(self) -> Request | None:
        """Return a migration's first schema change that the proxy let pass without holding it.

        straybit had no chance to kill the migration before such a request.
        """
        return next(map(Request.of, self._unheld_changes), None)
