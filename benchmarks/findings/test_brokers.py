"""Brokers that have lost a disk, and the scripts that show losses without straybit."""

import re
import sys

import pytest
from drafted_suite import Suite, expect_verdicts
from drafting import KILL, ROOT, draft_suite, prepare, with_images

EMPTY_DISK_TEST = """\
from straybit import EmptyDisk


def test_empty(cluster):
    with cluster.trial(EmptyDisk("nats-1")) as trial:
        trial.watch(1)
"""


def test_a_server_of_nats_that_has_lost_its_disk_gets_the_stream_again(project):
    """`init` drafts no test of this."""
    suite = Suite(project, "nats")
    project.tests.write_text(EMPTY_DISK_TEST)
    suite.expect({"test_empty": "passed"}, "--straybit-budgets=recovered=20s")


def test_a_node_of_rabbitmq_that_has_lost_its_disk_stores_the_queue_again(project):
    """It finds its peers in its configuration."""
    draft_suite(project, "rabbitmq", is_running=False)
    assert "Now that is 3," in project.description.read_text()
    tests = project.tests.read_text().replace("import BitFlip", "import EmptyDisk, BitFlip")
    project.tests.write_text(tests.replace("Kill(node)", 'EmptyDisk("rabbit-3")'))
    expect_verdicts(project, {KILL: "passed"})


def test_the_loss_of_kafka_with_acks_1_needs_no_straybit(project):
    """The example has only a plain client and Docker."""
    example = ROOT / "examples" / "brokers" / "kafka"
    project.compose_file.write_text(with_images((example / "compose.yaml").read_text()))
    output = project.run(f"{sys.executable} {example / 'acks.py'}")
    print(output)
    assert re.search("acks-1: [1-9]", output)
    assert "acks-all: 0 of" in output


@pytest.mark.parametrize(
    ("option", "lost"), [("", "0"), ("--power", "[1-9]")], ids=["kill", "power"]
)
def test_the_losses_of_rabbitmq_need_no_straybit(project, option, lost):
    """The example has only a plain client and Docker."""
    project.compose_file.write_text(prepare(project, "rabbitmq-alone"))
    script = ROOT / "examples" / "brokers" / "rabbitmq_restart.py"

    output = project.run(f"{sys.executable} {script} straybit-store:rabbitmq {option}")

    print(output)
    assert "classic, transient: lost 500 of 500" in output
    assert re.search(f"classic, persistent: lost {lost}", output)
    assert "quorum: lost 0 of 500" in output
