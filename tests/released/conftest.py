"""What the tests of stored files and of the manual's promises share."""

import sys
from contextlib import closing
from pathlib import Path

import pytest

from straybit.cli import main

sys.path[:0] = [
    str(Path(__file__).parent),
    str(Path(__file__).parents[1] / "plugin"),
]  # helper modules

collect_ignore = ["stored"]  # files that earlier versions wrote, with the tests that they belong to

FLIP = 'BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)'
"""A flip that the gossip checksum rejects, and that spreads to every server without it."""

SMALL = """
import pytest
from straybit_nodes.topology import Topology

@pytest.fixture
def straybit_target():
    return Topology.gossip_only(3)
"""


@pytest.fixture(scope="session")
def warm_pytest():
    """Runs pytest without waiting for its imports."""
    from warm_pytest import WarmPytest

    with closing(WarmPytest()) as warm:
        yield warm


@pytest.fixture
def play(pytester, warm_pytest):
    """Run pytest in a process of its own over one file,
    with three gossip nodes in the simulator.
    """

    def _play(source, *options):
        pytester.makeconftest(SMALL)
        pytester.makepyfile(source.replace("FLIP", FLIP))
        return warm_pytest.run(pytester.path, "--straybit-backend=sim", *options)

    return _play


@pytest.fixture
def straybit(tmp_path, monkeypatch, capsys):
    """Run a command in this process, with `tmp_path` as the current folder."""
    monkeypatch.chdir(tmp_path)

    def _straybit(*words):
        monkeypatch.setattr(sys, "argv", ["straybit", *words])
        with pytest.raises(SystemExit) as end:
            main()
        said = capsys.readouterr()
        print(said.out, said.err, file=sys.__stderr__)  # pytest shows it if the test fails
        return pytest.RunResult(
            end.value.code, said.out.splitlines(), said.err.splitlines(), duration=0
        )

    return _straybit
