"""A script for backups changes neither the user's files nor a host outside the application."""

import signal
import socketserver
import subprocess

import pytest
from outside import WHO, docker, host_address, leftovers, mock_host

from straybit.backends.clock import LIVE

from .._live.containers import Container

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

IMAGE = "straybit-store:redis"
TEST = """
from straybit import Disaster


def test_backup(cluster):
    with cluster.trial(Disaster("db")) as trial:
        pass
    trial.expect_restored(within_s=60)
"""
PYTEST = "pytest test_backup.py --straybit-target=compose.yaml"


def describe(project, *, mock=("127.0.0.1", 1), ending="true", keys=(), **job):
    """The server calls out at each start, as one that archives its log would."""
    mounts = ["./backups:/backups", "archive:/archive"]
    host, port = mock
    call = f"redis-cli -t 1 -h mail.example -p {port} ping {WHO}"
    server = f"{call}; exec redis-server --protected-mode no"
    node = {"image": IMAGE, "extra_hosts": [f"mail.example:{host}"]}
    services = {
        "db": {**node, "command": ["sh", "-c", server], "volumes": ["data:/data", *mounts]},
        "job": {**node, "profiles": ["backup"], "volumes": mounts, **job},
    }
    backup = (
        f"echo pruned >/backups/old && echo pruned >/archive/old; {call}; "
        f"redis-cli -h db --rdb /backups/dump.rdb && echo finished && {ending}"
    )
    commands = {"backup": {"job": backup}, "restore_files": "cp /backups/dump.rdb /data"}
    description = {
        "copy": False,
        "stores": {"db": {"kind": "redis"}},
        "backups": {"db": {"folder": ["/backups", "/archive"], **commands}},
        **dict(keys),
    }
    project.write(services, volumes={"data": {}, "archive": {}}, **{"x-straybit": description})
    (project.folder / "test_backup.py").write_text(TEST)
    (project.folder / "backups").mkdir(exist_ok=True)
    (project.folder / "backups" / "old").write_text("precious\n")


def has_finished_script():
    ids = docker("ps", "--quiet", "--filter=label=com.docker.compose.oneoff=True").split()
    return any("finished" in docker("logs", id) for id in ids)


@pytest.mark.parametrize(
    ("keys", "interruption"),
    [
        pytest.param({}, None, id="in place"),
        pytest.param({}, signal.SIGINT, id="Ctrl-C"),
        pytest.param({}, signal.SIGKILL, id="kill"),
        pytest.param({"copy": True}, None, id="may_call"),
    ],
)
def test_a_script_harms_nothing(project, keys, interruption):
    """The user's own container reaches the mock, and any other test would be allowed to."""
    describe(project)
    project.run("docker compose create")
    host = host_address(project)
    with mock_host(host) as (port, calls):
        allowed = {"may_call": [f"mail.example:{port}"]} if keys else {"may_damage": ["0.0.0.0/0"]}
        ending = "sleep 300" if interruption else "true"
        describe(project, mock=(host, port), ending=ending, keys=keys | allowed)
        project.run("docker compose up --detach")
        db = Container(project.name, "db")
        db.run("sh", "-c", "echo precious >/archive/old; until redis-cli set mine 1; do :; done")
        started = started_at(db)

        if interruption is None:
            project.run(PYTEST)
        else:
            with subprocess.Popen(PYTEST.split(), cwd=project.folder) as pytest_run:
                assert LIVE.wait_until(has_finished_script, 180, every_s=0.5)
                pytest_run.send_signal(interruption)
        assert LIVE.wait_until(lambda: not leftovers(project), 120, every_s=0.5)

        assert started_at(db) == started
        assert db.run("redis-cli", "keys", "*") == b"mine\n"
        assert db.run("cat", "/archive/old") == b"precious\n"
    assert [file.read_text() for file in (project.folder / "backups").iterdir()] == ["precious\n"]
    assert ["own" in call for call in calls] == [True]


def started_at(container):
    return docker("inspect", "--format={{.State.StartedAt}}", container._id())


def test_a_disaster_from_another_module_gets_a_second_attempt(project):
    """The first one ends before any command. The next test works in place again."""
    describe(project)
    project.run("docker compose up --detach")
    (project.folder / "faults.py").write_text(
        "from straybit import Disaster\nLOSS = Disaster('db')"
    )
    test = TEST.replace("from straybit import Disaster", "import faults, os")
    test = test.replace('Disaster("db")', "faults.LOSS")
    test += f"def test_next(cluster): assert os.environ['COMPOSE_PROJECT_NAME'] == '{project.name}'"
    (project.folder / "test_backup.py").write_text(test)

    output = project.run(PYTEST)

    assert "needs a sealed copy. Attempt 2" in output
    assert "2 passed" in output
    assert (project.folder / "backups" / "old").read_text() == "precious\n"


def test_a_job_with_a_way_out_is_refused(project):
    """The script never runs."""
    socket_path = project.folder / "engine.sock"
    with socketserver.UnixStreamServer(str(socket_path), socketserver.BaseRequestHandler):
        describe(project, volumes=[f"{socket_path}:/engine.sock:ro"])
        output = project.run(PYTEST, exit_codes=[1])
    assert f"the copy has no service 'job': it mounts {socket_path}" in output
    assert not leftovers(project)


def test_a_folder_that_is_shared_with_the_original_is_not_emptied(project):
    """No service can write to this volume, so the copy has the user's own."""
    describe(project)
    project.run("docker compose run --rm job sh -c 'echo precious >/archive/old'")
    text = project.compose_file.read_text().replace("archive:/archive", "archive:/archive:ro")
    project.compose_file.write_text(text.replace('["/backups", "/archive"]', '"/archive"'))
    (project.folder / "test_backup.py").write_text(TEST.replace('"db"', '"db", keep_old=False'))

    assert "that a service can write to" in project.run(PYTEST, exit_codes=[1])
    assert "precious" in project.run("docker compose run --rm job cat /archive/old")
