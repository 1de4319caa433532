"""`--time` stops `run`, `demo` and `replay`, which then report what was finished."""

import json
import multiprocessing
from pathlib import Path

import pytest

FLIP = "1/gossip-1:gossip-2/up/state/0/version/62"
ENDLESS_SCENARIO = """
import threading
from straybit import scenario

@scenario("endless")
def endless(run):
    run.expect("the first half works", {met})
    threading.Event().wait()
"""


@pytest.mark.parametrize(
    "command",
    [
        ("run", "july-2008"),
        ("demo",),
        ("replay", FLIP),
        ("replay", FLIP, "--stepped"),
    ],
    ids=" ".join,
)
def test_a_run_without_enough_time_has_no_verdict(straybit, command):
    """All files are written, they name the time limit, and no worker is left."""
    children = set(multiprocessing.active_children())
    done = straybit(*command, "--backend", "sim", "--time", "0.001ms", "--out", "run")
    assert done.returncode == 2
    result = json.loads(Path("run/result.json").read_text())
    assert result["verdict"] == "no-verdict"
    assert any("time limit" in reason for reason in result["reasons"])
    for name in ("report.html", "summary.md", "junit.xml"):
        assert Path("run", name).is_file()
    assert set(multiprocessing.active_children()) <= children


@pytest.mark.slow
@pytest.mark.parametrize(("met", "code"), [(True, 2), (False, 1)])
def test_a_scenario_is_stopped_at_its_time_limit(straybit, met, code):
    """A failure before the limit counts, but half a success is no verdict."""
    Path("endless.py").write_text(ENDLESS_SCENARIO.format(met=met))
    done = straybit("run", "endless.py", "--backend", "sim", "--time", "4s", "--json")
    assert done.returncode == code
    assert "stopped at its time limit of 4 s" in done.stderr
    expectations = json.loads(done.stdout)["expectations"]
    assert [expectation["text"] for expectation in expectations] == ["the first half works"]
