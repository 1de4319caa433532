"""pytest's settings and reports with a user's own target."""

import json
import shlex
import shutil
from pathlib import Path

import pytest

from straybit.chaos.checkers.record import judge_history
from straybit.chaos.history.file import HISTORIES, read_histories

CONTRACT = Path(__file__).parents[1] / "contract"
TARGET = "--straybit-target=written:SmallCluster"


@pytest.fixture
def write_test(pytester):
    """Write a test into a folder with its own pytest.ini."""
    for name in ("node.py", "written.py"):
        shutil.copy(CONTRACT / name, pytester.path)
    folder = pytester.mkdir("chaos")
    (folder / "pytest.ini").write_text("[pytest]\nstraybit_budgets = recovered=20s\n")

    def write(*lines):
        body = "".join(f"    {line}\n" for line in lines)
        (folder / "test_it.py").write_text(f"from straybit import *\ndef test_it(cluster):\n{body}")

    return write


def test_the_defences_of_the_model_are_refused(pytester, write_test):
    """A pass would suggest that the user's own checks are not needed."""
    write_test("pass")
    result = pytester.runpytest_subprocess("chaos", TARGET, "--straybit-defences=none")
    result.assert_outcomes(errors=1)
    result.stdout.fnmatch_lines(["*defences=none changes only the model of S3*"])


def test_a_trial_of_a_host_fault_is_reported(pytester, write_test):
    """A backend that the target cannot use is named, and no message is called corrupted."""
    write_test("with cluster.trial(Kill('gossip-2')): pass")
    out = pytester.path / "out"
    result = pytester.runpytest_subprocess(
        "chaos", TARGET, "--straybit-backend=sim", f"--straybit-report={out}"
    )
    assert result.ret == 0, result.stdout.str()
    result.stdout.fnmatch_lines(["*backend=sim changes only the model of S3*"])
    (trial,) = json.loads((out / "result.json").read_text())["trials"]
    assert trial["host_faults"] == ["Kill(host='gossip-2')"]
    assert "caught" not in (out / "summary.md").read_text()


def test_the_stored_histories_give_the_reported_verdicts(pytester, write_test):
    """The file beside the report has one for each repair and each trial."""
    write_test(
        "with cluster.partition('gossip-3') as partition, cluster.expect_recovery():",
        "    partition.heal()",
        "with cluster.trial(BitFlip('gossip-1:gossip-2', value='1234')) as trial:",
        "    trial.budgets['recovered'] = 0.5",
    )
    out = pytester.path / "out"
    pytester.runpytest_subprocess("chaos", TARGET, f"--straybit-report={out}")
    result = json.loads((out / "result.json").read_text())
    *_, repair, trial = map(judge_history, read_histories(out / HISTORIES))
    assert repair.phases.recovered_s == result["recoveries"][-1]["took_s"]
    assert (trial.outcome, trial.why) == ("SPREAD", result["trials"][-1]["why"])


def test_the_repeat_command_fails_as_the_test_did(pytester, write_test):
    """A replay of this harmless flip would pass."""
    write_test(
        "with cluster.trial(BitFlip('gossip-1:gossip-2', value='4711')) as trial:",
        "    trial.expect_detected(by='seal', within_s=0.1)",
    )
    first = pytester.runpytest_subprocess("chaos", TARGET)
    (line,) = [line for line in first.outlines if line.startswith("repeat: ")]
    second = pytester.runpytest_subprocess(*shlex.split(line.removeprefix("repeat: pytest ")))
    second.stdout.fnmatch_lines(["*seal did not notice*"])


@pytest.mark.slow
def test_a_target_that_only_pytest_finds_is_repeated_with_pytest(pytester, write_test):
    """`straybit replay` does not look for modules beside the tests."""
    write_test("with cluster.trial(BitFlip('gossip-1:gossip-2', value='4711')): 1 / 0")
    for name in ("node.py", "written.py"):
        shutil.move(pytester.path / name, pytester.path / "chaos")
    pytester.runpytest_subprocess("chaos", TARGET).assert_outcomes(failed=1)
    out = pytester.path / "chaos" / "straybit-out"
    assert (out / "replay.txt").read_text().startswith("pytest chaos/test_it.py::test_it ")
    assert "straybit replay" not in (out / "pytest" / "report.html").read_text()
