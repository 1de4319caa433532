"""The draft tests the application's own database, where that is safe."""

import shutil

import pytest
from drafted_suite import expect_verdicts
from drafting import PASSWORD, POWER

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

SERVICE = {
    "image": "straybit-store:postgres",
    "environment": {"POSTGRES_PASSWORD": PASSWORD, "POSTGRES_DB": "shop"},
    "healthcheck": {"test": "psql -U postgres -h 127.0.0.1 -l", "interval": "1s", "retries": 100},
}
SQL = "docker compose exec db psql -U postgres shop -c"


def test_its_settings_count_unless_it_has_a_subscriber(project):
    """The database `postgres` would lose nothing. With a publication, `init` can only warn."""
    project.write({"db": SERVICE})
    project.run("docker compose up --wait")
    project.run(f"{SQL} 'ALTER DATABASE shop SET synchronous_commit = off; CREATE TABLE orders ()'")
    project.init()
    output = expect_verdicts(project, {POWER: "failed SILENT .* writes are missing"})
    assert "Likely cause: `synchronous_commit` is off on db" in output

    shutil.rmtree(project.tests.parent)
    project.run(f"{SQL} 'CREATE PUBLICATION reports FOR ALL TABLES'")
    output = project.init()
    assert "db is tested in the database postgres" in output
    assert "`synchronous_commit` is off for the table shop.public.orders" in output
    assert "database:" not in project.description.read_text()
