"""The stores of an application in containers, none of which publishes a port."""

import json
import os
import shlex
from contextlib import closing

import pytest

from straybit.apps.application.options import SubjectOptions
from straybit.apps.application.session import open_session
from straybit.apps.application.state import open_state

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]

COMPOSE = {
    "services": {
        "app": {
            "image": "python:3.12-slim",
            "command": "sleep 600",
            "working_dir": "/tmp",
            "init": True,
        },
        "db": {
            "image": "redis:7-alpine",
            "command": "redis-server /etc/redis.conf",
            "volumes": ["./redis.conf:/etc/redis.conf:ro"],
            "healthcheck": {
                "test": "redis-cli ping | grep NOAUTH",
                "interval": "1s",
                "retries": 60,
            },
        },
    },
    "networks": {"default": {"internal": True}},
    "x-straybit": {"sqlite": {"app": "shop.db"}, "exclude": {"app": ["log*"]}},
}

ORDER = r"""
import os, socket, sqlite3
server = socket.create_connection(("db", 6379))
for command in (b"*2 $4 AUTH $13 only-for-this ", b"*2 $4 INCR $6 orders "):
    server.sendall(command.replace(b" ", b"\r\n"))
    server.recv(99)
database = sqlite3.connect("shop.db")
database.execute("PRAGMA journal_mode = wal")
for table in ("orders", "logins"):
    database.execute(f"CREATE TABLE IF NOT EXISTS {table} (value integer PRIMARY KEY)")
    database.execute(f"INSERT INTO {table} DEFAULT VALUES")
database.commit()
os._exit(0)  # which leaves the rows in the log
"""


def test_stores_are_read_past_the_proxies(docker_engine, tmp_path, monkeypatch):
    """A server and a file are read unseen, with the container's login, also after a restart."""
    (tmp_path / "compose.yaml").write_text(json.dumps(COMPOSE))
    (tmp_path / "redis.conf").write_text("requirepass only-for-this\ndir /tmp\nsave 3600 1\n")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", f"straybit-stores-{os.getpid()}")

    with open_session(SubjectOptions(test=["true"]), print) as session:

        def order():
            session.services.shell("app", shlex.join(["python3", "-c", ORDER]))
            return session.traffic.exchange().messages

        without_login = [message for message in order() if "AUTH" not in message.identity]
        with closing(open_state(session, without_login, print)) as state:
            assert (state.stores, state.unread) == ({"app", "db"}, {})
            for count in ("2", "3"):
                if count == "3":
                    session.services.restarts.restart(["db"])
                order()
                rows = [(row.store, row.table, row.after["value"]) for row in state.changes()]
                assert rows == [("app", "orders", count), ("db", "orders", count)]
                assert session.traffic.exchange().messages == ()
                assert not session.services.restarts.close_gaps()
                assert session.containers.proxies.unproxied_links() == []
