"""What the drivers of SQL databases share for transactions: a table of lists for each run."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Literal

from straybit.chaos.history.isolation import Isolation, parse_level
from straybit.chaos.workload.connections.connection import Kind, RefusedError
from straybit.chaos.workload.connections.transactions import (
    AbortedError,
    Committed,
    ListStep,
    ReadOnlyError,
    Transactor,
)
from straybit.stores.catalog import facts_for
from straybit.stores.driver import C, FollowerError, ServerError, before_sending
from straybit.stores.node import S
from straybit.stores.sql import NoTableError, SqlDriver, SqlResult, quote_key

Level = Literal["default", "read uncommitted", "read committed", "repeatable read", "serializable"]
REPLICA_LEVEL = "repeatable read"
"""A standby of PostgreSQL refuses serializable, and in MySQL, its locks would hold up the log."""
GARBAGE = -1
"""Stands for a word in a list that is no number."""


class TransactionDriver(SqlDriver[S, C], Transactor):
    """A list is one row, whose text has a space before each number."""

    kinds = SqlDriver.kinds | {Kind.TRANSACTION}
    on_list_conflict: str
    """What makes an INSERT into the table `{table}` append to its `items`."""
    replica_check = "false"
    """An expression that is true on a replica. A pooler may send any single read to one."""

    @abstractmethod
    def _isolation_settings(self) -> tuple[str, Mapping[str, str]]:
        """Return the level of this login or of the description, and the settings that matter."""

    @abstractmethod
    def _begin(self, level: str) -> None:
        """Begin a transaction."""

    @abstractmethod
    def _create_lists(self, table: str) -> None:
        """Create a table with a `name` and its `items`, unless it exists."""

    def _read_committed(self, sql: str) -> Sequence[Sequence[str]]:
        return self.ask(sql).rows

    def isolation(self) -> Isolation:
        """See Transactor."""
        level, settings = self._isolation_settings()
        known = facts_for(self.settings.kind).isolation
        facts = next(one for one in known if one.when.items() <= settings.items())
        return Isolation(level=parse_level(level), levels=facts.levels, manual=facts.manual)

    def transact(self, steps: Sequence[ListStep], level: str) -> Committed:
        """See Transactor. The first one creates the table, also after a fault has taken it."""
        on_replica = self._is_follower()
        if on_replica and any(value is not None for _, value in steps):
            raise ReadOnlyError("it is a replica")
        try:
            with self._in_one_session():
                result = self._run_steps(steps, REPLICA_LEVEL if on_replica else level)
                self._commit()
        except NoTableError as error:
            if not on_replica:
                with before_sending():
                    self._create_lists(self.run.table_of_lists)
            raise AbortedError(str(error)) from None
        return result._replace(is_from_replica=on_replica or result.is_from_replica)

    def _is_follower(self) -> bool:
        try:
            self._refuse_on_follower()
        except FollowerError:
            return True
        return False

    def _run_steps(self, steps: Sequence[ListStep], level: str) -> Committed:
        """Nothing takes effect before the commit, so each error is a refusal."""
        try:
            with before_sending():
                self._begin(level)
                answers = [self._run_step(name, value) for name, value in steps]
        except RefusedError:
            try:
                self.ask("ROLLBACK")
            except OSError:
                self._disconnect()
            raise
        rows = [row for answer in answers for row in answer.rows]
        is_from_replica = any(row[1] for row in rows)
        return Committed([_parse_list(row[0]) for row in rows], is_from_replica)

    def _run_step(self, name: str, value: int | None) -> SqlResult:
        table, key = self.run.table_of_lists, quote_key(name)
        if value is None:
            items = f"(SELECT items FROM {table} WHERE name = {key})"
            return self.ask(f"SELECT {items}, {self.replica_check}")
        append = self.on_list_conflict.format(table=table)
        return self.ask(f"INSERT INTO {table} VALUES ({key}, ' {value:d}') {append}")

    def _commit(self) -> None:
        try:
            self.ask("COMMIT")
        except AbortedError:
            raise
        except RefusedError as error:  # only a conflict is known to undo a commit
            self._disconnect()
            raise ServerError(str(error)) from None

    def read_lists(self, names: Sequence[str]) -> Committed:
        """See Transactor."""
        on_replica = self._is_follower()
        table = self._name_to_read(self.run.table_of_lists)
        sql = f"SELECT name, items FROM {table} WHERE name IN ({', '.join(map(quote_key, names))})"
        texts = {}
        with suppress(NoTableError):
            texts = {row[0]: row[1] for row in self._read_committed(sql)}
        return Committed([_parse_list(texts.get(name)) for name in names], on_replica)


def _parse_list(text: str | None) -> list[int]:
    return [int(word) if word.isdecimal() else GARBAGE for word in (text or "").split()]
