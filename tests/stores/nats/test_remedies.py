"""Each remedy that a failure of NATS names turns its test green."""

import pytest
from drafted_suite import expect_verdicts
from drafting import POWER, draft_suite

from .._live.remedies import expect_failures

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]

LOST = "failed .*(missing in the cop|lacked acknowledged)"
KILL_OF_ALL = """
from straybit import Kill


def test_it(cluster):
    with cluster.trial(Kill("nats")) as trial:
        trial.watch(2)
    trial.expect_recovered()
"""


def test_a_stream_in_memory_is_told_from_one_in_files(project):
    """All servers are killed. examples/brokers/nats_loss.py shows the same without straybit."""
    draft_suite(project, "nats", is_running=False)
    project.tests.write_text(KILL_OF_ALL)
    expect_verdicts(project, {"test_it": "passed"})

    project.edit("storage: auto", "storage: memory")
    output = expect_failures(project, "nats/in-memory", {"test_it": LOST})
    assert "set `storage: file`" in output


def test_a_single_server_that_always_syncs_survives_a_power_failure(project):
    """Its token is in its file."""
    content = (
        'jetstream {store_dir: /data, sync_interval: always}\nauthorization {token: "t-7Hq2x"}'
    )
    server = {
        "image": "straybit-store:nats",
        "command": "-c /nats.conf",
        "volumes": ["data:/data"],
        "configs": [{"source": "nats", "target": "/nats.conf"}],
    }
    project.write({"bus": server}, configs={"nats": {"content": content}}, volumes={"data": {}})
    project.init()

    expect_verdicts(project, {POWER: "passed"})
