"""The two commands on Elasticsearch."""

import json

from drafting import KILL, PASSWORD, POWER, prepare

from .._live.containers import Container
from .._live.run import LIVE, LOSES_WRITES, PASSES, run_live, slow_down
from .._live.witness import Witness
from .witness import reader

pytestmark = LIVE

LOGIN = ["--user", f"elastic:{PASSWORD}"]
CURL = ["curl", "--silent", "--show-error", "--fail", *LOGIN]
PATIENTLY = ["--retry", "100", "--retry-delay", "1", "--retry-all-errors"]
URL = "http://127.0.0.1:9200"
ASYNC_TEMPLATE = {
    "index_patterns": ["orders-*"],
    "template": {"settings": {"index.translog.durability": "async"}},
}


def test_one_node(project):
    """A power failure loses writes once a template of the user's has turned the syncs off."""
    witness = Witness(reader(*LOGIN), ["search"])
    project.start(prepare(project, "elasticsearch-alone"))
    node = Container(project.name, "search")
    node.run(*CURL, *PATIENTLY, f"{URL}/_cluster/health")
    project.init()
    slow_down(project)

    run_live(project, "elasticsearch/defaults", witness, {KILL: PASSES})

    template = json.dumps(ASYNC_TEMPLATE)
    node.run(*CURL, "-X", "PUT", "--json", template, f"{URL}/_index_template/orders")
    output = run_live(project, "elasticsearch/async", witness, {POWER: LOSES_WRITES})

    assert "To prevent it: set `index.translog.durability` to `request`" in output
