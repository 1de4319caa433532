"""Stores whose data is in the user's folders get the tests of disks, and those folders no harm."""

import re
from pathlib import Path

import pytest
from drafting import KILL, PASSWORD, POWER, ROT, assert_verdicts, run_suite

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]

START = """
if [ "$(id -u)" = 0 ]; then
    chown postgres /data
    exec setpriv --reuid=postgres --regid=postgres --clear-groups sh "$0"
fi
if [ ! -e /data/base ]; then
    initdb -D /data -U shop --no-sync --data-checksums --auth=md5 --pwfile=$POSTGRES_PASSWORD_FILE
    echo 'host all all all md5' >>/data/pg_hba.conf
fi
exec postgres -D /data -c 'listen_addresses=*'
"""
OWN_KEY = "*3\r\n$3\r\nSET\r\n$5\r\nprice\r\n$5\r\n19.99\r\n"
COPY_TEST = """

def test_the_copy_has_the_users_data(cluster):
    assert "19.99" in cluster.exec("cache", "grep -r 19.99 /data")
"""


@pytest.fixture
def text(project):
    files = {
        "settings/start.sh": START,
        "password.txt": f"{PASSWORD}\n",
        "data/cache/appendonly.aof": OWN_KEY,
    }
    for name, content in files.items():
        (project.folder / name).parent.mkdir(parents=True, exist_ok=True)
        (project.folder / name).write_text(content)
    return Path(__file__).with_name("application.yaml").read_text()


def contents_of(folder):
    files = [path for path in folder.rglob("*") if path.is_file()]
    return {path: (path.read_bytes(), path.stat().st_ctime_ns) for path in files}


def test_an_application_gets_the_whole_suite(project, text):
    """An accepted risk is no failure. No copy is left."""
    before = contents_of(project.folder / "data")
    project.compose_file.write_text(text)
    project.init()
    source = project.tests.read_text() + COPY_TEST
    for test in (KILL, ROT, POWER):
        assert f"{test}_in_cache(" in source
        assert f"{test}_in_db(" in source
    assert PASSWORD not in project.description.read_text()
    assert "/settings" not in project.description.read_text()

    head = f"{POWER}_in_cache(cluster):\n"
    project.tests.write_text(
        source.replace(head, f'{head}    cluster.accept_risk("lost writes")\n')
    )
    expected = {
        f"{ROT}_in_cache": "failed SILENT",
        f"{ROT}_in_db": "passed DETECTED",
        f"{POWER}_in_cache": "xfailed SILENT",
        "test_the_copy_has_the_users_data": "passed",
    }
    output, verdicts = run_suite(project, project.folder / "report", "-k", " or ".join(expected))

    assert_verdicts(verdicts, expected, output)
    assert 'cluster.accept_risk("wrong data")' in output
    assert "in cache, the last trial compared 1 key" in output
    assert "In cache, the last trial " in (project.folder / "report/report.html").read_text()
    assert contents_of(project.folder / "data") == before
    assert not re.search(rf"{project.name}\b", project.run("docker volume ls"))


def test_a_running_store_in_a_folder_gets_bit_rot_in_its_copy(project, text):
    """Redis keeps running on its folder. PostgreSQL has a volume, and a folder with settings."""
    project.start(text.replace("./data/db:", ""))
    project.init()
    started_at = f"docker inspect --format={{{{.State.StartedAt}}}} {project.name}-cache-1"
    before = project.run(started_at), contents_of(project.folder / "data")

    output, verdicts = run_suite(project, project.folder / "report", "-k", ROT)

    expected = {f"{ROT}_in_cache": "failed SILENT", f"{ROT}_in_db": "passed DETECTED"}
    assert_verdicts(verdicts, expected, output)
    assert (project.run(started_at), contents_of(project.folder / "data")) == before


@pytest.mark.parametrize(("is_running", "copy"), [(False, False), (True, False), (True, True)])
def test_data_is_only_said_to_be_left_if_it_outlives_the_run(project, is_running, copy):
    """A file with settings keeps none of it, and neither does a copy."""
    (project.folder / "redis.conf").write_text("protected-mode no\n")
    node = {
        "image": "redis:7-alpine",
        "command": "redis-server /redis.conf",
        "volumes": ["./redis.conf:/redis.conf:ro"],
    }
    description = {"stores": {"db": {"kind": "redis"}}, "copy": copy}
    project.write({"db": node}, **{"x-straybit": description})
    (project.folder / "test_it.py").write_text("def test_it(cluster): assert False")
    if is_running:
        project.run("docker compose up --detach")
    output = project.run("pytest --straybit-target=compose.yaml", exit_codes=[1])
    assert ("is left" in output) == (is_running and not copy)
