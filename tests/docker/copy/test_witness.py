"""A witness without straybit watches a running application while straybit works on its copy."""

import json
import os
import signal
import socket
import subprocess
import time
from contextlib import contextmanager
from tempfile import TemporaryFile

import pg8000.native
import pytest
from drafting import KILL, REBOOT, WHOLE_DOWN
from outside import WHO, docker, eventually, host_address, leftovers, mock_host

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1200)]

READS = ("exec_", "top", "archive-path", "export")
"""The events of a container that change nothing. Its own health checks are among them."""
TESTS = "chaos-tests/test_chaos.py"
HEALTHY = {"interval": "1s", "retries": 60}
BACKUP = """
pg_dump >/backups/$$(date +%s%N).sql && ls -t /backups/* | tail -n +3 | xargs rm -f
touch /tmp/done; exec sleep 3600
"""
APP = """
echo started >>/uploads/starts
redis-cli -t 1 -h mail.example -p {port} ping {who}; redis-cli -t 1 -h {address} -p {port} ping {who}
exec sleep 3600
"""


def write(project, address="127.0.0.1", port=1):
    after_db = {"db": {"condition": "service_healthy"}}
    services = {
        "db": {
            "image": "straybit-store:postgres",
            "environment": {"POSTGRES_PASSWORD": "tulip-7Hq2"},
            "volumes": ["db:/var/lib/postgresql"],
            "healthcheck": {"test": "pg_isready -h 127.0.0.1", **HEALTHY},
        },
        "sessions": {
            "image": "straybit-store:redis",
            "healthcheck": {"test": "redis-cli ping", **HEALTHY},
        },
        "backup": {
            "image": "straybit-store:postgres",
            "command": ["sh", "-c", BACKUP],
            "environment": {"PGHOST": "db", "PGUSER": "postgres", "PGPASSWORD": "tulip-7Hq2"},
            "volumes": ["./backups:/backups"],
            "depends_on": after_db,
            "healthcheck": {"test": "test -e /tmp/done", **HEALTHY},
            "init": True,
        },
        "app": {
            "image": "straybit-store:redis",
            "command": ["sh", "-c", APP.format(address=address, port=port, who=WHO)],
            "extra_hosts": [f"mail.example:{address}"],
            "volumes": ["./uploads:/uploads"],
            "init": True,
        },
    }
    project.write(services, volumes={"db": {"name": f"{project.name}-shop"}})


@contextmanager
def events_of(ids):
    """Yield a list that has the events of these containers once the block has ended."""
    filters = [f"--filter=container={id}" for id in ids]
    command = ["docker", "events", "--format={{.Action}}", f"--since={time.time()}", *filters]
    events = []
    with TemporaryFile("w+") as file, subprocess.Popen(command, stdout=file) as listener:
        try:
            yield events
        finally:
            listener.terminate()
        listener.wait()
        file.seek(0)
        events += file.read().splitlines()


@contextmanager
def witnessed(project):
    """Start the application, and fail if anything about it differs after the block."""
    for name in ("uploads/photo", "backups/old.sql"):
        (project.folder / name).parent.mkdir()
        (project.folder / name).write_text("precious")
    write(project)
    project.run("docker compose create")
    address = host_address(project)
    with mock_host(address) as (port, calls):
        write(project, address, port)
        project.run("docker compose up --wait")
        project.run("docker compose exec -T sessions redis-cli set session:1 open")
        eventually(lambda: len(calls) == 2, 20)
        ids = project.run("docker compose ps --quiet").split()
        (db,) = json.loads(docker("inspect", f"{project.name}-db-1"))
        (place,) = db["NetworkSettings"]["Networks"].values()
        login = {"password": "tulip-7Hq2", "ssl_context": False}
        with (
            socket.create_connection((place["IPAddress"], 5432), 20) as sock,
            pg8000.native.Connection("postgres", sock=sock, **login) as connection,
        ):
            connection.run("CREATE TABLE orders AS SELECT generate_series(1, 100) AS id")
            before = state_of(project, ids, connection)
            with events_of(ids) as events:
                yield
            assert state_of(project, ids, connection) == before
        assert any(event.startswith("exec_") for event in events)
        assert [event for event in events if not event.startswith(READS)] == []
        assert ["own" in call for call in calls] == [True, True]
    assert not leftovers(project)


def state_of(project, ids, connection):
    files = [*project.folder.glob("uploads/*"), *project.folder.glob("backups/*")]
    status = "{{.State.StartedAt}} {{.State.Status}} {{.State.Pid}}"
    return {
        "containers": docker("inspect", f"--format={status}", *ids),
        "health": project.run("docker compose ps --format '{{.Service}} {{.Health}}'"),
        "files": {file: (file.read_bytes(), file.stat().st_ctime_ns) for file in files},
        "keys": project.run("docker compose exec -T sessions redis-cli keys '*'"),
        "tables": connection.run("SELECT relname FROM pg_class ORDER BY relname"),
        "rows": connection.run("SELECT count(*), pg_backend_pid() FROM orders"),
    }


def test_init_and_a_whole_suite_change_nothing(project):
    """No test is skipped, and the copy has the rows. Only Redis loses writes."""
    with witnessed(project):
        assert "app called mail.example" in project.init()
        drafted = project.description.read_text() + project.tests.read_text()
        drafted = drafted.replace('pytest.importorskip("straybit")', "")
        for word in ("may_restore", "copy_mounts", "add_volumes", "skip"):
            assert word not in drafted
        output = project.run("pytest chaos-tests", exit_codes=[1])
    assert f"PASSED {TESTS}::{KILL}_in_db" in output
    assert f"FAILED {TESTS}::{KILL}_in_sessions" in output
    assert f"FAILED {TESTS}::{REBOOT}" in output
    assert f"FAILED {TESTS}::{WHOLE_DOWN}" in output
    assert "sessions keeps its data in /data, which is in no volume." in output
    assert "writes that sessions had acknowledged" in output
    assert "writes that db had acknowledged" not in output
    assert "compared 100 rows" in output
    assert "sessions: the copy lacks your database db0, which was not on disk" in output
    assert not {"skipped", "error", "errors"} & set(
        output.splitlines()[-1].replace(",", "").split()
    )


def test_an_interruption_changes_and_leaves_nothing(project):
    """Each signal comes while the seed is being taken, and while the copy is being started."""
    with witnessed(project):
        for number in (signal.SIGINT, signal.SIGKILL):
            for stage in ("-seed-", "-under-test"):
                command = ["straybit", "init", "--file=compose.yaml"]
                with subprocess.Popen(command, cwd=project.folder, start_new_session=True) as init:
                    eventually(lambda: has_containers(project, stage), 120)  # noqa: B023 - called at once
                    os.killpg(init.pid, number)
                eventually(lambda: not leftovers(project), 60)
                assert not project.tests.exists()


def has_containers(project, stage):
    """The seed has one container. A copy has its gate, and then its services."""
    runs = docker("ps", '--format={{.Label "straybit.run"}}').split()
    count = sum(run.startswith(f"straybit-{project.name}-") and stage in run for run in runs)
    return count >= (1 if stage == "-seed-" else 3)
