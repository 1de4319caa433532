"""A dump of MySQL is of one moment only with a snapshot or with locks."""

import pytest
from drafting import PASSWORD

from .._live.backups import BACKUP, PASSES, RESTORE, SCRIPTS, Case, expect_cases

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]

LOGIN = "export MYSQL_PWD=$MYSQL_ROOT_PASSWORD;"
DUMP = f"{LOGIN} mysqldump --set-gtid-purged=OFF shop >/backups/shop.sql"
LOAD = f"{LOGIN} mysql shop </backups/shop.sql"


def test_a_dump_needs_a_transaction(project):
    """The failure names the option."""
    node = {
        "image": "straybit-store:mysql",
        "environment": {"MYSQL_ROOT_PASSWORD": PASSWORD, "MYSQL_DATABASE": "shop"},
        "volumes": ["data:/var/lib/mysql", "backups:/backups", SCRIPTS],
    }
    description = {
        "copy": True,
        "stores": {"db": {"kind": "mysql", "password": PASSWORD, "database": "shop"}},
        "backups": {
            "db": {"folder": ["/backups", "/scripts"], "backup": BACKUP, "restore": RESTORE}
        },
    }
    volumes = {name: {} for name in ("data", "backups", "scripts")}
    project.write({"db": node}, volumes=volumes, **{"x-straybit": description})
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
