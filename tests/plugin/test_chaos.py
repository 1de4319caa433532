"""The suite in examples/chaos fails when it should,
and the report of a pytest run is true of all its tests.
"""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from straybit.journal.records import Verdict
from straybit.report.write import load_result

ROOT = Path(__file__).parents[2]
SIM = "--straybit-backend=sim"


@pytest.fixture
def suite(pytester, run_pytest):
    """Run a copy of the suite in the simulator."""
    for path in (ROOT / "examples" / "chaos").glob("test_*.py"):
        shutil.copy(path, pytester.path)
    return lambda *options: run_pytest(SIM, *options)


def test_make_chaos_says_where_it_runs_and_ends_with_the_report(tmp_path):
    """The report has each recovery with a time above zero,
    and claims no defence that one test had turned off.
    """
    command = [
        "make",
        "-s",
        "-C",
        ROOT,
        "chaos",
        "BACKEND=sim",
        f"VENV={sys.prefix}",
        f"OUT={tmp_path}",
    ]
    done = subprocess.run(
        [*command, "PYTEST_ARGS=-k recovery"], capture_output=True, text=True, check=False
    )
    lines = done.stdout.splitlines()
    assert done.returncode == 0, done.stdout + done.stderr
    assert lines[0] == "The chaos suite runs in the simulator."
    assert lines[-1] == f"report: {tmp_path}/chaos/report.html"
    result = load_result(tmp_path / "chaos")
    assert [recovery.took_s > 0.01 for recovery in result.recoveries] == [True] * 2
    assert result.trials[1].phases.recovered_s > 0.01
    assert (result.defences, result.off, result.defended) == (
        (),
        (),
        "defences that differ between tests",
    )
    assert [trial.title for trial in result.trials] == ["no defences", *["all defences"] * 2]
    assert [alarm.culprit for alarm in result.alarms] == ["lb-2"]
    assert "Recovery within budget" in (tmp_path / "chaos" / "report.html").read_text()


def test_without_defences_the_tests_of_checksums_fail(suite):
    """Each failure names the defence that is off."""
    result = suite("--straybit-defences=none", "-k", "rejects")
    result.assert_outcomes(failed=3, deselected=7)
    result.stdout.fnmatch_lines(
        ["The defence gossip-crc is off.", "The defence content-checksum is off*"]
    )


def test_with_a_tiny_budget_the_tests_of_recovery_fail(suite):
    """Each prints the measured time in the table,
    and the command that repeats the whole test.
    """
    result = suite("--straybit-budgets=10ms", "test_recovery.py")
    result.assert_outcomes(failed=3)
    output = result.stdout.str()
    assert len(re.findall(r"^failed .* [\d.]+ m?s.*, late ", output, re.MULTILINE)) == 3
    assert output.count("repeat: pytest ") == 3


def test_only_the_last_attempt_of_a_repeated_test_is_reported(pytester, run_pytest):
    """A test that passes when it is repeated leaves a report that passes."""
    pytester.makepyfile(
        """
        import pytest
        from straybit import InvalidTrial
        from straybit_nodes.topology import Topology

        attempts = []

        @pytest.mark.parametrize("straybit_target", [Topology.gossip_only(2)])
        def test_twice(cluster):
            attempts.append(1)
            if len(attempts) == 1:
                raise InvalidTrial("INVALID: the machine stalled")
        """
    )
    assert run_pytest(SIM, "--reruns=1", fresh=True).ret == 0
    assert load_result(pytester.path / "straybit-out" / "pytest").verdict is Verdict.MET


@pytest.mark.parametrize("report", ["straybit-out/pytest", "ci/straybit-out/chaos"])
def test_git_ignores_the_reports(pytester, run_pytest, report):
    """They can quote the user's data, and their folder is in one that the user commits."""
    pytester.makepyfile("def test_it(cluster): assert cluster.slow_motion >= 1")
    subprocess.run(["git", "init", "--quiet"], check=True)
    assert run_pytest(SIM, f"--straybit-report={report}").ret == 0
    assert (pytester.path / report / "report.html").exists()
    status = subprocess.check_output(["git", "status", "--short", "-uall"], text=True)
    assert "test_git_ignores_the_reports.py" in status
    assert "straybit-out" not in status
