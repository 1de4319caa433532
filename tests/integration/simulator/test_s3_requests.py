"""The S3 requests that faults change in the model, on virtual time."""

import pytest

from straybit import BitFlip, FaultyBalancer, Kill
from straybit.chaos.workload.generators import LARGE_BYTES
from straybit.targets.reference.system import ClusterSystem
from straybit_faults.flip import FlipIdError
from straybit_nodes.defences import parse_defences

ALL = parse_defences("all")
INVOICE = BitFlip("client:lb-1", message="request", identity="PUT /invoices/*", field="body", bit=9)


@pytest.mark.parametrize("checksum", ["md5", "crc32c", "sha256", "default"])
def test_a_faulty_balancer_changes_every_kind_of_upload(cluster, checksum):
    """Each kind is accepted unchanged, and rejected when it is changed."""
    with cluster(defences=ALL).trial(FaultyBalancer("lb-1"), checksum=checksum) as trial:
        trial.expect_detected(by="content-checksum")
    trial.expect_outcome("DETECTED")
    assert any("uploadId=" in receipt.identity for receipt in trial.record.receipts)
    assert LARGE_BYTES in {receipt.field_size for receipt in trial.record.receipts}
    assert trial.history.left_out == ()


def test_a_low_rate_reaches_every_server_and_spares_most_uploads(cluster):
    """The trial chooses keys that the rate selects, and names what it cannot aim at."""
    running = cluster(defences=ALL)
    s3 = running.s3("lb-1")
    s3.create_bucket("invoices")
    with running.trial(FaultyBalancer("lb-1", rate=0.001), checksum="md5") as trial:
        assert s3.put("invoices", "7", b"19.99").ok
        trial.expect_detected(by="md5")
    assert len({receipt.link for receipt in trial.record.receipts}) == 3
    assert "no multipart upload was tested" in trial.record.why


@pytest.mark.parametrize("rate", [0, 1.5, "1%", float("nan")])
def test_an_impossible_rate_is_refused(rate):
    """The error gives the range."""
    with pytest.raises(FlipIdError, match=r"from 0\.0001 to 1"):
        FaultyBalancer("lb-1", rate=rate)


@pytest.mark.parametrize(("checksum", "outcome"), [("crc32", "DETECTED"), ("md5", "SILENT")])
def test_only_the_client_can_detect_a_changed_download(cluster, checksum, outcome):
    """Content-MD5 protects only uploads."""
    fault = FaultyBalancer("lb-1", rate=0.5, downloads=True)
    with cluster(defences=ALL).trial(fault, checksum=checksum) as trial:
        trial.expect_outcome(outcome)
    assert not trial.record.sticky


def test_both_directions_can_be_faulty(cluster):
    """Downloads are of objects from before the fault, since no upload succeeds."""
    faults = FaultyBalancer("lb-1"), FaultyBalancer("lb-1", downloads=True)
    with cluster(defences=ALL).trial(*faults) as trial:
        trial.expect_detected()
    assert trial.record.detected_by == ("client:checksum", "content-checksum")


def test_the_tests_own_upload_is_read_back(cluster):
    """Its damage counts once, and a later error that the test provokes is no detection."""
    running = cluster()
    s3 = running.s3("lb-1", checksum=None)
    s3.create_bucket("invoices")
    with running.trial(INVOICE) as trial:
        assert s3.put("invoices", "no. 7", b"19.99").ok
        trial.expect_outcome("SILENT")
    assert trial.record.why.startswith("GET /invoices/no.%207 was answered with other bytes")

    control = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=3, control=True)
    with running.trial(control) as later:
        assert later.wait_delivered(5)
        assert s3.get("invoices", "no. 7").body != b"19.99"
        assert s3.create_bucket("NO").status == 400
        later.expect_outcome("MASKED")


def test_the_tests_own_failed_request_degrades_the_outcome(cluster):
    """The reason counts the failures."""
    running = cluster()
    s3 = running.s3("lb-1")
    s3.create_bucket("invoices")
    with running.trial(Kill("lb-1")) as trial:
        assert not s3.put("invoices", "7", b"19.99").ok
        trial.expect_outcome("DEGRADED")
    assert trial.record.why.startswith("1 of 1 requests of the test got no answer")


def test_a_failed_probe_is_not_the_tests_own_request(cluster):
    """A probe has to fail during an outage, even if it uses `cluster.s3`."""
    running = cluster()
    s3 = running.s3("lb-1")

    def steady(_):
        if not s3.create_bucket("invoices").ok:
            yield "no bucket"

    running.use_system(ClusterSystem(running, steady=steady))
    with running.trial(Kill("lb-1")) as trial:
        trial.expect_outcome("MASKED")
