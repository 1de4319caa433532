"""A copy of Redis's file is only as new as its last save."""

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

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

SET_KEY = 'cluster.exec("db", "redis-cli set greeting hello")'
PUT_BACK = "cp /backups/dump.rdb /data"


def describe(project, **backup):
    node = {"image": "straybit-store:redis", "volumes": ["data:/data", "backups:/backups", SCRIPTS]}
    description = {
        "stores": {"db": {"kind": "redis"}},
        "backups": {"db": {"folder": ["/backups", "/scripts"], "backup": BACKUP, **backup}},
    }
    volumes = {name: {} for name in ("data", "backups", "scripts")}
    project.write({"db": node}, volumes=volumes, **{"x-straybit": description})


def test_a_copy_must_wait_for_the_save(project):
    """The user's own key is in both backups."""
    describe(project, restore_files=RESTORE)
    cases = {
        "rdb": Case(
            "redis-cli --rdb /backups/dump.rdb",
            PUT_BACK,
            PASSES,
            says="compared 1 key",
            before=SET_KEY,
        ),
        "bgsave": Case(
            "redis-cli bgsave; cp /data/dump.rdb /backups",
            PUT_BACK,
            "failed .* acknowledged writes are missing",
            says="`BGSAVE` returns before the file is written",
            before=SET_KEY,
        ),
    }
    expect_cases(project, "db", cases)


def test_data_that_survives_gives_no_verdict(project):
    """The server keeps its file beside the backups, so the restore need not do anything."""
    describe(project, restore="true")
    text = project.compose_file.read_text()
    start = '"command": ["sh", "-c", "redis-server --protected-mode no --dir /backups"], "image"'
    project.compose_file.write_text(text.replace('"image"', start))
    idle = Case(
        "redis-cli save",
        "",
        "error INVALID data survived the disaster",
        before='cluster.exec("db", "echo x >/data/other")',
    )
    expect_cases(project, "db", {"idle": idle})


@pytest.mark.parametrize(
    ("server", "options"), [("redis", "--appendonly yes"), ("valkey", "--dir /data/db --port 7000")]
)
def test_the_suggested_commands_work(project, server, options):
    """The password is only in the server's command."""
    start = f"exec docker-entrypoint.sh {server}-server --requirepass {PASSWORD} {options}"
    node = {
        "image": f"straybit-store:{server}",
        "command": ["sh", "-c", f"mkdir -p /data/db; {start}"],
        "volumes": ["data:/data"],
    }
    client = f"{server}-cli -e -a {PASSWORD} -p {7000 if '7000' in options else 6379}"
    fill = ["sh", "-c", f"{client} set greeting hello && {client} save"]
    expect_suggestion_to_work(project, {"db": node}, fill=[fill])
