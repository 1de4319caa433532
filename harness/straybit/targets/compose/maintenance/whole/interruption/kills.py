"""Where a migration is killed, and what a failure after that means. This module does no I/O."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from straybit.backends.containers.containers import service_of
from straybit.causes import updates
from straybit.causes.records import Cause
from straybit.chaos.checkers.messages.wording import count_of

STEPS = (1, 2, 3, 5, 10, 30)
"""How many commits each successive attempt of a migration may make before it is killed.

Most migrations that cannot resume fail at the first.
"""


@dataclass(frozen=True, kw_only=True)
class KillPoint:
    """The point at which to kill a database migration: its first change after `commits` commits.

    With `takes_transaction`, it is also killed just before it commits a transaction.
    """

    commits: int
    takes_transaction: bool


@dataclass(frozen=True, kw_only=True)
class SqlKill:
    """A record of where a migration of an SQL database was killed, between two statements.

    `last` reached the server, and `held` did not. The counts are those of the killed attempt.
    `statements` has only those that change something.
    """

    service: str
    last: str
    held: str
    statements: int
    commits: int
    is_in_transaction: bool

    def __str__(self) -> str:
        progress = (
            f"{count_of(self.statements, 'statement')} and {count_of(self.commits, 'commit')}"
        )
        return f"{self.service} between `{self.last}` and `{self.held}`, after {progress}"


@dataclass(frozen=True, kw_only=True)
class SqliteKill:
    """A record of a kill of an SQLite database's migration, after `commits` commits.

    It `is_late` if those are more than were planned. With `had_failed`, the migration had exited
    before the kill, perhaps because straybit had locked the database.
    """

    service: str
    path: str
    commits: int
    is_late: bool
    had_failed: bool = False

    def __str__(self) -> str:
        aside = " (it failed as soon as the database was locked)" if self.had_failed else ""
        return f"{self.service} after {count_of(self.commits, 'commit')} to {self.path}{aside}"


Kill = SqlKill | SqliteKill


def next_point(kills: Sequence[Kill]) -> KillPoint | None:
    """Return the point at which to kill a database migration next, or None after enough kills.

    Each attempt may make more commits than the last, and one is killed just before a commit. The
    kills end after a second one inside a transaction, which is then too long for any attempt to get
    further.
    """
    in_transaction = sum(isinstance(kill, SqlKill) and kill.is_in_transaction for kill in kills)
    steps = STEPS[len(kills) - in_transaction :]
    if not steps or in_transaction > 1:
        return None
    return KillPoint(commits=steps[0], takes_transaction=not in_transaction)


def describe_kills(kills: Sequence[Kill]) -> str:
    """Return a clause that says at which points straybit killed a database migration."""
    return f"straybit killed {', and then '.join(map(str, kills))}"


def explain_failure(kill: Kill, *, works_without: bool | None) -> Cause:
    """Return the cause to report when an application fails after its migration was killed.

    `works_without` says whether the same new version works without a kill, or is None if that is
    unknown.
    """
    if works_without is False:
        return updates.fails_without_kill()
    service = service_of(kill.service)
    return updates.migration_cannot_resume(service, str(kill), has_control=bool(works_without))


def explain_loss(kills: Sequence[Kill]) -> Cause:
    """Return the cause to report when data is harmed after a migration was killed and run again."""
    return updates.migration_resumes_wrongly(describe_kills(kills))
