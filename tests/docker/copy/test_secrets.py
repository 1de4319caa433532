"""No secret of an application is in what straybit prints or stores, or stays after a kill."""

import subprocess
from contextlib import closing, suppress

import psutil
import pytest
from outside import eventually, leftovers

from straybit.backends.containers.engine import find_engine
from straybit.quoting import gate
from straybit.targets.compose.containers.application import Application

pytestmark = [pytest.mark.docker, pytest.mark.timeout(400)]

MARK = "canary"
"""Every secret has this, in each of its lines."""
ENV = """\
HOOK=http://hooks.example.test/T01/canary-hook?code=canary-code
MOTTO='canary "it" $ü/canary'
FOLDER=canary7Fq2
BACK_DOOR=/canary-Door-7
TAG=3.12-slim
POSTGRES_DB=shop_live
"""
PEM = "-----BEGIN KEY-----\ncanary-first-line\ncanary-second-line\n-----END KEY-----\n"
APP = """
import json, os, pathlib, urllib.parse
from http.server import HTTPServer, SimpleHTTPRequestHandler

env = os.environ
texts = [env[name] for name in ("HOOK", "MOTTO", "LONG")]
texts += [path.read_text() for path in pathlib.Path("/run/secrets").iterdir()]
for text in texts:
    print("error:", text, json.dumps(text), urllib.parse.quote(text), [text])
print("error: POST", urllib.parse.urlsplit(env["HOOK"]).path, "in", env["POSTGRES_DB"])

folder = pathlib.Path("/srv", env["FOLDER"])
folder.mkdir(exist_ok=True)
(folder / "upload.txt").write_text(env["MOTTO"])
os.chdir("/data")
pathlib.Path("index.html").write_text(f"<a href='{env['BACK_DOOR']}'>in</a>")
pathlib.Path(env["BACK_DOOR"][1:]).write_text("welcome")
HTTPServer(("", 8000), SimpleHTTPRequestHandler).serve_forever()
"""
RED = """
import pytest
from straybit import Restart

@pytest.mark.parametrize("variable", ["MOTTO", "LONG"])
def test_red(cluster, variable):
    with cluster.trial(Restart("web")):
        value = cluster.exec("web", f"printenv {variable}").strip()
    print(value, cluster.exec("web", "cat /run/secrets/pem"))
    assert value == "another"
"""
ENDLESS = """
import pathlib, threading

def test_endless(cluster):
    pathlib.Path("started").touch()
    threading.Event().wait()
"""
PYTEST = "pytest -p no:cacheprovider --straybit-target=compose.yaml"


@pytest.fixture(autouse=True)
def _application(project):
    files = {".env": ENV, "web.env": f"LONG={'canary-long-' * 30}canary", "pem": PEM, "app.py": APP}
    for name, text in files.items():
        (project.folder / name).write_text(text)
    connect = "import socket; socket.create_connection(('127.0.0.1', 8000))"
    web = {
        "image": "python:${TAG}",
        "command": "python -u /app.py",
        "init": True,
        "restart": "unless-stopped",
        "env_file": [".env", "web.env"],
        "secrets": ["pem"],
        "volumes": ["./app.py:/app.py:ro", "data:/data"],
        "healthcheck": {"test": ["CMD", "python", "-c", connect], "interval": "1s"},
    }
    keys = {"x-straybit": {"copy": True}, "secrets": {"pem": {"file": "pem"}}}
    project.write({"web": web}, volumes={"data": {}}, **keys)
    project.run("docker compose up --wait")


def files_with_secrets(folder):
    files = (path for path in folder.rglob("*") if path.is_file())
    return [path for path in files if MARK.encode() in path.read_bytes()]


def test_the_earlier_value_of_a_running_container_is_masked(project):
    """The file has changed since `up`."""
    (project.folder / ".env").write_text(ENV.replace("canary7Fq2", "pear7Zk3x"))
    with closing(find_engine()) as engine:
        Application(engine, [str(project.compose_file)])
    assert gate.mask("canary7Fq2 pear7Zk3x") == "*** ***"


def test_init_prints_and_drafts_no_secret(project):
    """One is the name of a folder, and the front page links to another."""
    output = project.run("straybit init --file=compose.yaml --data-json=chaos-tests/data.json")
    assert "/srv/***" in output
    assert MARK not in output, output
    assert not files_with_secrets(project.folder / "chaos-tests")


def test_red_tests_side_by_side_report_no_secret(project):
    """The controller knows none of them. The name of the database stays readable."""
    (project.folder / "test_it.py").write_text(RED)
    options = "-n 2 --showlocals --junitxml=out/junit.xml --straybit-report=out/report"
    output = project.run(f"{PYTEST} {options}", exit_codes=[1])
    assert "2 failed" in output
    assert MARK not in output, output
    assert not files_with_secrets(project.folder / "out")
    logs = [path.read_text() for path in project.folder.glob("out/report/logs/**/web.log")]
    assert logs
    assert all("* in shop_live" in log for log in logs)


def test_sweep_removes_the_files_of_a_run_whose_guardians_were_killed(project, monkeypatch):
    """It leaves them while the run is alive. It finds them although it has another TMPDIR."""
    (project.folder / "test_it.py").write_text(ENDLESS)
    temporary = project.folder / "temporary"
    temporary.mkdir()
    with monkeypatch.context() as patch:
        patch.setenv("TMPDIR", str(temporary))
        run = subprocess.Popen(PYTEST.split(), cwd=project.folder)
    try:
        eventually((project.folder / "started").exists, 200)
        project.run("straybit sweep")
        assert files_with_secrets(temporary)
    finally:
        for process in psutil.Process(run.pid).children(recursive=True):
            with suppress(psutil.NoSuchProcess):
                process.kill()
        run.kill()
        run.wait()

    assert files_with_secrets(temporary)
    project.run("straybit sweep")
    assert not files_with_secrets(temporary)
    assert not leftovers(project)
