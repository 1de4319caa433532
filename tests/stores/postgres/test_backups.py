"""Right and wrong backups of PostgreSQL get their verdicts."""

import shutil

import pytest
from drafting import PASSWORD, ROOT, assert_verdicts, run_suite, with_images

from .._live.backups import (
    BACKUP,
    PASSES,
    RESTORE,
    SCRIPTS,
    Case,
    expect_cases,
    expect_suggestion_to_work,
    run_cases,
)

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]

IMAGE = "straybit-store:postgres"
LOGIN = {"PGUSER": "shop", "PGPASSWORD": PASSWORD}
SERVER = {"POSTGRES_USER": "shop", "POSTGRES_PASSWORD": PASSWORD}
ADD_ORDERS = """cluster.exec("primary", [
    "psql", "-U", "shop", "-c", "CREATE TABLE IF NOT EXISTS orders AS SELECT generate_series(1, 500)"
])"""
OBJECTS = """
CREATE ROLE reader;
CREATE TABLE orders (id serial PRIMARY KEY, mail text, invoice oid);
INSERT INTO orders (mail, invoice) VALUES ('a', lo_from_bytea(0, 'a PDF')), ('b', NULL);
CREATE INDEX by_mail ON orders (lower(mail));
CREATE TRIGGER stamp BEFORE UPDATE ON orders
    FOR EACH ROW EXECUTE FUNCTION suppress_redundant_updates_trigger();
CREATE VIEW mails AS SELECT mail FROM orders;
GRANT SELECT ON mails TO reader;
"""
OLD_DUMP = 'cluster.exec("primary", "pg_dump -U shop -t orders -f /backups/all.sql")'

DUMP = "pg_dump -f /backups/all.sql"
LOAD = "psql -qf /backups/all.sql"
UNZIP = "zcat /backups/all.gz | psql -q"
UNTAR = "mkdir -p $PGDATA && tar -C $PGDATA -xf /backups/data.tgz && rm -f $PGDATA/postmaster.pid"
REPLICATION = "echo 'host replication all all scram-sha-256' >>$$PGDATA/pg_hba.conf"
STANDBY = """
[ -e $$PGDATA ] || until pg_basebackup -h primary -R -c fast -D $$PGDATA; do sleep 1; done
exec postgres -c recovery_min_apply_delay={delay_ms}
"""


def describe(project, backup, *, standby_delay_ms=None, first_start="true", **primary):
    """Write a primary, a job behind a profile, and perhaps a standby."""
    services = {
        "primary": {
            "image": IMAGE,
            "environment": SERVER,
            "configs": [{"source": "first", "target": "/docker-entrypoint-initdb.d/first.sh"}],
            "volumes": ["primary:/var/lib/postgresql", "backups:/backups", SCRIPTS],
            **primary,
        },
        "job": {
            "image": IMAGE,
            "profiles": ["backup"],
            "environment": {"PGHOST": "primary", **LOGIN},
            "volumes": ["backups:/backups", SCRIPTS],
        },
    }
    if standby_delay_ms is not None:
        services["standby"] = {
            "image": IMAGE,
            "user": "postgres",
            "command": ["sh", "-c", STANDBY.format(delay_ms=standby_delay_ms)],
            "environment": LOGIN,
            "volumes": ["standby:/var/lib/postgresql"],
        }
    store = {"kind": "postgres", "user": "shop", "password": PASSWORD, "database": "shop"}
    description = {
        "stores": {"db": {**store, "nodes": sorted(services.keys() - {"job"})}},
        "backups": {"db": {"folder": ["/backups", "/scripts"], **backup}},
    }
    project.write(
        services,
        volumes={name: {} for name in ("primary", "standby", "backups", "scripts")},
        configs={"first": {"content": f"{REPLICATION}\n{first_start}\n"}},
        **{"x-straybit": description},
    )


IN_THE_JOB = {"backup": {"job": BACKUP}, "restore": {"job": RESTORE}}
AS_FILES = {"backup": BACKUP, "restore_files": RESTORE}


def test_the_example(project):
    """Its dump restores, and its pipe hides a failure."""
    shutil.copytree(ROOT / "examples" / "backup", project.folder, dirs_exist_ok=True)
    text = project.compose_file.read_text().replace("postgres:18.6", IMAGE)
    project.compose_file.write_text(with_images(text + "networks: {default: {internal: true}}\n"))

    output, verdicts = run_suite(
        project, project.folder / "report", command="pytest", has_data=False
    )
    expected = {
        "test_the_backup_restores": PASSES,
        "test_a_broken_backup_says_so": "failed .* none of the .* writes is back",
    }
    assert_verdicts(verdicts, expected, output)
    assert "the backup reported a success, although the store was killed" in output
    assert "pipefail" in output


def test_dumps_that_lack_something(project):
    """Only one that has all of the user's data passes."""
    describe(project, IN_THE_JOB)
    tables = """psql -Atc "SELECT tablename FROM pg_tables WHERE schemaname = 'public'" """
    cases = {
        "table_by_table": Case(
            f"for table in $({tables}); do pg_dump -t $table; done >/backups/all.sql",
            LOAD,
            "failed .* the backup is not of one moment",
            says="dump all tables with one `pg_dump`",
        ),
        "without_a_table": Case(
            f"{DUMP} -T orders", LOAD, "failed .* your table .*orders is gone", before=ADD_ORDERS
        ),
        "without_rows": Case(
            f"{DUMP} --exclude-table-data orders",
            LOAD,
            "failed .*orders has lost 500 of 500 rows",
            before=ADD_ORDERS,
        ),
        "only_own_tables": Case(
            f"{DUMP} -t orders", LOAD, PASSES, says="were not checked", before=ADD_ORDERS
        ),
        "only_an_old_file": Case(
            "pg_dump -h gone -f /dev/null; true",
            LOAD,
            "failed .* the backup wrote nothing to /backups",
            before=f"{ADD_ORDERS}\n{OLD_DUMP}",
        ),
        "perhaps_an_old_file": Case(
            "date >/backups/log",
            LOAD,
            "error INVALID .* keep_old=False",
            before=f"{ADD_ORDERS}\n{OLD_DUMP}",
        ),
        "fails": Case(
            "pg_dump --wrong", LOAD, "failed", says="`backup` failed in job: exit code 1"
        ),
    }
    expect_cases(project, "primary", cases)


def test_interrupted_dumps(project):
    """A script passes if it fails when its dump does, and leaves the last good dump alone."""
    describe(project, IN_THE_JOB)
    kill, full = 'interrupt="kill"', 'interrupt="full disk"'
    cases = {
        "pipefail": Case(
            "bash -o pipefail -c 'pg_dump | gzip >/backups/new' && mv /backups/new /backups/all.gz",
            UNZIP,
            f"{PASSES} .* rightly failed when the store was killed",
            says="The last good one was restored",
            options=kill,
        ),
        "overwrites": Case(
            "bash -o pipefail -c 'pg_dump | gzip >/backups/all.gz'",
            UNZIP,
            "failed",
            says="has spoiled the last good one",
            options=kill,
        ),
        "full_disk": Case(
            "pg_dump -f /backups/new && mv /backups/new /backups/all.sql",
            LOAD,
            f"{PASSES} .* rightly failed when its disk",
            says="The last good one was restored",
            options=full,
        ),
        "ignored_full_disk": Case(
            f"{DUMP}; echo done",
            LOAD,
            "failed",
            says="the backup reported a success, although its disk was full",
            options=full,
        ),
    }
    expect_cases(project, "primary", cases)


def test_data_from_the_first_start_proves_nothing(project):
    """The image creates the only table again, so the restore must be seen to write it."""
    create = "psql -U shop -c 'CREATE TABLE orders AS SELECT generate_series(1, 500)'"
    describe(project, IN_THE_JOB, first_start=create)
    cases = {
        "whole": Case(f"{DUMP} --clean --if-exists", LOAD, PASSES),
        "as_suggested": Case(
            "pg_dumpall --clean --if-exists -f /backups/all.sql", f"{LOAD} -d postgres", PASSES
        ),
        "without_it": Case(
            f"{DUMP} --clean --if-exists -T orders",
            LOAD,
            "error INVALID the restore did not write your table .*orders",
        ),
        "empty": Case("echo | gzip >/backups/all.gz", UNZIP, "error INVALID .* of the first start"),
    }
    expect_cases(project, "primary", cases)


def test_a_dump_of_a_lagging_standby_is_named(project):
    """The same standby follows again after the restore of the primary's dump."""
    describe(project, IN_THE_JOB, standby_delay_ms=2000)
    cases = {
        "primary": Case(DUMP, LOAD, PASSES),
        "standby": Case(
            f"{DUMP} -h standby",
            LOAD,
            "failed .* acknowledged writes are missing",
            says="as one from a lagging replica does: standby was",
        ),
    }
    expect_cases(project, "primary", cases)


def test_ten_base_backups_pass(project):
    """The standby makes a new copy each time."""
    describe(project, AS_FILES, standby_delay_ms=0)
    backup = "rm -rf /backups/data; pg_basebackup -U shop -c fast -D /backups/data"
    restore = "mkdir -p $PGDATA && cp -a /backups/data/. $PGDATA && chown -R postgres $PGDATA/.."
    expect_cases(project, "primary", {"base": Case(backup, restore, PASSES, times=10)})


def test_a_tar_of_a_running_server_fails(project):
    """Its warnings about changed files are ignored, as such scripts do."""
    describe(project, AS_FILES)
    tar = Case("tar -C $PGDATA -czf /backups/data.tgz .; true", UNTAR, "")
    output, verdicts = run_cases(project, "primary", {f"tar_{number}": tar for number in range(5)})

    assert sum(verdict.startswith("failed") for verdict in verdicts.values()) >= 4, output
    assert "use `pg_basebackup`, and not `tar`" in " ".join(output.split())


def test_pgbackrest_is_held_to_its_archive(project):
    """A broken archive loses all that came after the backup."""
    options = {"STANZA": "shop", "PG1_PATH": "/var/lib/postgresql/15/docker", "PG1_USER": "shop"}
    options |= {"REPO1_PATH": "/backups", "START_FAST": "y", "COMPRESS_TYPE": "lz4"}
    archive = "test ! -e /tmp/broken && pgbackrest archive-push %p"
    settings = ["archive_mode=on", "archive_timeout=1", f"archive_command={archive}"]
    describe(
        project,
        AS_FILES,
        image="straybit-store:pgbackrest",
        environment=SERVER | {f"PGBACKREST_{name}": value for name, value in options.items()},
        command=[word for setting in settings for word in ("-c", setting)],
    )
    pgbackrest = "setpriv --reuid postgres --regid postgres --clear-groups pgbackrest"
    prepare = f'cluster.exec("primary", "chown postgres /backups; {pgbackrest} stanza-create")'
    backup, restore = f"{pgbackrest} backup --type full", f"{pgbackrest} restore"
    limits = {"before": prepare, "watch_s": 12, "lost_at_most_s": 8}
    cases = {
        "working": Case(backup, restore, PASSES, **limits),
        "broken": Case(
            f"{backup} && touch /tmp/broken",
            restore,
            "failed",
            says="Likely cause: its `archive_command` has failed",
            **limits,
        ),
    }
    assert "expected at most 8 s" in expect_cases(project, "primary", cases)


def test_the_suggested_commands_work(project):
    """The password is in a file."""
    settings = {"POSTGRES_USER": "shop", "POSTGRES_PASSWORD_FILE": "/run/secrets/password"}
    start = "POSTGRES_PASSWORD=$$(cat /run/secrets/password) exec docker-entrypoint.sh postgres"
    node = {
        "image": IMAGE,
        "command": ["sh", "-c", start],
        "environment": settings,
        "configs": [{"source": "password", "target": "/run/secrets/password"}],
        "volumes": ["data:/var/lib/postgresql"],
    }
    fill = ["psql", "-h", "127.0.0.1", "-U", "shop", "-c", OBJECTS]
    configs = {"password": {"content": PASSWORD}}
    expect_suggestion_to_work(project, {"db": node}, fill=[fill], configs=configs)


def test_more_than_rows_must_be_back(project):
    """Each dump has all rows of the user's own tables."""
    describe(project, IN_THE_JOB)
    before = f'cluster.exec("primary", ["psql", "-U", "shop", "-c", {OBJECTS!r}])'
    extension = 'cluster.exec("primary", ["psql", "-U", "shop", "-c", {!r}])'.format(
        "CREATE TABLE queue (); ALTER EXTENSION plpgsql ADD TABLE queue"
    )
    cases = {
        "whole": Case(DUMP, LOAD, PASSES, says="lacks your role reader, which no", before=before),
        "sequence": Case(
            f"{DUMP} --exclude-table-data '*_seq'",
            LOAD,
            "failed .*orders_id_seq is behind",
            before=before,
        ),
        "sequence_from_rows": Case(
            f"{DUMP} --exclude-table-data '*_seq'",
            f"{LOAD}; psql -c \"SELECT setval('orders_id_seq', max(id) + 1, false) FROM orders\"",
            PASSES,
            before=before,
        ),
        "large_object": Case(f"{DUMP} -n public", LOAD, "failed .* large object", before=before),
        "post_data": Case(
            f"{DUMP} --section pre-data --section data",
            LOAD,
            "failed .* your constraint shop.public.orders.orders_pkey is gone",
            says="your trigger shop.public.orders.stamp is gone",
            before=before,
        ),
        "extension": Case(
            DUMP, LOAD, "failed .* extension's table shop.public.queue", before=extension
        ),
    }
    expect_cases(project, "primary", cases)
