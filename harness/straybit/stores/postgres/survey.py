"""The survey of PostgreSQL."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from dataclasses import dataclass
from typing import Any

from straybit.chaos.history.survey import Dataset
from straybit.stores.driver import LoginError
from straybit.stores.postgres import patroni
from straybit.stores.sql import SqlDriver
from straybit.stores.surveyor import (
    MAX_DATABASES,
    MAX_LISTED,
    OWN_PREFIX,
    ReplicaSurveyor,
    Setting,
)

_SETTINGS = """
SELECT name, setting FROM pg_settings
WHERE name IN ('fsync', 'synchronous_commit', 'data_checksums', 'ssl', 'max_slot_wal_keep_size')
    OR name = 'primary_slot_name' AND pg_is_in_recovery()
"""
DATABASES = "SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate ORDER BY oid"
_TABLES = f"""
SELECT nspname, relname, relpersistence = 'u', current_setting('synchronous_commit')
FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace
WHERE relkind = 'r' AND nspname !~ '^(pg_|information_schema$)' AND relname !~ '^{OWN_PREFIX}'
    AND NOT EXISTS (SELECT FROM pg_depend
        WHERE classid = 'pg_class'::regclass AND objid = c.oid AND deptype = 'e')
ORDER BY 3 DESC, 1, 2 LIMIT {MAX_LISTED}
"""
"""This leaves out temporary tables, and those of extensions."""

_Driver = SqlDriver[Any, Any]


@dataclass
class PostgresSurveyor(ReplicaSurveyor):
    """A session sees the tables of one database, so `in_database` opens one in each."""

    driver: _Driver
    in_database: Callable[[str], AbstractContextManager[_Driver]]

    def version(self) -> str:
        """See Surveyor."""
        return str(self.driver.ask("SHOW server_version").rows[0][0]).split()[0]

    def upstream(self) -> str:
        """See Surveyor. Without the role pg_monitor, a user sees no host."""
        rows, _ = self.driver.ask("SELECT sender_host FROM pg_stat_wal_receiver")
        return "".join(host or "" for (host,) in rows)

    def settings(self) -> Iterator[Setting]:
        """See Surveyor."""
        driver = self.driver
        yield from ((name, value) for name, value in driver.ask(_SETTINGS).rows)
        if port := driver.settings.patroni_port:
            address = driver.node.address_of(port)
            yield "synchronous_mode", patroni.is_synchronous(address, driver.timeout_s)

    def datasets(self) -> Iterator[Dataset]:
        """See Surveyor."""
        databases = [name for (name,) in self.driver.ask(DATABASES).rows]
        unseen = databases[MAX_DATABASES:]
        for database in databases[:MAX_DATABASES]:
            try:
                yield from self._tables_in(database)
            except LoginError:
                unseen.insert(0, database)
        if unseen:
            raise OSError(f"{len(unseen)} of the databases were not opened, such as {unseen[0]}")

    def _tables_in(self, database: str) -> Iterator[Dataset]:
        with self.in_database(database) as driver:
            rows, _ = driver.ask(_TABLES)
        for schema, table, is_unlogged, commit in rows:
            yield Dataset(
                "table",
                f"{database}.{schema}.{table}",
                volatility="is unlogged" if is_unlogged else "",
                settings={"synchronous_commit": commit},
                path=(database, schema, table),
            )
