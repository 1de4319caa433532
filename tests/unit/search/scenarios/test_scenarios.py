"""How each scenario describes itself before it is played."""

import pytest

from straybit.search.scenarios import SCENARIOS, find_scenario
from straybit_nodes.topology import Topology


@pytest.mark.parametrize("name", SCENARIOS)
def test_a_scenario_has_a_plan_and_knows_its_gaps(name):
    """A dry run prints what the seed decides; the report ends with what the scenario leaves out."""
    scenario = find_scenario(name)
    assert scenario.name == name
    assert scenario.plan(Topology(), 1) == scenario.plan(Topology(), 1) != ()
    assert all(scenario.not_tested)
    assert scenario.not_tested


def test_only_july_depends_on_its_time_outs():
    """June's result does not depend on the machine's speed, so its requests get more time."""
    assert find_scenario("june-2008").patience > find_scenario("july-2008").patience == 1
