"""The driver on a cluster in which every node takes writes."""

import pytest
from drafted_suite import Suite
from drafting import FAILOVER

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]


def test_galera_survives_the_loss_of_a_node(project):
    """The draft needs no edit."""
    Suite(project, "galera").expect({FAILOVER: "passed"})
