"""`init` names the usual reasons why OpenSearch does not start."""

import re

import pytest
from drafting import PASSWORD

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]


def test_a_missing_password_is_named_as_the_cause(project):
    """Without it, the image exits."""
    settings = {"discovery.type": "single-node"}
    project.write({"search": {"image": "straybit-store:opensearch2", "environment": settings}})
    output = project.run("straybit init --file compose.yaml", exit_codes=[2])
    assert "OPENSEARCH_INITIAL_ADMIN_PASSWORD" in output


def test_a_node_without_its_peers_is_named_as_the_cause(project):
    """With the security plugin, the first attempts fail for the lack of TLS, which is no cause."""
    settings = {
        "node.name": "search",
        "discovery.seed_hosts": "127.0.0.1",
        "cluster.initial_cluster_manager_nodes": "search,second,third",
        "OPENSEARCH_INITIAL_ADMIN_PASSWORD": PASSWORD,
    }
    project.write({"search": {"image": "straybit-store:opensearch2", "environment": settings}})
    output = project.init()
    assert re.search("elected (master|cluster manager)", output), output
