"""What a real PostgreSQL tells a survey."""

import pytest
import servers

from straybit.chaos.history.survey import Dataset
from straybit.targets.compose.store_drivers.driven_survey import describe_gaps

pytestmark = pytest.mark.fetched


def test_it_sees_the_applications_database(driven):
    """The weakest table comes first. A user who may not connect there is told so."""
    admin = driven(servers.postgres(), kind="postgres", user="tester")
    address = admin.node.address()
    admin.probe.ask("CREATE DATABASE shop")
    admin.probe.ask("ALTER DATABASE shop SET synchronous_commit = off; CREATE USER guest")
    admin.probe.ask("REVOKE CONNECT ON DATABASE shop FROM public")
    shop = driven(address, kind="postgres", user="tester", database="shop")
    shop.probe.ask(
        "CREATE TABLE orders (); CREATE UNLOGGED TABLE visits (); CREATE TEMP TABLE t ()"
    )
    shop.probe.add("own", b"value")

    settings = {"synchronous_commit": "off"}
    assert admin.survey().datasets == (
        Dataset(
            "table",
            "shop.public.visits",
            "is unlogged",
            settings=settings,
            path=("shop", "public", "visits"),
        ),
        Dataset(
            "table", "shop.public.orders", settings=settings, path=("shop", "public", "orders")
        ),
    )
    assert shop.survey().nodes["a"].settings.items() >= settings.items()

    limited = driven(address, kind="postgres", user="guest").survey()
    assert "fsync" in limited.nodes["a"].settings
    assert "were not opened, such as shop" in "".join(describe_gaps(limited))


def test_no_statement_looks_like_damage(driven):
    """Some change the text of a row without a new version. Names stay text."""
    store = driven(servers.postgres(), kind="postgres", user="tester")
    ask = store.probe.ask
    table = '"it\'s "":a""; %s\\ {ü}"'
    ask("CREATE TYPE mood AS ENUM ('good'); CREATE TYPE pair AS (a int); CREATE USER guest")
    ask(f"CREATE TABLE {table} (t int, r mood, p pair, at timestamptz, PRIMARY KEY (r, t))")
    ask(f"INSERT INTO {table} SELECT n, 'good', ROW(1)::pair, now() FROM generate_series(1, 9) n")

    for statement in (
        f"ALTER TABLE {table} ADD COLUMN more int DEFAULT 1",
        f"ALTER TABLE {table} DROP COLUMN more",
        "ALTER TYPE pair ADD ATTRIBUTE b int",
        "ALTER TYPE mood RENAME VALUE 'good' TO 'fine'",
        "ALTER DATABASE postgres SET TimeZone = 'Asia/Tokyo'",
        f"UPDATE {table} SET at = now()",
        f"VACUUM (FULL, FREEZE) {table}",
    ):
        compare = store.watch()
        ask(statement)
        (change,) = compare().values()
        assert (change.sampled, change.corrupt) == (9, 0), statement
        assert change.kept == 9 or change.was_written, statement

    (change,) = driven(store.node.address(), kind="postgres", user="guest").watch()().values()
    assert "permission denied" in change.why_unread
    assert not change.errors
