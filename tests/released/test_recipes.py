"""The recipes of the architecture page of 0.6 run with the import paths of that version."""

import json
import runpy
import shutil

import pytest
from programs import STORED

RECIPES = STORED / "0.6/recipes"
SMALLEST = """
import pytest
from straybit_nodes.topology import Region, Topology

@pytest.fixture
def straybit_target():
    return Topology((Region("eu", 3, 1),))
"""


@pytest.mark.parametrize("file", ["test_freeze.py", "test_notes_client.py", "test_latency.py"])
def test_a_fault_a_client_and_a_checker_work(file, pytester, warm_pytest):
    """The test of each recipe passes."""
    shutil.copytree(RECIPES, pytester.path, dirs_exist_ok=True)
    pytester.makeconftest(SMALLEST)
    warm_pytest.run(pytester.path, file, "--straybit-backend=sim").assert_outcomes(passed=1)


@pytest.fixture
def stored_run(tmp_path, monkeypatch):
    """The files of a pytest run, where the recipes look for them."""
    monkeypatch.chdir(tmp_path)
    return shutil.copytree(STORED / "0.6/pytest", tmp_path / "straybit-out/pytest")


def test_stored_histories_are_judged_as_before(stored_run, capsys):
    """Each trial has the outcome that 0.6 reported."""
    runpy.run_path(str(RECIPES / "explain.py"))
    verdicts = capsys.readouterr().out.splitlines()[::2]
    trials = json.loads((stored_run / "result.json").read_text())["trials"]
    for trial, verdict in zip(trials, verdicts, strict=True):
        assert f" {trial['outcome']} " in verdict


def test_records_can_be_left_out_of_a_stored_history(stored_run, capsys):
    """The rest is judged, and the audit can be read."""
    runpy.run_path(str(RECIPES / "leave_out.py"))
    output = capsys.readouterr().out
    assert "without exits SILENT" in output
    assert " lacks 0 of " in output
