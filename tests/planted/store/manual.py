"""The manual's tests of a store. They know nothing of its defects."""

import uuid

from straybit import BitFlip, FaultyBalancer, Kill


def expect_rejection(cluster, fault, checksum):
    with cluster.trial(fault, checksum=checksum) as trial:
        trial.expect_detected(by=checksum)
    trial.expect_outcome("DETECTED")


def test_md5(cluster):
    expect_rejection(cluster, FaultyBalancer("lb"), "md5")


def test_md5_at_a_rate(cluster):
    expect_rejection(cluster, FaultyBalancer("lb", rate=0.01), "md5")


def test_crc32(cluster):
    flip = BitFlip("lb:storage-2", message="request", identity="PUT /*/*", field="body", bit=3)
    expect_rejection(cluster, flip, "crc32")


def test_own_upload(cluster):
    s3 = cluster.s3("lb", checksum="md5")
    with cluster.trial(BitFlip("test:lb", value="19.99")):
        s3.put("invoices", uuid.uuid4().hex, b"total: 19.99")


def test_replication(cluster):
    with cluster.trial(FaultyBalancer("storage-1"), checksum="md5"):
        pass


def test_kill(cluster):
    with cluster.trial(Kill("storage-2")):
        pass


def test_partition(cluster):
    with cluster.partition("storage-1:storage-2") as partition, cluster.expect_recovery():
        partition.heal()
