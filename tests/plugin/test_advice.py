"""Errors advise options that the program which prints them accepts."""

import pytest

from straybit.backends import BackendError
from straybit.inputs.advice import MAKE_VARIABLE, for_pytest
from straybit.targets.compose.description.description import refuse_hosts
from straybit.targets.reference.on_containers import DockerBackend
from straybit_nodes.topology import Topology


@pytest.fixture
def no_engine(tmp_path, monkeypatch):
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/none.sock")


def test_pytest_advises_its_own_option(no_engine, pytester):
    """It would reject `--backend`."""
    pytester.makepyfile("def test_it(cluster): pass")
    result = pytester.runpytest_subprocess("--straybit-backend=docker")
    result.assert_outcomes(errors=1)
    result.stdout.fnmatch_lines(["*To run without containers, use --straybit-backend=process*"])


@pytest.mark.parametrize(("make", "advice"), [("", "--backend process"), ("1", "BACKEND=process")])
def test_the_command_line_and_make_advise_theirs(no_engine, monkeypatch, make, advice):
    """The Makefile identifies itself in a variable."""
    monkeypatch.setenv(MAKE_VARIABLE, make)
    with DockerBackend() as backend, pytest.raises(BackendError, match=f"use {advice}$"):
        backend.start(Topology.gossip_only(2))


def test_a_permission_for_trials_is_only_given_in_the_compose_file():
    """The option is named on the command line, and not in pytest."""
    with for_pytest(), pytest.raises(BackendError, match=r"`may_damage: \[db\]` in x-straybit\.$"):
        refuse_hosts({"db": "web connects to"})
    with pytest.raises(BackendError, match="or --may-damage db"):
        refuse_hosts({"db": "web connects to"})
