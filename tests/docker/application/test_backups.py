"""Backups of a whole application, and of a database beside one. Each has a planted omission."""

import re
import shlex

import pytest
from msgspec.structs import replace
from small_applications import (
    POLICY,
    POSTGRES,
    REDIS,
    SERVE,
    WEB,
    gaps_of,
    notes_of,
    python,
    with_advice,
)

from straybit import Disaster, InvalidTrial, TrialFailed
from straybit.chaos.checkers.data.catalog import describe_data
from straybit.chaos.errors import TargetError
from straybit.targets.compose.description.own_data import OwnDataSettings
from straybit_faults.flip import FlipIdError

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

GALLERY = f"""
import os, sqlite3, time
os.makedirs("/data/uploads", exist_ok=True)
def run(statement, *values):
    with sqlite3.connect("/data/photos.db", timeout=10) as db:
        return db.execute(statement, values).fetchall()
run("create table if not exists photos (path)")
run("create table if not exists starts (id integer primary key, at)")
run("replace into starts values (1, ?)", time.time())
def answer(request):
    _, verb, name = (request.path + "/").split("/")[:3]
    if verb == "upload":
        open(f"/data/uploads/{{name}}.jpg", "w").write(name)
        run("insert into photos values (?)", name + ".jpg")
    if verb == "list":
        paths = (f"/data/uploads/{{path}}" for (path,) in run("select path from photos"))
        return "\\n".join(open(path).read() for path in paths if os.path.exists(path))
    return "gallery"
{SERVE}"""
DUMP = """python -c 'from sqlite3 import connect
connect("/data/photos.db").backup(connect("{0}/photos.db"))'"""
TAR = "tar -C /data -cf {0}/uploads.tar uploads"
LOAD = "cp {0}/photos.db /data"
UNTAR = "tar -C /data -xf {0}/uploads.tar"
WRITES = {"write": "curl web:8000/upload/$$ID", "read": "curl web:8000/list"}
WITH_LOG = f"""
import sqlite3
kept_open = sqlite3.connect("/data/photos.db")
kept_open.executescript("pragma journal_mode = wal; select * from sqlite_master")
{GALLERY}"""
"""No checkpoint happens for as long as the log is small, and one connection stays open."""


def gallery(start, backup, restore, *, folder="/backups", volumes=(), source=GALLERY, **keys):
    mounts = ["data:/data", "backups:/backups", *volumes]
    commands = {
        "folder": folder,
        "backup": {"web": " && ".join(backup).format(folder)},
        "restore_files": {"web": " && ".join(restore).format(folder)},
    }
    description = {
        "callers": {"web": WEB},
        "own_data": {"web": {}},
        "prepare": "curl -f web:8000/upload/first-1; curl -f web:8000/upload/second-2",
        "backups": {"everything": commands},
        **keys,
    }
    names = [mount.partition(":")[0] for mount in mounts]
    return start({"web": python(source, volumes=mounts, **POLICY)}, description, volumes=names)


def restores(cluster, name="everything", **options):
    trial = cluster.trial(Disaster(name, **options))
    trial.play(watch_s=0.5)
    trial.expect_restored(within_s=30)
    return trial


def failure_of(cluster, name="everything", **options):
    with pytest.raises(TrialFailed) as failure:
        restores(cluster, name, **options)
    return with_advice(cluster, failure.value)


def test_a_complete_backup_passes(start):
    """The row that each start writes is not its fault, and its folder is beside the data."""
    cluster = gallery(
        start, ["mkdir -p {0}", DUMP, TAR], [LOAD, UNTAR], folder="/data/backups", **WRITES
    )
    trial = restores(cluster)
    assert "the restore of everything took" in describe_data(trial.history)
    assert "acknowledged writes are intact" in describe_data(trial.history)
    assert "web lost" in trial.record.why


def test_a_row_without_its_upload_fails(start):
    """The cause names the folder."""
    failure = failure_of(gallery(start, [DUMP], [LOAD]))
    assert "your folder /data/uploads in web has lost 2 files after the restore" in failure
    assert "the backup leaves out all or part of your folder /data/uploads in web" in failure


def test_a_missing_database_fails(start):
    """The application makes a new one at its start."""
    failure = failure_of(gallery(start, [TAR], [UNTAR]))
    assert "your database /data/photos.db is gone, with 3 rows after the restore" in failure


def test_a_plain_copy_of_sqlite_lacks_its_log(start):
    """The cause names the log."""
    backup = ["cp /data/photos.db {0}", TAR]
    failure = failure_of(gallery(start, backup, [LOAD, UNTAR], source=WITH_LOG))
    assert "Likely cause: the restore has a plain copy of /data/photos.db" in failure
    assert "but not its write-ahead log /data/photos.db-wal" in failure


def without_hashes(text, first_line):
    """Return a text without the `#` of one comment, from a line of it to its end."""
    before, _, rest = text.partition(first_line)
    comment = re.match(r"( *#.*\n)+", first_line + rest)[0]
    return before + re.sub(r"(?m)^( *)# ?", r"\1", comment) + (first_line + rest)[len(comment) :]


def test_the_drafted_backup_of_files_and_sqlite_restores(project):
    """The only edits remove the `#` from its commands and from its tests."""
    mounts = ["data:/data", "backups:/backups"]
    connect = "import socket; socket.create_connection(('localhost', 8000))"
    healthcheck = {"test": ["CMD", "python", "-c", connect], "interval": "2s", "retries": 30}
    web = python(WITH_LOG, volumes=mounts, healthcheck=healthcheck, **POLICY)
    project.write({"web": web}, volumes={"data": {}, "backups": {}})
    project.run("docker compose up --wait")
    upload = "import urllib.request as u; u.urlopen('http://localhost:8000/upload/first')"
    project.run(f"docker compose exec -T web python -c {shlex.quote(upload)}")
    lack = "No test of a backup for the SQLite file /data/photos.db of web and the files in /data"
    assert lack in " ".join(project.init().split())

    description = without_hashes(project.description.read_text(), "  # backups:\n")
    project.description.write_text(description)
    tests = without_hashes(project.tests.read_text(), "# from straybit import Disaster\n")
    project.tests.write_text(tests)
    assert "1 passed" in project.run("pytest chaos-tests -k the_backup_restores")


def test_files_that_are_older_than_the_rows_fail(start):
    """Each upload between the two steps has a row, and no file."""
    failure = failure_of(gallery(start, [TAR, "sleep 1", DUMP], [LOAD, UNTAR], **WRITES))
    assert "back up the database first, and the files after it" in failure


def test_an_old_backup_loses_acknowledged_writes(start):
    """The script only takes a backup if there is none."""
    once = ["date >/backups/log; test -e /backups/uploads.tar && exit; true", DUMP, TAR]
    cluster = gallery(start, once, [LOAD, UNTAR], **WRITES)
    cluster.exec("web", " && ".join([DUMP, TAR]).format("/backups"))
    assert "acknowledged writes are missing" in failure_of(cluster)


def test_a_volume_that_stays_empty_fails(start):
    """No row names its file."""
    cluster = gallery(
        start,
        [DUMP, TAR],
        [LOAD, UNTAR],
        volumes=["keys:/keys"],
        prepare={"web": "echo secret >/keys/signing"},
    )
    assert "such as /keys/signing, which nothing makes again" in failure_of(cluster)


def test_a_restore_of_nothing_is_no_pass(start):
    """The application has no data that it does not make itself."""
    exempt = {"web": {"exempt": ["/data/photos.db"]}}
    cluster = gallery(start, ["date >{0}/log"], ["true"], prepare="true", own_data=exempt)
    with pytest.raises(InvalidTrial, match="the restore brought back no row and no file"):
        restores(cluster)


SHOP = f"""
import threading, time, psycopg
def run(statement):
    with psycopg.connect("host=db user=shop dbname=postgres connect_timeout=2") as db:
        return db.execute(statement).rowcount
def work():
    while not time.sleep(0.05):
        try:
            run("insert into orders (note) values ('new'); update beats set at = now()")
            run("update orders set is_locked = not is_locked where id = 7")
        except psycopg.Error as error:
            print(error)
threading.Thread(target=work, daemon=True).start()
answer = lambda _: run("select from beats")
{SERVE}"""
SCHEMA = """
create role shop login;
create table orders (id serial primary key, note text, is_locked bool default false);
insert into orders (note) select case when g <= 3 then 'archived' else 'old' end
    from generate_series(1, 100) g;
create table beats as select now() as at;
grant all on orders, beats, orders_id_seq to shop;
"""
PSQL = "psql -qU postgres"
"""The server runs as a user, who can only write to a new volume at a place like /var/tmp."""


def shop(start, backup, restore=f"{PSQL} -f /var/tmp/all.sql", *, db=(), **entry):
    services = {
        "db": {**POSTGRES, "volumes": [*POSTGRES["volumes"], "backups:/var/tmp"], **dict(db)},
        "schema": {
            "image": POSTGRES["image"],
            "command": ["psql", "-h", "db", "-U", "postgres", "-c", SCHEMA],
            "depends_on": {"db": {"condition": "service_healthy"}},
        },
        "web": python(
            SHOP,
            environment={"DATABASE_USER": "shop"},
            depends_on={"schema": {"condition": "service_completed_successfully"}},
            **POLICY,
        ),
    }
    description = {
        "stores": {"db": {"kind": "postgres"}},
        "callers": {"web": WEB},
        "backups": {"db": {"folder": "/var/tmp", "backup": backup, "restore": restore, **entry}},
    }
    return start(services, description, volumes=["data", "backups"])


def test_a_good_backup_passes_beside_a_busy_application(start):
    """One row keeps changing back and forth."""
    cluster = shop(start, "pg_dumpall -U postgres -f /var/tmp/all.sql")
    for _ in range(3):
        notes = notes_of(restores(cluster, "db"))
        assert "cannot tell" not in notes
        assert "did not compare the rows in tables of extensions" in notes


def test_a_few_old_rows_of_a_busy_table_are_owed(start):
    """With a kill during the backup, the cause still names them."""
    backup = "pg_dumpall -U postgres -f /tmp/all && grep -v archived /tmp/all >/var/tmp/all.sql"
    failure = failure_of(shop(start, backup), "db", interrupt="kill")
    assert "your table postgres.public.orders has lost 3 of" in failure
    assert "leaves out all or part of your table postgres.public.orders" in failure


def test_a_role_that_a_service_uses_is_owed(start):
    """pg_dump has none."""
    failure = failure_of(shop(start, "pg_dump -U postgres -f /var/tmp/all.sql"), "db")
    assert "your role shop is gone after the restore" in failure
    assert "the backup leaves out all or part of your " in failure


def test_the_healthcheck_must_pass_after_another_restart(start):
    """The restore brings a setting back that only a start applies."""
    restore = f"{PSQL} -f /var/tmp/all.sql && {PSQL} -c 'alter system set max_connections = 77'"
    test = f"{PSQL} -Atc 'show max_connections' | grep -x 100"
    healthcheck = {**POSTGRES["healthcheck"], "test": test, "retries": 20}
    cluster = shop(
        start,
        "pg_dumpall -U postgres -f /var/tmp/all.sql",
        restore,
        db={"healthcheck": healthcheck},
    )
    failure = failure_of(cluster, "db")
    assert "db is unhealthy: `healthcheck` failed" in failure
    assert "All worked until one more restart" in failure


def test_a_job_is_like_one_of_compose(start):
    """It keeps its entry point and its links, and has a new host name. The server's hook runs."""
    script = (
        'test "$$0" = save && hostname >/var/tmp/host && exec pg_dumpall -f /var/tmp/all.sql; '
        'test "$$(hostname)" != "$$(cat /var/tmp/host)" && psql -qf /var/tmp/all.sql'
    )
    services = {
        "db": {**POSTGRES, "post_start": [{"command": "touch /tmp/hook"}]},
        "job": {
            "image": POSTGRES["image"],
            "profiles": ["backup"],
            "entrypoint": ["sh", "-c", script],
            "environment": {"PGHOST": "alias", "PGUSER": "postgres"},
            "links": ["db:alias"],
            "volumes": ["backups:/var/tmp"],
        },
    }
    commands = {"backup": {"job": "save"}, "restore": {"job": "load", "db": "test -e /tmp/hook"}}
    description = {
        "stores": {"db": {"kind": "postgres"}},
        "backups": {"db": {"folder": "/var/tmp", "keep_entrypoint": ["job"], **commands}},
    }
    trial = restores(start(services, description, volumes=["data", "backups"]), "db")
    assert "acknowledged writes are intact" in describe_data(trial.history)


def test_a_single_dollar_sign_is_refused(start):
    """No container starts."""
    with pytest.raises(TargetError, match=r"`backup` of backups.everything .* write \$\$f"):
        gallery(start, ["rm -rf /backups/$f"], ["true"])


def test_only_the_mounted_part_of_a_volume_is_emptied(start):
    """A container cannot start without the folder of its `subpath`."""
    part = {"type": "volume", "source": "all", "target": "/data", "volume": {"subpath": "web"}}
    services = {
        "folders": python(
            "import os; os.makedirs('/all/web', exist_ok=True)", volumes=["all:/all"]
        ),
        "web": python(
            GALLERY,
            volumes=[part, "backups:/backups"],
            depends_on={"folders": {"condition": "service_completed_successfully"}},
        ),
    }
    commands = {"backup": {"web": DUMP.format("/backups")}, "folder": "/backups"}
    description = {
        "callers": {"web": WEB},
        "own_data": {"web": {}},
        "backups": {"everything": {**commands, "restore_files": {"web": LOAD.format("/backups")}}},
    }
    assert (
        "web lost" in restores(start(services, description, volumes=["all", "backups"])).record.why
    )


@pytest.mark.parametrize("interrupt", ["kill", "full disk"])
def test_an_interrupted_backup_of_everything_may_fail(start, interrupt):
    """Without a store, the kill hits the service in which the command runs."""
    padding = "head -c 99999 /dev/zero >{0}/padding-$$(date +%N)"
    cluster = gallery(start, ["sleep 3", padding, DUMP, TAR], [LOAD, UNTAR])
    why = restores(cluster, interrupt=interrupt).record.why
    assert "the backup rightly failed" in why
    assert "The last good one was restored" in why


def test_a_failed_backup_must_leave_the_last_good_one(start):
    """This script removes its archive before it writes the next one."""
    backup = ["rm -f {0}/uploads.tar", "sleep 2", DUMP, TAR]
    cluster = gallery(start, backup, [LOAD, f"({UNTAR} || true)"])
    failure = failure_of(cluster, interrupt="kill")
    assert "your folder /data/uploads in web has lost 2 files after the restore" in failure
    assert "Write to a temporary name" in failure


def test_a_cache_and_a_broker_need_no_backup(start):
    """Both lose all that straybit has written. The broker is named as not tested."""
    services = {
        "web": python(GALLERY, volumes=["data:/data", "backups:/backups"]),
        "cache": {**REDIS, "volumes": ["cache:/data"]},
        "broker": {
            "image": "straybit-store:nats",
            "command": "-js -sd /data",
            "volumes": ["broker:/data"],
        },
    }
    commands = {"backup": {"web": DUMP.format("/backups")}, "folder": "/backups"}
    description = {
        "stores": {"cache": {"kind": "redis"}, "broker": {"kind": "nats"}},
        "callers": {"web": WEB},
        "own_data": {"web": {}},
        "backups": {"everything": {**commands, "restore_files": {"web": LOAD.format("/backups")}}},
    }
    cluster = start(services, description, volumes=["data", "backups", "cache", "broker"])
    assert "cache lost" in restores(cluster).record.why
    assert "The backup of broker: after a disaster, a broker only has to work" in gaps_of(cluster)


def test_what_would_survive_is_refused_or_named(start):
    """Two services have their own volume at /data, and only a job writes the key."""
    mounts = ["data:/data", "backups:/backups", "keys:/keys:ro"]
    after_job = {"key": {"condition": "service_completed_successfully"}}
    services = {
        "key": python("open('/keys/key', 'a').write('a')", volumes=["keys:/keys"]),
        "web": python(GALLERY, volumes=mounts, depends_on=after_job),
        "media": python(GALLERY, volumes=["media:/data"]),
    }
    commands = {
        "backup": {"web": DUMP.format("/backups")},
        "restore_files": {"web": LOAD.format("/backups")},
    }
    description = {
        "callers": {"web": WEB, "media": WEB},
        "own_data": {"web": {}},
        "backups": {"everything": {"folder": "/data", **commands}},
    }
    cluster = start(services, description, volumes=["data", "backups", "keys", "media"])
    with pytest.raises(FlipIdError, match="/data is in different volumes for different services"):
        restores(cluster)

    described = cluster._site.system.backend.services.description
    described.backups["everything"] = replace(described.backups["everything"], folder="/backups")
    with pytest.raises(FlipIdError, match="`own_data` with `media: {}`"):
        restores(cluster)

    described.own_data["media"] = OwnDataSettings(exempt=("/data",))
    restores(cluster)
    assert "The backup of the volume keys: only key writes to it" in gaps_of(cluster)
