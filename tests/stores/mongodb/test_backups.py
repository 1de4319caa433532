"""A dump of MongoDB is of one moment only with its oplog."""

import pytest

from .._live.backups import BACKUP, PASSES, RESTORE, SCRIPTS, Case, expect_cases

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]

CONFIGURATION = '{_id: "rs0", members: [{_id: 0, host: "db"}]}'
INITIATE = f"mongosh --quiet --eval 'try {{ rs.conf() }} catch {{ rs.initiate({CONFIGURATION}) }}'"
AWAIT_PRIMARY = "mongosh --quiet --eval 'while (!db.hello().isWritablePrimary) sleep(100)'"
DUMP = "mongodump --archive=/backups/dump --numParallelCollections=1"
LOAD = f"{INITIATE} && {AWAIT_PRIMARY} && mongorestore --archive=/backups/dump"


def test_a_dump_needs_the_oplog(project):
    """The restore must also found the replica set again."""
    image = "straybit-store:mongodb"
    services = {
        "db": {
            "image": image,
            "command": "mongod --replSet rs0",
            "volumes": ["data:/data/db", "backups:/backups", SCRIPTS],
        },
        "initiate": {
            "image": image,
            "command": ["sh", "-c", f"until {INITIATE} --host db; do sleep 1; done"],
        },
    }
    description = {
        "copy": True,
        "stores": {"db": {"kind": "mongodb"}},
        "backups": {
            "db": {"folder": ["/backups", "/scripts"], "backup": BACKUP, "restore": RESTORE}
        },
    }
    volumes = {name: {} for name in ("data", "backups", "scripts")}
    project.write(services, volumes=volumes, **{"x-straybit": description})
    cases = {
        "oplog": Case(f"{DUMP} --oplog", f"{LOAD} --oplogReplay", PASSES),
        "plain": Case(DUMP, LOAD, "failed .* not of one moment", says="the option `--oplog`"),
    }
    expect_cases(project, "db", cases)
