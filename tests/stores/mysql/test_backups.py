"""A dump of MySQL is of one moment only with a snapshot or with locks."""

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

LOGIN = "export MYSQL_PWD=$MYSQL_ROOT_PASSWORD;"
DUMP = f"{LOGIN} mysqldump --set-gtid-purged=OFF shop >/backups/shop.sql"
LOAD = f"{LOGIN} mysql shop </backups/shop.sql"
OBJECTS = (
    "CREATE TABLE orders (id int AUTO_INCREMENT PRIMARY KEY, mail char(9), KEY by_mail (mail)); "
    "INSERT INTO orders (mail) VALUES (1), (2); CREATE VIEW mails AS SELECT mail FROM orders; "
    "CREATE PROCEDURE tidy() DELETE FROM orders;"
)
SEQUENCE = "CREATE SEQUENCE numbers; DO nextval(numbers);"
WITH_HEALTHCHECK = """
secret=$$(cat /var/lib/mysql/.secret 2>/dev/null || echo $$RANDOM$$RANDOM)
echo "CREATE USER probe@localhost IDENTIFIED BY '$$secret';" >/docker-entrypoint-initdb.d/check.sql
echo $$secret >/var/lib/mysql/.secret
exec docker-entrypoint.sh mariadbd
"""


def describe(project, node):
    description = {
        "stores": {"db": {"kind": "mysql", "password": PASSWORD, "database": "shop"}},
        "backups": {
            "db": {"folder": ["/backups", "/scripts"], "backup": BACKUP, "restore": RESTORE}
        },
    }
    volumes = {name: {} for name in ("data", "backups", "scripts")}
    project.write({"db": node}, volumes=volumes, **{"x-straybit": description})


def test_a_dump_needs_a_transaction(project):
    """The failure names the option."""
    node = {
        "image": "straybit-store:mysql",
        "environment": {"MYSQL_ROOT_PASSWORD": PASSWORD, "MYSQL_DATABASE": "shop"},
        "volumes": ["data:/var/lib/mysql", "backups:/backups", SCRIPTS],
    }
    describe(project, node)
    cases = {
        "transaction": Case(f"{DUMP} --single-transaction", LOAD, PASSES),
        "neither": Case(
            f"{DUMP} --skip-lock-tables",
            LOAD,
            "failed .* the backup is not of one moment",
            says="give it `--single-transaction`",
        ),
    }
    expect_cases(project, "db", cases)


@pytest.mark.parametrize("server", ["mysql", "mariadb"])
@pytest.mark.parametrize("has_root", [True, False], ids=["root", "owner"])
def test_the_suggested_commands_work(project, server, has_root):
    """With a random password for root, only the owner of the database can log in."""
    login = {"DATABASE": "shop", "USER": "shop", "PASSWORD": PASSWORD}
    login |= {"ROOT_PASSWORD": PASSWORD} if has_root else {}
    start = f": $${{{server.upper()}_ROOT_PASSWORD:=$$RANDOM$$RANDOM}}"
    start += f"; export {server.upper()}_ROOT_PASSWORD; exec docker-entrypoint.sh {server}d"
    node = {
        "image": f"straybit-store:{server}",
        "command": ["bash", "-c", start],
        "environment": {f"{server.upper()}_{name}": value for name, value in login.items()},
        "volumes": ["data:/var/lib/mysql"],
    }
    fill = [server, "-h127.0.0.1", "-ushop", f"-p{PASSWORD}", "shop", "-e", OBJECTS]
    expect_suggestion_to_work(project, {"db": node}, fill=[fill])


def test_more_than_rows_must_be_back(project):
    """The server is MariaDB, whose image gives its healthcheck a new password at a first start."""
    node = {
        "image": "straybit-store:mariadb",
        "environment": {"MARIADB_ROOT_PASSWORD": PASSWORD, "MARIADB_DATABASE": "shop"},
        "entrypoint": ["bash", "-c", WITH_HEALTHCHECK],
        "healthcheck": {
            "test": "MYSQL_PWD=$$(cat /var/lib/mysql/.secret) mariadb -uprobe -e 'DO 1'"
        },
        "volumes": ["data:/var/lib/mysql", "backups:/backups", SCRIPTS],
    }
    describe(project, node)
    client = f"MYSQL_PWD={PASSWORD} mariadb shop"
    dump = "MYSQL_PWD=$MARIADB_ROOT_PASSWORD mariadb-dump --single-transaction >/backups/all.sql"
    load = "MYSQL_PWD=$MARIADB_ROOT_PASSWORD mariadb </backups/all.sql"
    before = f"cluster.exec('db', {f'{client} -e {OBJECTS + SEQUENCE!r}'!r})"
    cases = {
        "whole": Case(f"{dump} --routines --databases shop", load, PASSES, before=before),
        "routine": Case(
            f"{dump} --databases shop", load, "failed .* routine shop.tidy is gone", before=before
        ),
        "old_accounts": Case(
            f"{dump} --all-databases",
            load,
            "failed .* db is unhealthy: `healthcheck` failed",
            says="All worked until one more restart",
        ),
    }
    expect_cases(project, "db", cases)
