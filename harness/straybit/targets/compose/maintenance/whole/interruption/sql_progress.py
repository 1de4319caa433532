"""How far one attempt of a migration has come in PostgreSQL or MySQL. This module does no I/O."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field

from straybit.engine.capture.messages import CapturedMessage
from straybit.targets.compose.maintenance.whole.interruption.kills import KillPoint, SqlKill
from straybit.targets.compose.maintenance.whole.interruption.statements import Effect, Request
from straybit.targets.compose.network.traffic import link_ends
from straybit_faults.operation import TransactionStatus

MAX_CHANGES = 300
"""The number of changes after which a migration is killed, since the proxy delays each one.

That matters if it changes its rows one by one.
"""


@dataclass
class _Changes:
    """The SQL statements of a migration that the database has received on one connection."""

    committed: list[Request] = field(default_factory=list)
    pending: list[Request] = field(default_factory=list)

    @property
    def has_changed_schema(self) -> bool:
        return any(one.effect is Effect.SCHEMA for one in (*self.committed, *self.pending))


class SqlProgress:
    """Tracks a database migration's SQL requests, and picks the request at which to kill it.

    `is_starting` tells whether a service is still starting up, so that its writes may be a
    migration.
    """

    def __init__(self, point: KillPoint, is_starting: Callable[[str], bool]) -> None:
        self._point = point
        self._is_starting = is_starting
        self._connections: dict[tuple[str, int], _Changes] = defaultdict(_Changes)
        self._commits = 0
        self._last = ""

    @property
    def statements(self) -> int:
        """How many statements of a migration the database has received, and not rolled back."""
        return sum(len(one.committed) + len(one.pending) for one in self._connections.values())

    @property
    def has_changed_schema(self) -> bool:
        """Whether any statement of the migration so far changes a schema."""
        return any(one.has_changed_schema for one in self._connections.values())

    def note_reply(self, reply: CapturedMessage) -> None:
        """Update a migration's count of commits from the transaction status in a server's reply.

        MySQL commits each change of a schema at once.
        """
        changes = self._connections[reply.link, reply.connection]
        status = reply.protocol.transaction(reply)
        if status is TransactionStatus.IDLE and changes.pending:
            self._commits += 1
            changes.committed += changes.pending
        if status in (TransactionStatus.IDLE, TransactionStatus.FAILED):
            changes.pending = []

    def admit(self, request: Request) -> SqlKill | None:
        """Decide whether to let a migration's next SQL request through, or to kill the migration.

        Return a record of the kill, or else count the request and return None.
        """
        changes = self._connections[request.link, request.connection]
        if request.effect is Effect.ROLLBACK:
            changes.pending = []
        elif request.effect is Effect.COMMIT:
            if changes.pending and self._point.takes_transaction:
                return self._kill_before(request, changes)
        elif self._is_migration(request, changes):
            if self._commits >= self._point.commits or self.statements >= MAX_CHANGES:
                return self._kill_before(request, changes)
            changes.pending.append(request)
            self._last = request.name
        return None

    def _is_migration(self, request: Request, changes: _Changes) -> bool:
        if request.effect is Effect.NONE:
            return False
        if request.effect is Effect.SCHEMA or changes.has_changed_schema:
            return True
        if request.effect is Effect.REPEATABLE and not self.statements:
            return False
        return self._is_starting(link_ends(request.link)[0])

    def _kill_before(self, request: Request, changes: _Changes) -> SqlKill:
        return SqlKill(
            service=link_ends(request.link)[0],
            last=self._last,
            held=request.name,
            statements=self.statements,
            commits=self._commits,
            is_in_transaction=bool(changes.pending),
        )
