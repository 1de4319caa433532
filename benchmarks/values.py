"""Compare a table of PostgreSQL across a migration: `python benchmarks/values.py [ROWS...]`.

The migration copies the table under other names, and loses 1% of its rows, so each value is traced.
The goal: a million rows in 30 s, and ten times as many in ten times that, within 500 MB.
"""

from __future__ import annotations

import resource
import sys
import time
from contextlib import closing
from pathlib import Path

from straybit.stores.node import StoreNode
from straybit.stores.own_data.values.baseline import Baseline
from straybit.stores.own_data.values.comparison import ValueComparison
from straybit.stores.own_data.values.inventory import Inventory
from straybit.stores.own_data.values.stores import add_store
from straybit.stores.postgres.driver import PostgresDriver, PostgresSettings

sys.path.insert(0, str(Path(__file__).parents[1] / "tests" / "support"))
from servers import postgres

SIZES = (1_000_000, 10_000_000)
MAX_S_PER_ROW = 30 / 1_000_000
MAX_MEGABYTES = 500
FILL_TIMEOUT_S = 600.0

TABLE = """
DROP TABLE IF EXISTS posts;
CREATE UNLOGGED TABLE notes AS SELECT id, 'author ' || id % 5000 AS author,
    'the text of note number ' || id AS body, id % 5 + 1 AS stars, now() AS created
FROM generate_series(1, {rows}) AS id
"""
MIGRATION = """
CREATE UNLOGGED TABLE posts AS SELECT id::bigint, author AS writer, body AS content,
    stars::bigint AS rating, created
FROM notes WHERE id % 100 > 0;
DROP TABLE notes
"""


def measure(address: tuple[str, int], rows: int) -> float:
    """Return the seconds of the readings and the comparison. Exits unless it is right."""
    node = StoreNode("db", PostgresSettings(kind="postgres", user="tester"), lambda: address)

    def read(earlier: Inventory | None = None) -> Inventory:
        inventory = Inventory(earlier=earlier)
        add_store(
            inventory,
            "db",
            ["db"],
            lambda _, timeout_s: PostgresDriver(node, timeout_s),
            now_unix=time.time(),
        )
        return inventory

    with closing(PostgresDriver(node, FILL_TIMEOUT_S)) as admin:
        admin.ask(TABLE.format(rows=rows))
        began, began_cpu = time.monotonic(), time.process_time()
        first = read()
        baseline = Baseline.of(first, read(first), watched_s=1)
        took_s = time.monotonic() - began
        admin.ask(MIGRATION)
    began = time.monotonic()
    (result,) = ValueComparison(baseline=baseline, after=read()).results.values()
    took_s += time.monotonic() - began

    losses = {loss.column: loss.count for loss in result.losses}
    if losses != dict.fromkeys(["author", "body", "stars"], rows // 100):
        sys.exit(f"{rows:,} rows: wrong losses {losses}")
    cpu_s = time.process_time() - began_cpu
    print(f"{rows:,} rows: {took_s:.1f} s, with {cpu_s:.1f} s of straybit's own processor time")
    return took_s


def main() -> None:
    """Exit with 1 if the goal is missed."""
    sizes = list(map(int, sys.argv[1:])) or SIZES
    with postgres() as address:
        are_quick = [measure(address, rows) <= rows * MAX_S_PER_ROW for rows in sizes]
    megabytes = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024
    print(f"at most {megabytes:.0f} MB")
    sys.exit(not all(are_quick) or megabytes > MAX_MEGABYTES)


if __name__ == "__main__":
    main()
