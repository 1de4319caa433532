"""What `init` makes of NATS, and what a run of its draft reports."""

import re
import time

import pytest
from drafted_suite import expect_verdicts
from drafting import KILL, draft_suite

from straybit.targets.compose.drafting.recognition import START_TIMEOUT_S

pytestmark = [pytest.mark.docker, pytest.mark.timeout(900)]


def test_a_killed_leader_loses_no_message(project):
    """The draft needs no edit. The report has sends and deliveries, and names each copy."""
    draft_suite(project, "nats", is_running=False)

    output = expect_verdicts(project, {KILL: "passed MASKED"})
    assert "reached a consumer, and are in the replicas on nats-1, nats-2, nats-3" in output
    assert re.search(r"order: held in [\d,]+ messages", output)
    page = (project.folder / "report" / "report.html").read_text()
    assert "<b>sends</b> through nats-1" in page
    assert "<b>deliveries</b> from nats" in page


def test_a_server_without_jetstream_is_refused_by_name(project):
    """It promises to keep no message. Neither another login nor a wait would change that."""
    project.write({"bus": {"image": "straybit-store:nats", "command": "--user shop --pass 7Hq2"}})
    began = time.monotonic()
    project.init()
    assert time.monotonic() - began < START_TIMEOUT_S
    assert "JetStream" in project.description.read_text()
