"""A red run tries its fix on a copy, and only offers it if the data is kept and it helps."""

import json
import re
import shlex
import signal
import subprocess
from itertools import takewhile

import pytest
from outside import leftovers
from small_applications import SERVE, WEB, python
from tenacity import Retrying, stop_after_delay, wait_fixed

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600), pytest.mark.usefixtures("tries_fixes")]

TESTS = """
from straybit import DownAndUp

def test_down_and_up(cluster):
    with cluster.trial(DownAndUp()) as trial:
        trial.watch(0.5)
    trial.expect_recovered()
"""
PYTEST = "pytest test_chaos.py --straybit-target=compose.yaml --straybit-report=report"
SECRET = "gallery-7Hq2"
"""A password that is also the name of the folder, so that reports mask the remedy."""
FOLDER = f"/srv/{SECRET}"
PHOTOS = f"import os\nanswer = lambda _: os.listdir('/srv')\n{SERVE}"

NOTHING_PUT_BACK = """
from straybit.report.suite import saving_commands
saving_commands._Move._put_back = lambda *_: "true"
"""
WRONG_FOLDER = """
from straybit.causes.changes import NamedVolume
from straybit.targets.compose.evidence import volume_remedy
volume_remedy._plan = lambda *_: [NamedVolume("web", "/srv/elsewhere", "elsewhere")]
"""


@pytest.fixture
def gallery(project):
    """Return a function that starts an application with two photos that `down` would lose."""
    volumes = []

    def start(*, planted="", **settings):
        web = python(PHOTOS, environment={"DB_PASSWORD": SECRET}, **settings)
        description = {"callers": {"web": WEB}, "own_data": {"web": {}}}
        project.write({"web": web}, **{"x-straybit": description})
        (project.folder / "test_chaos.py").write_text(TESTS)
        (project.folder / "conftest.py").write_text(planted)
        project.run("docker compose up --wait")
        mounts = "{{range .Mounts}}{{.Name}} {{end}}"
        volumes.extend(project.run(f"docker inspect -f '{mounts}' {project.name}-web-1").split())
        in_web(project, f"mkdir -p {FOLDER}; cd {FOLDER}; seq 99 >a.jpg; seq 999 >b.jpg")
        return project

    yield start
    assert not leftovers(project)
    project.run("docker compose down --volumes --timeout=0")
    for volume in volumes:  # compose keeps an external one
        project.run(f"docker volume rm --force {volume}")


def in_web(project, script):
    return project.run(f"docker compose exec -T web sh -c '{script}'")


def witness(project):
    """Return the user's compose file, container and photos."""
    photos = in_web(project, f"sha256sum {FOLDER}/*")
    return project.compose_file.read_text(), project.run("docker compose ps --quiet"), photos


def run_red(project, options=""):
    """Return the output of a run, and its `fix`. It must change nothing of the user's."""
    before = witness(project)
    output = project.run(f"{PYTEST} {options}", exit_codes=[1])
    assert witness(project) == before
    assert re.search("=+ 1 failed in", output), output
    return output, json.loads((project.folder / "report/result.json").read_text())["fix"]


def test_an_anonymous_volume_is_adopted_although_its_name_has_a_secret(gallery):
    """After the printed command, the photos survive a real `down` and `up`."""
    project = gallery(volumes=[FOLDER])
    _, _, photos = witness(project)

    output, fix = run_red(project)

    sentence = "Tried on a copy: your 2 files are kept, and the test passes."
    assert sentence in output
    assert sentence in (project.folder / "report/report.html").read_text()
    assert (fix["move"]["result"], fix["move"]["kept"]) == ("keeps-data", {"file": 2})
    assert not any(SECRET in file.read_text() for file in project.folder.glob("report/*.*"))
    assert "test_down_and_up" in (project.folder / ".pytest_cache/v/cache/lastfailed").read_text()

    project.run(shlex.join(["sh", "-c", fix["instructions"][-1]]))
    project.run("docker compose down --timeout=0")
    project.run("docker compose up --wait")
    assert witness(project)[2] == photos


def test_a_fix_that_loses_data_is_not_offered(gallery):
    """No line of the output or of a report invites the change, and there is no file to apply."""
    project = gallery(planted=NOTHING_PUT_BACK)

    output, fix = run_red(project, "-n0")

    assert fix["move"]["result"] == "loses-data", output
    assert not (project.folder / "straybit-fix").exists()
    names = ("report.html", "summary.md", "result.json", "junit.xml")
    for text in (output, *((project.folder / "report" / name).read_text() for name in names)):
        assert "add these lines" not in text
        assert "docker cp" not in text
    assert "Not offered: on a copy, straybit's own fix loses data." in output


def test_a_fix_that_does_not_help_says_so(gallery):
    """A volume at another folder keeps the photos for now, and the next `down` loses them."""
    project = gallery(planted=WRONG_FOLDER)

    output, _ = run_red(project, "-n0")

    assert "your 2 files are kept, but it does not help" in output
    assert "test_down_and_up still fails, as before: " in output
    assert not (project.folder / "straybit-fix").exists()


def test_an_interrupt_keeps_the_verdicts_and_leaves_nothing(gallery, tmp_path_factory, monkeypatch):
    """Ctrl-C comes while the second run has a copy."""
    project = gallery()
    temporary = tmp_path_factory.mktemp("tmp")
    monkeypatch.setenv("TMPDIR", str(temporary))
    with subprocess.Popen(
        PYTEST.split(), cwd=project.folder, stdout=subprocess.PIPE, text=True
    ) as run:
        earlier = "".join(takewhile(lambda line: "Trying a fix" not in line, run.stdout))
        for attempt in Retrying(stop=stop_after_delay(120), wait=wait_fixed(0.2), reraise=True):
            with attempt:
                assert project.run(f"docker ps --quiet --filter name={project.name}-copy-.*-web")
        run.send_signal(signal.SIGINT)
        later, _ = run.communicate()

    assert run.returncode == 1
    assert re.search("^failed +down and up", earlier, re.MULTILINE)
    assert "No verdict: you have interrupted the trial of the fix." in later
    result = json.loads((project.folder / "report/result.json").read_text())
    assert (result["counts"], result["incomplete"]) == ({"failed": 1}, "")
    assert not (project.folder / "straybit-fix").exists()
    assert not list(temporary.glob("straybit-*"))
