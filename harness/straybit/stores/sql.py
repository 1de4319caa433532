"""What the drivers of SQL databases share: the tables of names and values of each run."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Collection, Sequence
from contextlib import suppress
from typing import Any, NamedTuple

from straybit.chaos.workload.connections.connection import RefusedError, UnmetError
from straybit.stores.driver import C, before_sending
from straybit.stores.keys import KeyDriver, batches_of
from straybit.stores.node import S


class NoTableError(RefusedError):
    """The node does not have the table, or not yet."""


class SqlResult(NamedTuple):
    """The answer to a statement. `changed` counts rows."""

    rows: Sequence[Sequence[Any]]
    changed: int


class SqlDriver(KeyDriver[S, C]):
    """Each statement is a transaction, and takes one round trip.

    Values are written in hex, and keys have only letters and digits.
    """

    on_conflict: str
    """What makes an INSERT replace the value."""

    def _name_to_read(self, table: str) -> str:
        """Return a table's name, as a read needs it."""
        return table

    @abstractmethod
    def ask(self, sql: str) -> SqlResult:
        """Send a statement. A duplicate key raises UnmetError."""

    @abstractmethod
    def _bytes(self, value: bytes) -> str:
        """Return the literal of a value."""

    @abstractmethod
    def _create_table(self, table: str) -> None:
        """Create a table, unless it exists."""

    def _change(self, key: str, sql: str) -> int:
        """The first write creates the key's table, also after a fault has taken it."""
        with suppress(NoTableError):
            return self.ask(sql).changed
        with before_sending():
            self._create_table(self.run.table_of(key))
        return self.ask(sql).changed

    def _insert(self, key: str, value: bytes) -> str:
        return (
            f"INSERT INTO {self.run.table_of(key)} VALUES ({quote_key(key)}, {self._bytes(value)})"
        )

    def add(self, key: str, value: bytes) -> None:
        """See KeyConnection."""
        self._change(key, self._insert(key, value))

    def put(self, key: str, value: bytes) -> None:
        """See KeyConnection."""
        self._change(key, f"{self._insert(key, value)} {self.on_conflict}")

    def put_if(self, key: str, value: bytes, expected: bytes | None) -> None:
        """See ConditionalWriter."""
        if expected is None:
            self.add(key, value)
        elif not self._change(
            key,
            f"UPDATE {self.run.table_of(key)} SET value = {self._bytes(value)} "
            f"WHERE name = {quote_key(key)} AND value = {self._bytes(expected)}",
        ):
            raise UnmetError("the key has another value")

    def delete(self, key: str) -> None:
        """See Deleter."""
        self._change(key, f"DELETE FROM {self.run.table_of(key)} WHERE name = {quote_key(key)}")

    def get(self, key: str) -> bytes | None:
        """See KeyConnection."""
        return self.read([key]).get(key)

    def read(self, keys: Collection[str]) -> dict[str, bytes]:
        """See BatchReader."""
        values: dict[str, bytes] = {}
        for table in self.run.tables:
            values.update(self._read_from(self._name_to_read(table), keys))
        return values

    def _read_from(self, table: str, keys: Collection[str]) -> dict[str, bytes]:
        values: dict[str, bytes] = {}
        with suppress(NoTableError):
            for batch in batches_of(keys):
                names = ", ".join(map(quote_key, batch))
                rows, _ = self.ask(f"SELECT name, value FROM {table} WHERE name IN ({names})")
                values.update((name, value) for name, value in rows)
        return values


def quote_key(key: str) -> str:
    """Return the literal of a key."""
    assert key.isalnum(), "only the workloads choose keys"
    return f"'{key}'"
