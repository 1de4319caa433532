"""Transactions show what Hermitage predicts for PostgreSQL, and the bug of version 12.3."""

import pytest
from drafted_suite import Suite, expect_verdicts
from drafting import KILL, PASSWORD, draft_suite

from .._live.isolation import (
    WEAK_READS,
    expect_storm_to_pass,
    find_anomalies,
    run_tests,
    write_server,
)
from .._live.services import adding, with_config
from .test_proxies import HAPROXY

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]

UNTIL_A_MINUTE = """
def test_serializable(cluster):
    for _ in range(4):
        with cluster.trial(workload="transactions") as trial:
            trial.watch(12)
        trial.expect_isolation()
"""
OWN_CLIENT = f"""
import threading

import pg8000.native
import pytest

from straybit import RefusedError


class Lists:
    isolation = "serializable"

    def __init__(self, address, level):
        self.address, self.level, self.local = address, level, threading.local()
        self.run("CREATE TABLE IF NOT EXISTS lists (name text PRIMARY KEY, items int[], value bytea)")

    def run(self, sql, **values):
        if not hasattr(self.local, "db"):
            host, port = self.address
            self.local.db = pg8000.native.Connection("postgres", host, port=port, password="{PASSWORD}")
        return self.local.db.run(sql, **values)

    def write(self, key, value):
        self.run("INSERT INTO lists VALUES (:key, NULL, :value)", key=key, value=value)

    def read(self, keys):
        return dict(self.run("SELECT name, value FROM lists WHERE name = ANY(:keys)", keys=list(keys)))

    def step(self, kind, key, value=None):
        if kind == "read":
            return self.run("SELECT (SELECT items FROM lists WHERE name = :key)", key=key)[0]
        append = "ON CONFLICT (name) DO UPDATE SET items = lists.items || excluded.items"
        self.run(f"INSERT INTO lists VALUES (:key, :items) {{append}}", key=key, items=[value])
        return []

    def transact(self, steps):
        try:
            self.run(f"BEGIN ISOLATION LEVEL {{self.level}}")
            lists = [items for step in steps for items in self.step(*step)]
            self.run("COMMIT")
        except pg8000.native.DatabaseError as error:
            self.run("ROLLBACK")
            raise RefusedError(str(error))
        return lists


@pytest.fixture(params=["serializable", "repeatable read"])
def straybit_clients(request):
    return lambda cluster: {{"db": Lists(cluster.address("db", 5432), request.param)}}


def test_client(cluster):
    with cluster.trial(workload="transactions") as trial:
        trial.watch(6)
"""


def server(image):
    return {"image": f"straybit-store:{image}", "environment": {"POSTGRES_PASSWORD": PASSWORD}}


def test_each_level_shows_what_it_allows(project):
    """The level is that of the database, and a pass names the level that would help."""
    write_server(project, "postgres", server("postgres"), password=PASSWORD)
    set_level = "psql -U postgres -c \"ALTER DATABASE postgres SET default_transaction_isolation = '{level}'\""
    levels = ["read committed", "repeatable read", "serializable"]

    output, found = find_anomalies(project, set_level, levels)

    assert found == dict(zip(levels, [WEAK_READS, {"write skew"}, set()], strict=True))
    assert "If your application must not see that, repeatable read prevents it" in output
    assert "To prevent it: use serializable." in output
    assert 'class="arrow"' in (project.folder / "report" / "report.html").read_text()


def test_version_12_3_breaks_serializability(project):
    """Jepsen reported that in June 2020."""
    write_server(
        project, "postgres", server("postgres12"), password=PASSWORD, isolation="serializable"
    )
    failures = 0
    for seed in range(5):
        output, verdicts, _ = run_tests(project, UNTIL_A_MINUTE, f"--straybit-seed={seed}")
        if "write skew (G2-item), which serializable rules out" in verdicts["test_serializable"]:
            assert "It may be a bug in PostgreSQL 12.3" in " ".join(output.split())
            failures += 1
    assert failures >= 4


def test_a_client_in_python_is_held_to_its_level(project):
    """One of the two claims more than it asks the server for."""
    description = {"copy": False, "healthy": {"db": "pg_isready"}}
    project.write({"db": server("postgres")}, **{"x-straybit": description})

    output, verdicts, _ = run_tests(project, OWN_CLIENT)

    assert verdicts["test_client[serializable]"].startswith("passed"), output
    assert "showed write skew" in verdicts["test_client[repeatable read]"]


def test_the_drafted_kill_has_transactions(project):
    """The standby gets reads. The note tells a team that its default level loses updates."""
    draft_suite(project, "postgres", is_running=False)
    assert "trial.expect_isolation()" in project.tests.read_text()

    output = expect_verdicts(project, {KILL: "passed"})

    assert "a lost update (P4)" in " ".join(output.split())


def test_a_storm_on_patroni_raises_no_alarm(project):
    """A share of the transactions goes through HAProxy."""
    config = HAPROXY.replace("# only the port", "option httpchk GET /primary")
    haproxy = with_config("exec haproxy -f /tmp/config", config)
    Suite(
        project,
        "patroni",
        (
            "synchronous_mode: false",
            "synchronous_mode: true\n          synchronous_mode_strict: true",
        ),
        adding(haproxy={**haproxy, "depends_on": ["pg-1", "pg-2", "pg-3"]}),
    )
    description = project.description.read_text()
    assert "proxies: {haproxy: 5001}" in description
    project.description.write_text(
        description.replace("kind: postgres", "kind: postgres\n      isolation: serializable")
    )

    expect_storm_to_pass(project, ["pg-1", "pg-2", "pg-3"], project.description)
