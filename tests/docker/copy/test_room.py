"""What a copy lacks if the engine's disk cannot hold all data."""

import json
from functools import partial

import pytest
from small_applications import HELLO, REDIS, WEB, python

from straybit.targets.compose.copying import seed

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]

EXEC = "docker compose exec -T"
HEALTHY = {"test": "bash -c '</dev/tcp/127.0.0.1/8000'", "interval": "0.5s", "retries": 100}
ROOM_BYTES = 10**7
WITH_LITTLE_ROOM = f"""
from straybit.targets.compose.copying import seed

select = seed.Selector
seed.Selector = lambda **fields: select(**fields | {{"room": {ROOM_BYTES}}})
"""
TEST = """
from straybit import Reboot

def test_reboot(cluster):
    with cluster.trial(Reboot()) as trial:
        trial.watch(0.5)
    trial.expect_recovered()
"""


@pytest.fixture
def little_room(monkeypatch):
    def select(selector, **fields):
        return selector(**fields | {"room": ROOM_BYTES})

    monkeypatch.setattr(seed, "Selector", partial(select, seed.Selector))


def start(project, services, files, **keys):
    """Start an application whose first service has files of these sizes."""
    project.write(services, volumes={"data": {}}, **{"x-straybit": {"copy": True, **keys}})
    project.run("docker compose up --wait")
    for path, size in files.items():
        project.run(f"{EXEC} {next(iter(services))} sh -c 'head -c {size} /dev/urandom >{path}'")


def run_test(project):
    """Return the output and the status of a reboot."""
    (project.folder / "conftest.py").write_text(WITH_LITTLE_ROOM)
    (project.folder / "test_it.py").write_text(TEST)
    options = "-n0 --straybit-target=compose.yaml --straybit-report=out"
    output = project.run(f"pytest {options}", exit_codes=[0, 1])
    (test,) = json.loads((project.folder / "out" / "result.json").read_text())["tests"]
    return output, test["status"]


@pytest.mark.usefixtures("little_room")
def test_only_the_largest_files_are_left_out(project, copy_of):
    """One is in a volume, and one in the container."""
    files = {"/data/video": "20M", "/data/photo": "1M", "/srv/model": "10M", "/srv/note": "1M"}
    start(project, {"web": python(HELLO, volumes=["data:/data"])}, files)
    with copy_of() as host:
        assert project.run(f"{EXEC} web find /data /srv -type f") == "/data/photo\n/srv/note\n"
        assert [gap.name for gap in host.gaps] == ["data:web:/data/video", "data:web:/srv/model"]


@pytest.mark.usefixtures("little_room")
def test_a_store_has_all_its_files_or_none(project, copy_of):
    """Without one of them, it would seem to be damaged."""
    start(project, {"db": REDIS}, {"/data/large": "20M", "/data/small": "1k"})
    with copy_of() as host:
        project.run(f"{EXEC} db test ! -e /data/small")
        (gap,) = host.gaps
    assert gap.name == "data"
    assert (
        f"10 MB that the engine's disk can spare, and most is in the volume {project.name}_data"
        in gap.sentence
    )


def test_a_file_that_is_left_out_is_no_verdict_until_it_is_accepted(project):
    """It does not count as lost then."""
    services = {"web": python(HELLO, volumes=["data:/data"], restart="always")}
    keys = {"callers": {"web": WEB}, "own_data": {"web": {}}}
    start(project, services, {"/data/video": "20M", "/data/photo": "1M"}, **keys)
    output, status = run_test(project)
    assert status == "error", output
    assert "`accept_gaps: [data:web:/data/video]`" in output

    start(project, services, {}, accept_gaps=["data:web:/data/video"], **keys)
    output, status = run_test(project)
    assert status == "passed", output
    assert "The copy lacks /data/video of web" in output


def test_a_service_that_misses_such_a_file_is_not_blamed(project):
    """It starts in the original, and in an empty copy."""
    script = f"import os\nif os.listdir('/data'): open('/data/video')\n{HELLO}"
    web = python(script, volumes=["data:/data"], restart="always", healthcheck=HEALTHY)
    start(project, {"web": web}, {"/data/video": "20M", "/data/index": "1k"}, callers={"web": WEB})
    output, status = run_test(project)
    assert status == "error", output
    assert "does not start on its own data" not in output
    assert "The copy lacks /data/video of web" in output
