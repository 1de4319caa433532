"""June 2008: a load balancer changes one byte of each upload."""

from straybit import FaultyBalancer


def test_md5_rejects_a_changed_upload(cluster):
    with cluster.trial(FaultyBalancer("lb-2"), checksum="md5") as trial:
        trial.expect_detected(by="md5")
    trial.expect_outcome("DETECTED")  # nothing wrong was stored or returned


def test_crc32c_rejects_a_changed_upload(cluster):
    with cluster.trial(FaultyBalancer("lb-2"), checksum="crc32c") as trial:
        trial.expect_detected(by="crc32c")
    trial.expect_outcome("DETECTED")


def test_the_rate_of_md5_errors_names_the_balancer(cluster):
    with cluster.trial(FaultyBalancer("lb-2"), checksum="md5") as trial:
        alarm = trial.expect_alarm()
    assert alarm.culprit == "lb-2"


def test_the_rate_of_crc32c_errors_names_the_balancer(cluster):
    with cluster.trial(FaultyBalancer("lb-3"), checksum="crc32c") as trial:
        alarm = trial.expect_alarm()
    assert alarm.culprit == "lb-3"


def test_a_client_without_a_checksum_gets_wrong_data(cluster):
    s3 = cluster.s3("lb-2", checksum=None)
    assert s3.create_bucket("invoices").ok
    with cluster.trial(FaultyBalancer("lb-2"), checksum=None) as trial:
        assert s3.put("invoices", "7", b"total: 19.99").ok
        trial.expect_outcome("SILENT")
    reply = s3.get("invoices", "7")
    assert reply.ok
    assert reply.body != b"total: 19.99"
