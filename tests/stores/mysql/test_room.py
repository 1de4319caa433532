"""The workload stays well below the limits of a real MariaDB, which tells its own usage."""

import pytest
import servers

from .._driven.steps import exhaust_connections


@pytest.mark.fetched
def test_mariadb_keeps_a_connection_for_the_user(driven):
    """The server has refused nobody."""
    store = driven(servers.mariadb("--max-connections=12"), kind="mariadb")
    assert "max_connections on a" in exhaust_connections(store)
    assert int(store.probe.ask("SHOW STATUS LIKE 'Max_used_connections'").rows[0][1]) < 12
