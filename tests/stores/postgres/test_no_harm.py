"""straybit's writes reach no subscriber of PostgreSQL."""

import pytest

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

POSTGRES = """
initdb -N -U postgres && echo 'host all all all trust' >>$$PGDATA/pg_hba.conf
echo 'CREATE PUBLICATION everything FOR ALL TABLES' | postgres --single postgres
exec postgres -c wal_level=logical -c log_statement=mod
"""


def test_neither_init_nor_a_test_writes_into_a_publication(project):
    """Both name the publication and the setting. The server logs each statement that writes."""
    service = {"image": "straybit-store:postgres", "user": "postgres"}
    project.write({"db": {**service, "command": ["sh", "-c", POSTGRES]}})
    project.run("docker compose up --detach")
    output = " ".join(project.init().split())
    assert "the publication everything covers every new table" in output

    project.edit("skip: true", "")
    output = " ".join(project.run("pytest chaos-tests -x", exit_codes=[1]).split())
    assert "Set `database` to one other than postgres" in output
    assert "straybit_" not in project.run("docker compose logs db")
