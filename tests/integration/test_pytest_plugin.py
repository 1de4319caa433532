"""The pytest plugin, as the README introduces it; tests/plugin has everything else."""

from pathlib import Path

EXAMPLE = Path(__file__).parents[2] / "examples" / "test_gossip.py"
DEFENDED = """
import pytest

@pytest.fixture
def straybit_defences():
    return "all"
"""
OTHER_PLUGINS = ("cacheprovider", "hypothesispytest", "xdist", "anyio")


def test_a_checksum_decides_about_the_first_example(pytester):
    """It passes with every defence,
    and fails without any, with the command that repeats the trial.
    """
    pytester.makepyfile(
        test_defended=EXAMPLE.read_text() + DEFENDED, test_undefended=EXAMPLE.read_text()
    )
    options = (
        "--straybit-backend=sim",
        "--straybit-defences=none",
        *(f"-pno:{name}" for name in OTHER_PLUGINS),
    )
    result = pytester.runpytest_subprocess(*options)
    result.assert_outcomes(passed=1, failed=1)
    result.stdout.fnmatch_lines(["FAILED test_undefended.py::*"])
    repeats = [
        line
        for line in result.outlines
        if "straybit replay 1/gossip-1:gossip-2/up/state/0/version/62" in line
    ]
    assert repeats
    assert all("--defences none" in line for line in repeats)
