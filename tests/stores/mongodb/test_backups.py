"""A dump of MongoDB is of one moment only with its oplog."""

import pytest
from drafting import PASSWORD

from .._live.backups import (
    BACKUP,
    PASSES,
    RESTORE,
    SCRIPTS,
    Case,
    expect_cases,
    expect_suggestion_to_work,
)

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]

CONFIGURATION = '{_id: "rs0", members: [{_id: 0, host: "db"}]}'
INITIATE = f"mongosh --quiet --eval 'try {{ rs.conf() }} catch {{ rs.initiate({CONFIGURATION}) }}'"
AWAIT_PRIMARY = "mongosh --quiet --eval 'while (!db.hello().isWritablePrimary) sleep(100)'"
DUMP = "mongodump --archive=/backups/dump --numParallelCollections=1"
LOAD = f"{INITIATE} && {AWAIT_PRIMARY} && mongorestore --archive=/backups/dump"
OBJECTS = """
const shop = db.getSiblingDB("shop");
shop.orders.insertOne({mail: "a"}); shop.orders.createIndex({mail: 1});
shop.sessions.insertOne({at: new Date()}); shop.sessions.createIndex({at: 1}, {expireAfterSeconds: 60});
shop.createView("mails", "orders", []); shop.createCollection("load", {timeseries: {timeField: "at"}})
"""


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
        "stores": {"db": {"kind": "mongodb"}},
        "backups": {
            "db": {"folder": ["/backups", "/scripts"], "backup": BACKUP, "restore": RESTORE}
        },
    }
    volumes = {name: {} for name in ("data", "backups", "scripts")}
    project.write(services, volumes=volumes, **{"x-straybit": description})
    cases = {
        "oplog": Case(f"{DUMP} --oplog", f"{LOAD} --oplogReplay", PASSES),
        "no_index": Case(
            f"{DUMP} --oplog",
            f"{LOAD} --oplogReplay --noIndexRestore",
            "failed .* your index shop.orders.mail_1 is gone",
            before=f'cluster.exec("db", ["mongosh", "--quiet", "--eval", {OBJECTS!r}])',
        ),
        "plain": Case(DUMP, LOAD, "failed .* not of one moment", says="the option `--oplog`"),
    }
    expect_cases(project, "db", cases)


@pytest.mark.parametrize("is_set", [False, True], ids=["single", "replica set"])
def test_the_suggested_commands_work(project, is_set):
    """A document of the collection with a TTL may expire at any time."""
    key_file = "echo 123456 >/tmp/key; chown mongodb /tmp/key; chmod 400 /tmp/key"
    options = "--replSet rs0 --keyFile /tmp/key" if is_set else ""
    node = {
        "image": "straybit-store:mongodb",
        "command": ["sh", "-c", f"{key_file}; exec docker-entrypoint.sh mongod {options}"],
        "environment": {
            "MONGO_INITDB_ROOT_USERNAME": "root",
            "MONGO_INITDB_ROOT_PASSWORD": PASSWORD,
        },
        "volumes": ["data:/data/db"],
    }
    script = f"try {{ rs.conf() }} catch {{ rs.initiate({CONFIGURATION}) }};" * is_set + OBJECTS
    fill = ["mongosh", "--quiet", "-u", "root", "-p", PASSWORD, "--host", "db", "--eval", script]
    expect_suggestion_to_work(project, {"db": node}, fill=[fill])
