"""The survey of MySQL and MariaDB."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from straybit.chaos.history.survey import Dataset
from straybit.chaos.workload.connections.connection import RefusedError
from straybit.stores.surveyor import (
    MAX_LISTED,
    OWN_PREFIX,
    ReplicaSurveyor,
    Setting,
)

_SETTINGS = """
SHOW GLOBAL VARIABLES
WHERE variable_name IN ('innodb_flush_log_at_trx_commit', 'log_bin', 'sync_binlog')
"""
_TABLES = f"""
SELECT table_schema AS db, table_name AS name, engine AS kind FROM information_schema.tables
WHERE engine IS NOT NULL AND table_type <> 'SEQUENCE' AND locate('{OWN_PREFIX}', table_name) <> 1
    AND table_schema NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')
ORDER BY engine <> 'MEMORY', 1, 2 LIMIT {MAX_LISTED}
"""
_FILTER = re.compile("(Replicate|Binlog)_(Wild_)?(Do|Ignore)_(DB|Table)")

_Record = Mapping[str, Any]


@dataclass
class MysqlSurveyor(ReplicaSurveyor):
    """`sources` returns the status of each link to a source. MariaDB calls that a master."""

    records: Callable[[str], Sequence[_Record]]
    sources: Callable[[], Sequence[_Record]]

    def version(self) -> str:
        """See Surveyor."""
        return str(self.records("SELECT version() AS version")[0]["version"])

    def upstream(self) -> str:
        """See Surveyor."""
        return next((_about_source(link, "Host") for link in self.sources()), "")

    def settings(self) -> Iterator[Setting]:
        """See Surveyor."""
        for record in self.records(_SETTINGS):
            yield record["Variable_name"], record["Value"]
        for link in self.sources():
            yield "Source_SSL_Allowed", _about_source(link, "SSL_Allowed")

    def filters(self) -> Iterator[str]:
        """See Surveyor."""
        for record in (*self.sources(), *self._binary_log()):
            for name in filter(_FILTER.fullmatch, record):
                if record[name]:
                    yield f"{name.lower()}={record[name]}"

    def _binary_log(self) -> Sequence[_Record]:
        with suppress(RefusedError):  # MySQL 8.4 knows only this name, and MariaDB the other
            return self.records("SHOW BINARY LOG STATUS")
        return self.records("SHOW MASTER STATUS")

    def datasets(self) -> Iterator[Dataset]:
        """See Surveyor. A user sees only the tables on which it has some right."""
        for table in self.records(_TABLES):
            engine, path = table["kind"], (table["db"], table["name"])
            yield Dataset(
                "table",
                ".".join(path),
                volatility="is in memory" if engine == "MEMORY" else "",
                fragility="uses MyISAM, which a crash can damage" if engine == "MyISAM" else "",
                settings={"engine": engine},
                path=path,
            )


def _about_source(link: _Record, name: str) -> str:
    return str(link.get(f"Source_{name}") or link[f"Master_{name}"])
