"""Transactions show what Hermitage predicts for MySQL, and what MariaDB and Galera add to it."""

import pytest
from drafting import PASSWORD, prepare

from .._live.isolation import (
    WEAK_READS,
    expect_storm_to_pass,
    find_anomalies,
    run_tests,
    write_server,
)

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]

DIRTY_READS = {"a dirty read of an unfinished write", "a circle of dirty reads"}
SET_LEVEL = "{client} -p$MYSQL_ROOT_PASSWORD -e 'SET GLOBAL TRANSACTION ISOLATION LEVEL {{level}}'"
ON_ALL_NODES = """
def test_galera(cluster):
    with cluster.trial(workload="transactions") as trial:
        trial.watch(20)
    trial.expect_isolation()
"""


def write(project, image, **settings):
    passwords = {"MYSQL_ROOT_PASSWORD": PASSWORD, "MARIADB_ROOT_PASSWORD": PASSWORD}
    node = {"image": f"straybit-store:{image}", "environment": passwords}
    write_server(project, "mysql", node, password=PASSWORD, **settings)


def test_the_levels_of_mysql(project):
    """Its repeatable read loses updates, unlike that of PostgreSQL."""
    write(project, "mysql")
    levels = ["read uncommitted", "read committed", "repeatable read", "serializable"]

    output, found = find_anomalies(project, SET_LEVEL.format(client="mysql"), levels)

    assert found.pop("read uncommitted") >= WEAK_READS | DIRTY_READS
    assert found == {
        "read committed": WEAK_READS,
        "repeatable read": WEAK_READS - {"a non-repeatable read"},
        "serializable": set(),
    }
    assert "If your application must not see that, serializable prevents it" in output


def test_mariadb_has_snapshot_isolation(project):
    """That is the default since version 11.6.2."""
    write(project, "mariadb")
    levels = ["repeatable read", "serializable"]

    _, found = find_anomalies(project, SET_LEVEL.format(client="mariadb"), levels)

    assert found == {"repeatable read": {"write skew"}, "serializable": set()}


def test_galera_is_not_serializable_between_nodes(project):
    """It keeps what its manual promises."""
    store = f"{{kind: mysql, nodes: [galera-1, galera-2, galera-3], password: {PASSWORD}, isolation: serializable}}"
    description = f"x-straybit:\n  copy: false\n  stores:\n    db: {store}\n"
    project.compose_file.write_text(prepare(project, "galera") + description)

    output, verdicts, records = run_tests(project, ON_ALL_NODES)

    assert verdicts["test_galera"].startswith("passed"), output
    (record,) = records["test_galera"]
    assert "write skew" in {case["name"] for case in record["cases"]}
    assert "no level of this store prevents it" in " ".join(output.split())


def test_a_storm_on_mysql_raises_no_alarm(project):
    """Its own level is serializable here."""
    write(project, "mysql", isolation="serializable")
    expect_storm_to_pass(project, "db")
