"""With TLS between the nodes, a changed write is not stored. The live tests show it without."""

import re

import pytest
from drafted_suite import Suite, expect_verdicts
from drafting import PASSWORD, WRITE, prepare, with_images, write_certificates

CONSUL_TLS = """-hcl 'verify_outgoing=true ca_file="/tls/ca.pem"' """
CONSUL_TLS += """-hcl 'cert_file="/tls/server.pem" key_file="/tls/server.pem"'"""
ADD_CERTIFICATES = ("volumes: [", 'volumes: ["./tls:/tls:ro", ')
WITH_TLS = {
    "etcd": [
        ("--data-dir", "--peer-auto-tls --data-dir"),
        *((f"http://{host}:2380", f"https://{host}:2380") for host in ("0.0.0.0", *"abc")),
    ],
    "consul": [ADD_CERTIFICATES, ("command: agent", f"command: agent {CONSUL_TLS}")],
}


@pytest.mark.parametrize("store", WITH_TLS)
def test_a_store_with_certificates(project, store):
    """The description stays the same, since clients still need no TLS."""
    suite = Suite(project, store)
    suite.change(*WITH_TLS[store])
    suite.expect({WRITE: "passed"})


def test_opensearch_with_its_security_plugin(project):
    """The plugin brings its own certificates."""
    text = prepare(project, "opensearch").replace("store:opensearch", "store:opensearch2")
    password = f"  OPENSEARCH_INITIAL_ADMIN_PASSWORD: {PASSWORD}\n"
    project.start(with_images(re.sub(r"(  DISABLE_.*\n)+", password, text)))
    project.init()
    expect_verdicts(project, {WRITE: "passed"})


def test_nats_with_tls_on_its_routes(project):
    """That is the remedy which the drafted suite names."""
    write_certificates(project.folder / "tls")
    pair = "cert_file: /tls/server.pem, key_file: /tls/server.pem"
    settings = f"cluster {{tls {{{pair}, ca_file: /tls/ca.pem, insecure: true}}}}"
    (project.folder / "tls" / "nats.conf").write_text(settings)
    text = prepare(project, "nats").replace("--jetstream", "-c /tls/nats.conf --jetstream")
    project.compose_file.write_text(text.replace(*ADD_CERTIFICATES))
    project.init()

    expect_verdicts(project, {WRITE: "passed"})
