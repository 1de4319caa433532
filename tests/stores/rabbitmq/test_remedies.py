"""The remedies that RabbitMQ's failures name are settings of its driver."""

import pytest
from drafting import KILL, POWER, draft_suite

from .._live.remedies import expect_failures

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1800)]

LOST = "failed .*acknowledged message"


def test_a_classic_queue_keeps_only_persistent_messages(project):
    """Even those do not survive a power failure, as they do in a quorum queue."""
    draft_suite(project, "rabbitmq-alone", is_running=False)
    project.edit("queue_type: auto", "queue_type: classic")
    output = expect_failures(project, "rabbitmq/classic", {KILL: "passed", POWER: LOST})
    assert "`queue_type: quorum`" in output

    project.edit("persistent: auto", "persistent: false")
    output = expect_failures(project, "rabbitmq/transient", {KILL: LOST})
    assert "`persistent: true`" in output
