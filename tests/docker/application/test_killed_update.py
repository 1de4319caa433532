"""An update whose migration is killed, on PostgreSQL and on SQLite."""

import json

import pytest
from small_applications import POLICY, POSTGRES, SERVE, WEB, python, with_advice

from straybit import InvalidTrial, TrialFailed
from straybit.chaos.gaps import require_no_gaps

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

CONNECT = {
    "postgres": "import psycopg; connect = lambda: psycopg.connect('host=db user=postgres', "
    "autocommit=True)",
    "sqlite": "import sqlite3; connect = lambda: sqlite3.connect('/files/app.db', "
    "isolation_level=None, timeout=0)",
}
MIGRATE = """
import json, os, time
db = connect()
db.execute("CREATE TABLE IF NOT EXISTS versions (number int)")
for number, statements in enumerate(json.loads(os.environ["MIGRATIONS"])):
    if not db.execute(f"SELECT 1 FROM versions WHERE number = {number}").fetchall():
        for statement in statements:
            db.execute(statement.replace("RECORD", f"INSERT INTO versions VALUES ({number})"))
            time.sleep(0.2)  # a slow statement, during which the kill can land
"""
ANSWER = "answer = lambda _: connect().execute('SELECT count(body) FROM notes').fetchone()"

NUMBERS = "WITH RECURSIVE n (i) AS (SELECT 1 UNION SELECT i + 1 FROM n WHERE i < 2000)"
FIRST = [
    "CREATE TABLE notes (body text)",
    f"INSERT INTO notes {NUMBERS} SELECT 'the note with the number ' || i FROM n",
    "RECORD",
]
FRAGILE = [
    "CREATE TABLE tags (name text)",
    "INSERT INTO tags SELECT body FROM notes",
    "CREATE INDEX by_name ON tags (name)",
    "RECORD",
]
ATOMIC = ["BEGIN", *FRAGILE, "COMMIT"]
LATER = ["BEGIN", "CREATE TABLE copies AS SELECT * FROM tags", "RECORD", "COMMIT"]
BROKEN = ["BEGIN", "ALTER TABLE missing ADD title text", "RECORD", "COMMIT"]
CANNOT_RESUME = "Likely cause: The migration cannot resume: straybit killed"
WORKS_WITHOUT = "Without a kill, the same update works on the same data."


def application(store, runner, migrations):
    """The migrations run in the service `web`, in a job or in a hook."""
    settings = {"environment": {"MIGRATIONS": json.dumps(migrations)}}
    services = {}
    if store == "postgres":
        services["db"] = POSTGRES
        settings["depends_on"] = {"db": {"condition": "service_healthy"}}
    else:
        settings["volumes"] = ["data:/files"]
    migrate = f"{CONNECT[store]}\n{MIGRATE}"
    serve = f"{CONNECT[store]}\n{ANSWER}\n{SERVE}"
    services["web"] = python(migrate + serve if runner == "web" else serve, **settings, **POLICY)
    if runner == "job":
        services["job"] = python(migrate, **settings)
        services["web"]["depends_on"] = {"job": {"condition": "service_completed_successfully"}}
    if runner == "hook":
        services["web"]["pre_start"] = [{"command": ["python", "-c", migrate]}]
    return services


@pytest.fixture
def update(start, project):
    """Run the first version, and return a copy whose next `up` has some more migrations."""

    def update(store, runner, *migrations, first=FIRST):
        project.write(application(store, runner, [first]), volumes={"data": {}})
        project.run("docker compose up --detach")
        description = {"callers": {"web": WEB}, "own_data": {"web": {}}}
        if store == "postgres":
            description["stores"] = {"db": {"kind": "postgres", "check_own_data": True}}
        services = application(store, runner, [first, *migrations])
        return start(services, description, volumes=["data"], budget_s=5)

    return update


def result_of(cluster):
    cluster.rehearse_update(kill_migration=True)
    assert not cluster._site.system.find_gaps()
    return cluster._trials.update_notes[-1]


def failure_of(cluster):
    with pytest.raises(TrialFailed) as failure:
        cluster.rehearse_update(kill_migration=True)
    return with_advice(cluster, failure.value)


@pytest.mark.parametrize("runner", ["web", "hook"])
def test_transactions_of_postgres_are_resumed(update, runner):
    """The server never gets the held COMMIT, so the second start begins anew."""
    cluster = update("postgres", runner, ATOMIC, LATER)
    assert (
        "straybit killed web between `INSERT INTO versions` and `COMMIT`, after 4 statements and "
        "0 commits, and then web between `INSERT INTO versions` and `CREATE TABLE copies`, "
        "after 4 statements and 1 commit;"
    ) in result_of(cluster)
    versions = cluster.exec("db", "psql -U postgres -Atc 'TABLE versions'")
    assert versions.split() == ["0", "1", "2"]


def test_a_job_without_a_transaction_cannot_resume_on_postgres(update):
    """The failure has the place of the kill, the job's log, and the result without a kill."""
    message = failure_of(update("postgres", "job", FRAGILE))
    assert f"{CANNOT_RESUME} job between `CREATE TABLE tags` and `INSERT INTO tags`" in message
    assert 'relation "tags" already exists' in message
    assert WORKS_WITHOUT in message
    assert "To prevent it: take a backup" in message


def test_transactions_of_sqlite_are_resumed(update):
    """The database is in WAL mode."""
    cluster = update("sqlite", "web", ATOMIC, LATER, first=["PRAGMA journal_mode = WAL", *FIRST])
    assert "straybit killed web after 1 commit to /files/app.db;" in result_of(cluster)


def test_a_job_that_does_not_wait_for_the_lock_is_resumed(update):
    """Its failure at straybit's lock is no failure of the update."""
    cluster = update("sqlite", "job", ATOMIC, ["BEGIN EXCLUSIVE", *LATER[1:]])
    assert "straybit killed job after 1 commit to /files/app.db" in result_of(cluster)


def test_a_service_without_a_transaction_cannot_resume_on_sqlite(update):
    """Its restart policy tries in vain."""
    message = failure_of(update("sqlite", "web", FRAGILE))
    assert f"{CANNOT_RESUME} web after" in message
    assert "table tags already exists" in message
    assert WORKS_WITHOUT in message


def test_an_update_that_fails_anyway_is_not_blamed_on_the_kill(update):
    """The kill comes just before the broken migration."""
    message = failure_of(update("sqlite", "web", ATOMIC, BROKEN))
    assert "Likely cause: The update also fails without a kill" in message
    assert "no such table: missing" in message
    assert "cannot resume" not in message


def test_an_update_without_a_migration_passes(update):
    """Each start repeats CREATE TABLE IF NOT EXISTS."""
    assert "there was no migration to interrupt" in result_of(update("postgres", "web", []))


def test_a_migration_of_plain_files_is_a_gap(start, project):
    """Nothing shows where its middle is."""

    def services(version):
        source = f"open('/files/format', 'w').write('{version}')\nanswer = lambda _: 1\n{SERVE}"
        return {"web": python(source, volumes=["data:/files"])}

    project.write(services(1), volumes={"data": {}})
    project.run("docker compose up --detach")
    cluster = start(services(2), {"callers": {"web": WEB}}, volumes=["data"])
    cluster.rehearse_update(kill_migration=True)
    system = cluster._site.system
    with pytest.raises(InvalidTrial, match=r"files in /files.*accept_gaps: \[migration:web\]"):
        require_no_gaps(system.find_gaps(), system.accepted_gaps)
