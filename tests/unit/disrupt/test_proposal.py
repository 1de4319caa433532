"""The `state` commands that are proposed for the writes of a test."""

import os
import subprocess

import msgspec
import pytest

from straybit.capture.messages import CapturedMessage
from straybit.disrupt.proposal import as_yaml, propose_state
from straybit_faults.wire import Direction


def requests(wire, *identities):
    common = {"link": "web:db", "direction": Direction.UP, "connection": 0, "fields": ()}
    return [
        CapturedMessage(wire=wire, kind="query", identity=identity, data=b"", **common)
        for identity in identities
    ]


@pytest.mark.parametrize(
    ("wire", "identities", "program", "arguments"),
    [
        (
            "postgres",
            ['INSERT INTO "order"', "SELECT ... FROM user", "UPDATE session", 'UPDATE "order"'],
            "psql",
            "-U|postgres|-At|-c|select 'order', t.* from \"order\" t|",
        ),
        (
            "mysql",
            ["INSERT INTO `order`"],
            "mariadb",
            "-uroot|-N|-e|select 'order', t.* from `order` t|",
        ),
        (
            "resp",
            ["INCRBY total:7", "LPUSH jobs", "BRPOP jobs"],
            "redis-cli",
            "total:7 get|total:7|",
        ),
    ],
)
def test_the_pasted_lines_print_what_was_written(wire, identities, program, arguments, tmp_path):
    """The database's client is a script that prints its arguments."""
    script = tmp_path / program
    script.write_text('#!/bin/sh\n[ "$1" = --scan ] && echo total:7 || printf "%s|" "$@"\n')
    script.chmod(0o755)
    *keys, folded = as_yaml(propose_state(requests(wire, *identities))).splitlines()
    assert keys == ["x-straybit:", "  state:", "    db: >-"]
    command = folded.replace("$$", "$")

    environment = {"PATH": f"{tmp_path}:{os.defpath}"}
    done = subprocess.run(["sh", "-c", command], env=environment, capture_output=True, check=True)

    assert done.stdout.decode().strip() == arguments


def test_a_table_name_cannot_run_a_command():
    assert propose_state(requests("postgres", "INSERT INTO $(reboot)", "UPDATE a;b")) == {}


def test_the_database_is_the_one_that_the_application_logs_in_to():
    [startup, insert] = requests("postgres", "STARTUP", "INSERT INTO room")
    data = bytes(8) + b"user\0chat\0database\0my rooms\0\0"
    startup = msgspec.structs.replace(startup, kind="startup", data=data)

    assert propose_state([startup, insert])["db"].startswith("psql -U chat -d 'my rooms' -At")
