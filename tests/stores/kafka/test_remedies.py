"""The remedies that Kafka's failures name are settings of its driver."""

import re

import pytest
from drafted_suite import expect_verdicts
from drafting import FAILOVER, POWER, draft_suite

from straybit.report.write import load_result

from .._live.remedies import expect_failures

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1800)]


def test_the_settings_decide_what_is_lost(project):
    """Each of these two tests has the other verdict with the settings of the draft."""
    draft_suite(project, "kafka", is_running=False)
    project.edit("acks: all  #", "acks: 1  #")
    output = expect_failures(project, "kafka/one-ack", {FAILOVER: "failed .*acknowledged messages"})
    assert re.search("To prevent it: .*`acks=all`", output)

    project.edit("acks: 1  #", "acks: all  #")
    project.edit("flush_messages: auto", "flush_messages: 1")
    expect_verdicts(project, {POWER: "passed"})
    (test,) = load_result(project.folder / "report").tests
    assert "are in the replicas on a, b, c" in test.data[-1].summary
