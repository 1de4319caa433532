"""Other settings and faults of Kafka. init/test_known_stores.py runs its whole draft."""

import re
import sys

import pytest
import trustme
from cryptography.hazmat.primitives import serialization
from drafting import (
    FAILOVER,
    KILL,
    POWER,
    ROOT,
    assert_verdicts,
    draft_suite,
    run_suite,
    with_images,
)

from straybit.report.write import load_result

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1800)]


def expect(project, patterns):
    """Run these tests of the draft, and return the output."""
    output, verdicts = run_suite(project, project.folder / "report", "-k", " or ".join(patterns))
    print(output)
    assert_verdicts(verdicts, patterns, output)
    return output


def write_keystore(folder):
    """Java only reads a key in PKCS #8."""
    folder.mkdir()
    authority = trustme.CA()
    authority.cert_pem.write_to_path(folder / "ca.pem")
    issued = authority.issue_cert("broker")
    key = serialization.load_pem_private_key(issued.private_key_pem.bytes(), None).private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    (folder / "server.pem").write_bytes(key + issued.cert_chain_pems[0].bytes())


def test_the_settings_decide_what_is_lost(project):
    """Each of these two tests has the other verdict with the settings of the draft."""
    draft_suite(project, "kafka", is_running=False)
    project.edit("acks: all  #", "acks: 1  #")
    output = expect(project, {FAILOVER: "failed .*acknowledged messages"})
    assert re.search("To prevent it: .*`acks=all`", output)

    project.edit("acks: 1  #", "acks: all  #")
    project.edit("flush_messages: default", "flush_messages: 1")
    expect(project, {POWER: "passed"})
    (test,) = load_result(project.folder / "report").tests
    assert "are in the copies of a, b, c" in test.data[-1].summary


def test_zookeeper_and_a_listener_for_localhost(project):
    """Nothing listens at the advertised addresses, and the password is only in a JAAS text."""
    draft_suite(project, "kafka-zookeeper", is_running=False)
    description = project.description.read_text()
    assert "29093" in description
    assert "user_shop" in description
    expect(project, {FAILOVER: "passed"})


def test_a_controller_and_scram_over_tls(project):
    """The driver leaves the controller alone, and finds the mechanism that the user has."""
    write_keystore(project.folder / "tls")
    draft_suite(project, "kafka-controller", is_running=False)
    description = project.description.read_text()
    assert "nodes: [broker]" in description
    assert "tls: true" in description
    expect(project, {KILL: "passed"})


def test_the_loss_with_acks_1_needs_no_straybit(project):
    """The example has only a plain client and Docker."""
    example = ROOT / "examples" / "brokers" / "kafka"
    project.compose_file.write_text(with_images((example / "compose.yaml").read_text()))
    output = project.run(f"{sys.executable} {example / 'acks.py'}")
    print(output)
    assert re.search("acks-1: [1-9]", output)
    assert "acks-all: 0 of" in output
