"""Lose the newest 1% of a table in PostgreSQL: `python benchmarks/large_tables.py [ROWS]`.

The goal: at ten times the size, the comparison takes at most ten times as long,
in less than 500 MB.
"""

from __future__ import annotations

import resource
import sys
import time
from contextlib import ExitStack, closing, nullcontext
from pathlib import Path

from straybit.chaos.checkers.own_data import judge_own_data
from straybit.chaos.history.records import TrialHistory
from straybit.stores.node import StoreNode
from straybit.stores.own_data.watch import OwnDataWatch
from straybit.stores.postgres.driver import PostgresDriver, PostgresSettings
from straybit.stores.survey import survey_store

sys.path.insert(0, str(Path(__file__).parents[1] / "tests" / "support"))
from servers import postgres

USUAL_ROWS = 1_000_000
FACTOR = 10
MAX_MEGABYTES = 500
FILL_TIMEOUT_S = 600.0


def measure(address: tuple[str, int], rows: int) -> float:
    """Return the seconds of both readings. Exits unless they find the loss."""
    node = StoreNode("db", PostgresSettings(kind="postgres", user="tester"), lambda: address)
    node.run.nodes.append(node)
    with ExitStack() as stack:
        admin = stack.enter_context(closing(PostgresDriver(node, FILL_TIMEOUT_S)))
        admin.ask("DROP TABLE IF EXISTS notes")
        numbers = f"generate_series(1, {rows}) AS id"
        admin.ask(f"CREATE TABLE notes AS SELECT id, 'note ' || id AS text FROM {numbers}")
        admin.ask("ALTER TABLE notes ADD PRIMARY KEY (id)")
        survey = survey_store("db", [node], lambda _: nullcontext(admin))

        began = time.monotonic()
        watch = OwnDataWatch(
            survey,
            node.run,
            connect=lambda _, timeout_s: PostgresDriver(node, timeout_s),
            item_noun="row",
            find_writer=lambda: "the application",
        )
        took_s = time.monotonic() - began
        admin.ask("SET track_counts = off")  # or the server would explain the loss
        admin.ask(f"DELETE FROM notes WHERE id > {rows - rows // 100}")
        node.incarnation = lambda: "restarted"
        began = time.monotonic()
        check = watch.compare(away=(), only=None)
        took_s += time.monotonic() - began

    harms = [harm for harm in judge_own_data(check, TrialHistory(budgets={})) if not harm.excuse]
    if not harms or check.changes[0].is_sample:
        sys.exit(f"{rows:,} rows were not compared whole")
    print(f"{rows:,} rows: {took_s:.1f} s; {harms[0]}", flush=True)
    return took_s


def main() -> None:
    """Exit with 1 if the goal is missed."""
    rows = int(sys.argv[1]) if sys.argv[1:] else USUAL_ROWS
    with postgres() as address:
        usual_s, large_s = measure(address, rows), measure(address, rows * FACTOR)
    megabytes = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024
    print(f"{large_s / usual_s:.1f} times as long, in {megabytes:.0f} MB")
    sys.exit(large_s > FACTOR * usual_s or megabytes > MAX_MEGABYTES)


if __name__ == "__main__":
    main()
