"""What a real MariaDB tells about the user's tables."""

import pytest
import servers

from straybit.stores.catalog import facts_for

pytestmark = pytest.mark.fetched


def test_a_watch_compares_all_rows(driven):
    """The sums find the rows that differ outside the sample. Names stay text."""
    store = driven(servers.mariadb(), kind="mariadb")
    ask = store.probe.ask
    table = "shop.`a``b; %s'`"
    columns = "name int PRIMARY KEY, value blob, place point, dice double AS (rand()) VIRTUAL"
    ask(f"CREATE TABLE {table} ({columns})")
    ask(f"INSERT INTO {table} (name, place) SELECT seq, point(1, 2) FROM shop.seq_1_to_6000")
    compare = store.watch()

    ask(f"UPDATE {table} SET value = '' WHERE name = 5500")
    ask(f"DELETE FROM {table} WHERE name IN (1, 6000)")

    (change,) = compare().values()
    assert (change.compared, change.is_sample, change.was_written) == (6000, False, False)
    assert (change.changed, change.missing, change.shrunk_by) == (1, 2, 2)


def test_a_table_of_myisam_is_fragile_and_has_a_remedy(driven):
    """MediaWiki keeps its search index in one, and a power failure can leave that unreadable."""
    store = driven(servers.mariadb(), kind="mariadb")
    for engine in ("InnoDB", "MyISAM"):
        store.probe.ask(f"CREATE TABLE shop.{engine} (id int PRIMARY KEY) ENGINE={engine}")

    flaws = {table.name: table.fragility for table in store.probe.surveyor().datasets()}
    assert not flaws["shop.InnoDB"]
    assert "InnoDB" in facts_for("mariadb").dataset_remedies[flaws["shop.MyISAM"]]
