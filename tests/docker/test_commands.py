"""A scenario with `--backend docker`."""

import json

import pytest

from straybit.chaos.trial.budgets import budgets_with
from straybit.search.scenarios import find_scenario
from straybit.search.scenarios.perform import perform_attempts
from straybit.targets.reference.settings import Settings
from straybit_nodes.defences import parse_defences
from straybit_nodes.topology import Topology

pytestmark = pytest.mark.docker


def assert_met_behind_toxiproxy(folder):
    """Check that the result of flip-under-latency names the backend,
    and has real Toxiproxy's own list of toxics.
    """
    result = json.loads((folder / "result.json").read_text())
    assert (result["verdict"], result["backend"]) == ("met", "docker"), result
    (table,) = result["tables"]
    assert table["name"] == "toxics of Toxiproxy 2.12.0"
    assert table["rows"] == [["gossip-1:gossip-2", "latency", "upstream", "jitter=0, latency=200"]]


def test_a_scenario_runs_in_containers_and_leaves_nothing(backend, things, tmp_path):
    """A flip is detected on a link that Toxiproxy slows down, and all is taken down."""
    before, two = things(own=True), Topology.gossip_only(2)
    settings = Settings(
        defences=parse_defences("2008"), backend="docker", topology=two, budgets=budgets_with()
    )
    perform_attempts(find_scenario("flip-under-latency"), settings, backend, tmp_path)
    assert_met_behind_toxiproxy(tmp_path)
    assert set(things(own=True)) <= set(before)


@pytest.mark.proof
@pytest.mark.alone  # the default cluster needs most of the machine
def test_the_command_runs_it_on_the_default_cluster(straybit, things, tmp_path):
    """`straybit run` exits with 0, and all is taken down."""
    before = things()
    done = straybit(
        "run",
        "flip-under-latency",
        "--defences",
        "2008",
        "--backend",
        "docker",
        "--out",
        tmp_path / "run",
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert_met_behind_toxiproxy(tmp_path / "run")
    assert set(things()) <= set(before)
