"""straybit's writes to a real MariaDB reach nobody whom they can break."""

from contextlib import closing
from dataclasses import replace

import pytest
import servers

from straybit import RefusedError
from straybit.backends.clock import LIVE


@pytest.mark.fetched
@pytest.mark.parametrize(
    ("primary_options", "replica_options"),
    [(["--binlog-do-db=shop"], []), (["--binlog-format=row"], ["--replicate-do-db=shop"])],
)
def test_a_filter_of_mariadb_does_not_stop_its_replica(driven, primary_options, replica_options):
    """It gets all of straybit's statements, or none."""
    server = servers.mariadb("--server-id=1", "--log-bin=log", *primary_options)
    primary = driven(server, kind="mariadb").probe
    replica = driven(servers.mariadb("--server-id=2", *replica_options), kind="mariadb").probe
    address = primary.node.address()
    primary.ask("RESET MASTER")
    replica.ask(
        f"CHANGE MASTER TO master_host='127.0.0.1', master_port={address[1]}, master_user='root'"
    )
    replica.ask("START SLAVE")

    for database in ("", "shop"):
        driver = driven(address, kind="mariadb", database=database).probe
        driver.add("key", b"value")
        driver.close()
        driver.put("key", b"other")
        driver.remove_data()
    primary.ask("USE shop")
    primary.ask("CREATE TABLE orders (id int)")

    def status():
        return replica._records("SHOW REPLICA STATUS")[0]

    def tables():
        return [name for (name,) in replica.ask("SHOW TABLES IN shop").rows]

    LIVE.wait_until(lambda: status()["Last_SQL_Error"] or "orders" in tables(), 30)
    assert status()["Last_SQL_Error"] == ""
    assert tables() == ["orders"]

    alone = driven(replica.node.address(), kind="mariadb", database="shop").probe
    with pytest.raises(RefusedError, match="it is a replica"):
        alone.add("key", b"value")


@pytest.mark.fetched
def test_a_proxy_is_asked_for_the_role_within_a_transaction(driven):
    """Only then does MaxScale pass the question to the server that gets the writes."""
    direct = driven(servers.mariadb("--general-log", "--log-output=TABLE"), kind="mariadb").probe
    with closing(type(direct)(replace(direct.node, is_proxy=True), 5)) as proxied:
        proxied.require_leader()
        log = "SELECT argument FROM mysql.general_log WHERE thread_id = connection_id()"
        statements = [statement for (statement,) in proxied.ask(log).rows]
    transaction = statements[statements.index("BEGIN") : statements.index("COMMIT")]
    assert "SHOW REPLICA STATUS" in transaction
    assert "SHOW VARIABLES LIKE 'read_only'" in transaction
