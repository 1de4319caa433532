"""The workload stays well below the limits of a real PostgreSQL, which tells its own usage."""

import pytest
import servers

from .._driven.steps import exhaust_connections, fill


@pytest.mark.fetched
def test_postgres_keeps_a_connection_for_the_user(driven):
    """Those for superusers do not count."""
    store = driven(servers.postgres("max_connections=15"), kind="postgres", user="tester")
    assert "max_connections on a" in exhaust_connections(store)
    clients = "SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend'"
    assert store.probe.ask(clients).rows[0][0] == 10


@pytest.mark.fetched
def test_an_idle_slot_of_postgres_survives(driven):
    """Beyond that limit, its subscriber could never catch up."""
    store = driven(servers.postgres("max_slot_wal_keep_size=1MB"), kind="postgres", user="tester")
    store.probe.ask("SELECT pg_create_logical_replication_slot('reports', 'pgoutput')")
    driver = store.connect()

    assert fill(store, lambda values: [driver.add(*pair) for pair in values.items()]) > 500
    store.probe.ask("CHECKPOINT")
    assert store.probe.ask("SELECT wal_status FROM pg_replication_slots").rows == [["reserved"]]
    assert "max_slot_wal_keep_size for the slot reports" in store.refusals[-1]
