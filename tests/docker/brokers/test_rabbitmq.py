"""Other settings and faults of RabbitMQ. init/test_known_stores.py runs its whole draft."""

import re
import sys

import pytest
from drafting import (
    KILL,
    POWER,
    ROOT,
    assert_verdicts,
    draft_suite,
    prepare,
    run_suite,
    write_certificates,
)

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1800)]

INTACT = "passed (MASKED|DETECTED)"
LOST = "failed (SILENT|NOTICED) .*acknowledged message"


def expect(project, patterns):
    """Run these tests of the draft, and return the output."""
    output, verdicts = run_suite(project, project.folder / "report", "-k", " or ".join(patterns))
    print(output)
    assert_verdicts(verdicts, patterns, output)
    return output


def test_a_node_that_has_lost_its_disk_stores_the_queue_again(project):
    """It finds its peers in its configuration."""
    draft_suite(project, "rabbitmq", is_running=False)
    assert "replicas: 3" in project.description.read_text()
    tests = project.tests.read_text().replace("import BitFlip", "import EmptyDisk, BitFlip")
    project.tests.write_text(tests.replace("Kill(node)", 'EmptyDisk("rabbit-3")'))
    expect(project, {KILL: INTACT})


def test_a_classic_queue_keeps_only_persistent_messages(project):
    """Even those do not survive a power failure, as they do in a quorum queue."""
    draft_suite(project, "rabbitmq-alone", is_running=False)
    project.edit("queue_type: quorum", "queue_type: classic")
    output = expect(project, {KILL: INTACT, POWER: LOST})
    assert "`queue_type: quorum`" in output

    project.edit("persistent: true", "persistent: false")
    output = expect(project, {KILL: LOST})
    assert "`persistent: true`" in output


def test_version_3_with_tls_and_a_login_in_its_file(project):
    """The draft finds the port, the user and the virtual host."""
    write_certificates(project.folder / "tls")
    draft_suite(project, "rabbitmq-tls", is_running=False)
    assert "tls: true" in project.description.read_text()
    expect(project, {KILL: INTACT})


@pytest.mark.parametrize(
    ("option", "lost"), [("", "0"), ("--power", "[1-9]")], ids=["kill", "power"]
)
def test_the_losses_need_no_straybit(project, option, lost):
    """The example has only a plain client and Docker."""
    project.compose_file.write_text(prepare(project, "rabbitmq-alone"))
    script = ROOT / "examples" / "brokers" / "rabbitmq_restart.py"

    output = project.run(f"{sys.executable} {script} straybit-store:rabbitmq {option}")

    print(output)
    assert "classic, transient: lost 500 of 500" in output
    assert re.search(f"classic, persistent: lost {lost}", output)
    assert "quorum: lost 0 of 500" in output
