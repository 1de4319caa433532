"""The draft finds Kafka's listeners and logins."""

import pytest
from drafted_suite import expect_verdicts
from drafting import FAILOVER, KILL, draft_suite

pytestmark = [pytest.mark.docker, pytest.mark.timeout(1800)]


def write_keystore(folder):
    """Java only reads a key in PKCS #8."""
    # `make test` collects this file, and installs neither of these.
    import trustme
    from cryptography.hazmat.primitives import serialization

    folder.mkdir()
    authority = trustme.CA()
    authority.cert_pem.write_to_path(folder / "ca.pem")
    issued = authority.issue_cert("broker")
    key = serialization.load_pem_private_key(issued.private_key_pem.bytes(), None).private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    (folder / "server.pem").write_bytes(key + issued.cert_chain_pems[0].bytes())


def test_zookeeper_and_a_listener_for_localhost(project):
    """Nothing listens at the advertised addresses, and the password is only in a JAAS text."""
    draft_suite(project, "kafka-zookeeper", is_running=False)
    description = project.description.read_text()
    assert "29093" in description
    assert "user_shop" in description
    expect_verdicts(project, {FAILOVER: "passed"})


def test_a_controller_and_scram_over_tls(project):
    """The driver leaves the controller alone, and finds the mechanism that the user has."""
    write_keystore(project.folder / "tls")
    draft_suite(project, "kafka-controller", is_running=False)
    description = project.description.read_text()
    assert "nodes: [broker]" in description
    assert "tls: true" in description
    expect_verdicts(project, {KILL: "passed"})
