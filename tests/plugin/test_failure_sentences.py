"""The sentence of a failure appears when its test ends."""

import re

import pytest
from lossy_project import SIM, write_project

SUITE = """
import os

def test_sound(kill): kill()
def test_lossy(kill): kill(loses=True)
def test_plain(): assert 0

def test_secret(cluster):
    raise ValueError("cannot reach postgres://shop:hunter2hunter2@db/shop\\nsecond line")

def test_last(cluster): os._exit(0)
"""
SENTENCE = r"^test_lossy: After the kill of gossip-2, writes that .* were missing.*\.$"


@pytest.mark.parametrize(
    ("option", "progress"),
    [
        ("--tb=auto", r"test_a\.py \.F +\[ 40%]"),
        ("-q", r"\.F +\[ 40%]"),
        ("-v", r"test_a\.py::test_lossy FAILED +\[ 40%]"),
    ],
)
def test_it_follows_a_whole_line_of_progress(warm_pytest, tmp_path, option, progress):
    """The last test ends the process, so nothing comes from the end of the run."""
    write_project(tmp_path, SUITE)
    output = warm_pytest.run(tmp_path, SIM, option).stdout.str()
    assert re.search(f"^{progress}\n{SENTENCE}", output, re.MULTILINE)
    assert "\ntest_secret: ValueError: cannot reach postgres://shop:" in output
    assert not re.search("hunter2|second line|^test_plain|^test_sound", output, re.MULTILINE)


@pytest.mark.slow
def test_the_controller_of_xdist_prints_it_once(warm_pytest, tmp_path):
    """It comes before pytest's section of failures."""
    write_project(tmp_path, SUITE)
    output = warm_pytest.run(tmp_path, SIM, "-n2", "-k", "not last").stdout.str()
    assert len(re.findall(SENTENCE, output.partition("FAILURES")[0], re.MULTILINE)) == 1


def test_a_frame_without_source_does_not_crash_the_run(warm_pytest, tmp_path):
    """A fault checks its arguments in an `__init__` that `dataclass` has generated."""
    source = "from straybit import *\ndef test_a(cluster): Storm(faults=[Kill, Pause], rounds=1)"
    write_project(tmp_path, source)
    done = warm_pytest.run(tmp_path, SIM)
    assert done.ret == pytest.ExitCode.TESTS_FAILED
    assert "\ntest_a: rounds=1 is too few" in done.stdout.str()
