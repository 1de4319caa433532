"""A toy broker's wire, installed as another package, in `check`, `follow` and `disrupt`."""

import ast
import json
import os
import runpy
import subprocess
import sys
import threading
from pathlib import Path

import pytest

import straybit
from straybit_faults.wires import wire_names

TOY = Path(__file__).with_name("toy")
MAIN = [sys.executable, "-c", "from straybit.cli import main; main()"]
APP = [sys.executable, "-SI", TOY / "app.py", "both"]
STATE = ("--state", "worker=cat ledger")

pytestmark = pytest.mark.timeout(300)


@pytest.fixture
def run(tmp_path):
    """Return a function that runs a command of straybit on the toy application."""
    (tmp_path / "ledger").touch()

    def run(*words):
        environment = {
            **os.environ,
            "PYTHONPATH": os.pathsep.join([str(tmp_path), str(TOY)]),
            "BROKER_URL": "toyq://{}:{}".format(*broker.server_address),
            "LEDGER": str(tmp_path / "ledger"),
        }
        command = [*MAIN, *words, "--through", "BROKER_URL", "--json", "--", *APP]
        done = subprocess.run(
            command, cwd=tmp_path, env=environment, capture_output=True, text=True, check=False
        )
        print(done.stderr, done.stdout)
        return done

    with runpy.run_path(str(TOY / "app.py"))["Broker"](("127.0.0.1", 0)) as broker:
        thread = threading.Thread(target=broker.serve_forever, args=(0.01,))
        thread.start()
        yield run
        broker.shutdown()
        thread.join()


@pytest.mark.slow
def test_check_flips_the_job(run):
    """The report names the wire's message, and the flip that nobody noticed."""
    tables = json.loads(run("check", "--flips", "6").stdout)["tables"]
    (values,) = [table["rows"] for table in tables if table["name"] == "values"]
    assert ["GIVE jobs", "price", "through"] in [row[:3] for row in values]


@pytest.mark.slow
def test_follow_finds_the_way_through_the_broker(run):
    """Both the job that is given and the job that is taken are open hops."""
    verdicts = {hop["message"]: hop["verdict"] for hop in json.loads(run("follow").stdout)["hops"]}
    assert verdicts["GIVE jobs"] == verdicts["TAKE jobs"] == "unnoticed"


@pytest.mark.slow
def test_disrupt_loses_the_job_and_not_the_empty_answer(run):
    """The fetch is a delivery, and the read comes last in the plan."""
    report = json.loads(run("disrupt", *STATE, "--only", "TAKE reply lost", "--wait", "1s").stdout)
    (fetch,) = report["disruptions"]
    assert (fetch["is_delivery"], fetch["verdict"]) == (True, "lost")
    assert report["untried"][-1]["message"] == "PEEK jobs"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("words", "exit_code"),
    [
        (["check", "--flips", "6"], 0),
        (["follow"], 0),
        (["disrupt", *STATE, "--only", "TAKE reply lost", "--wait", "1s"], 1),
    ],
    ids=["check", "follow", "disrupt"],
)
def test_an_unused_wire_that_cannot_be_loaded_is_no_error(run, words, exit_code, tmp_path):
    """The run ends as it does without that package."""
    package = tmp_path / "broken-1.dist-info"
    package.mkdir()
    (package / "METADATA").write_text("Name: broken\nVersion: 1\n")
    (package / "entry_points.txt").write_text("[straybit.wires]\nbroken = nowhere:WIRE\n")

    done = run(*words)

    assert done.returncode == exit_code
    assert "TAKE jobs" in done.stdout


@pytest.mark.slow
@pytest.mark.parametrize(
    "words",
    [
        ["check", "--flips", "6"],
        ["follow"],
        ["disrupt", *STATE, "--only", "data reply lost", "--wait", "1s"],
    ],
    ids=lambda words: words[0],
)
def test_unknown_traffic_names_the_wire_that_cannot_be_loaded(run, words, tmp_path):
    """The wire's own traffic is not silently read as an unknown protocol."""
    (tmp_path / "toyq_wire.py").write_text("import nowhere\n")

    done = run(*words)

    output = " ".join((done.stdout + done.stderr).split())
    assert "wire 'toyq_wire:WIRE' cannot be loaded: No module named 'nowhere'" in output


def test_no_feature_names_a_wire():
    """What `check`, `follow` and `disrupt` know about a protocol comes from its wire."""
    top = Path(straybit.__file__).parent
    paths = [top / "engine/capture/calls.py", top / "engine/capture/replies.py"]
    paths += [top / "targets/compose/session.py"]
    for folder in ("apps", "engine/experiment"):
        paths += (top / folder).rglob("*.py")
    names = set(wire_names()) - {"tls"}  # also the name of an option

    named = [
        f"{path.relative_to(top)}:{node.lineno}"
        for path in paths
        for node in ast.walk(ast.parse(path.read_text()))
        if isinstance(node, ast.Constant) and node.value in names
    ]

    assert named == []
