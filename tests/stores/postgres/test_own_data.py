"""The drafted suite checks the user's own tables."""

import socket

import pg8000.native
import pytest
from drafted_suite import expect_verdicts
from drafting import KILL, PASSWORD, draft_suite

from .._live.busy import expect_no_alarm
from .._live.containers import Container

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]

TABLES = """
CREATE TABLE orders (id int PRIMARY KEY, note text);
INSERT INTO orders SELECT number, 'top-secret' FROM generate_series(1, 20000) number;
CREATE TABLE jobs AS SELECT generate_series(1, 50) AS id;
"""
FILL_VISITS = "INSERT INTO visits SELECT * FROM orders LIMIT 100"


def start(project, *, in_place=False):
    """Return a function that runs SQL."""
    draft_suite(project, "postgres", is_running=True, in_place=in_place)
    host = Container(project.name, "primary").address()

    def run(sql):
        with (
            socket.create_connection((host, 5432), 10) as sock,
            pg8000.native.Connection("shop", sock=sock, password=PASSWORD, ssl_context=False) as db,
        ):
            return db.run(sql)

    run(TABLES)
    return run


def test_a_kill_empties_an_unlogged_table(project):
    """Only the original has its rows. The line of the failure exempts it, and its remedy works."""
    run = start(project)
    run(f"CREATE UNLOGGED TABLE visits (LIKE orders); {FILL_VISITS}")

    lost = "failed SILENT your table shop.public.visits has lost the 100 rows"
    output = expect_verdicts(project, {KILL: lost})
    assert run("SELECT count(*) FROM visits") == [[100]]
    assert "Likely cause: your table shop.public.visits is unlogged." in output
    assert "may be a bug" not in output
    for file in (project.folder / "report").glob("*.*"):
        assert b"top-secret" not in file.read_bytes()

    exemption = 'exempt: ["shop.public.visits"]'
    assert exemption in output
    project.edit("check_own_data: true", f"check_own_data: true\n      {exemption}")
    assert "`exempt` leaves out 1" in expect_verdicts(project, {KILL: "passed"})

    project.edit(exemption, "")
    run("ALTER TABLE visits SET LOGGED")
    output = expect_verdicts(project, {KILL: "passed"})
    assert "compared 20,150 rows" in output


def test_a_table_that_may_not_be_read_is_a_gap(project):
    """The run names it, and passes only once the description accepts that."""
    run = start(project)
    run(f"""
        CREATE USER guest PASSWORD '{PASSWORD}';
        GRANT CREATE ON SCHEMA public TO guest; GRANT SELECT ON jobs TO guest
    """)
    project.edit('user: "$$POSTGRES_USER"', "user: guest")

    line = "accept_gaps: [data:postgres:shop.public.orders]"
    assert f"`{line}`" in expect_verdicts(project, {KILL: "error"})

    project.edit("copy: true", f"copy: true\n  {line}")
    output = expect_verdicts(project, {KILL: "passed"})
    assert "compared 50 rows" in output
    assert "could not check your table shop.public.orders in " in output


def test_a_busy_application_raises_no_alarm(project):
    """It also empties a table, and creates and drops others."""
    run = start(project, in_place=True)

    def step(number):
        run(f"""
            INSERT INTO orders VALUES (-{number}, 'new'); DELETE FROM orders WHERE id = {number};
            UPDATE orders SET note = '{number}' WHERE id = 3000 + {number} % 50;
            DELETE FROM jobs; INSERT INTO jobs VALUES ({number});
            CREATE TABLE IF NOT EXISTS day{number // 100} AS SELECT 1;
            DROP TABLE IF EXISTS day{max(0, number // 100 - 1)}
        """)

    faults = ['Kill("primary")', 'Kill("standby")', 'Restart("primary")']
    assert "cannot tell whether that is harm" not in expect_no_alarm(project, step, faults)
