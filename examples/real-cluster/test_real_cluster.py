"""The README's three tests on SeaweedFS, nginx and Serf, and a hole in SeaweedFS."""

from straybit import BitFlip, FaultyBalancer, Isolate

FLIP = BitFlip(
    "gossip-1:gossip-2", message="user", identity="crc *", field="payload.Payload", bit=3
)


def test_md5_rejects_a_changed_upload(cluster):
    with cluster.trial(FaultyBalancer("lb"), checksum="md5") as trial:
        trial.expect_detected(by="md5")
    trial.expect_outcome("DETECTED")  # nothing wrong was stored or returned


def test_the_crc_rejects_a_flipped_bit(cluster):
    with cluster.trial(FLIP) as trial:
        trial.expect_detected(by="gossip-crc")
    trial.expect_contained()


def test_a_partition_heals(cluster):
    with cluster.trial(Isolate("gossip-3")) as trial:
        trial.watch(2)  # hold the partition
    trial.expect_recovered()


def test_the_default_checksums_of_boto3_are_not_verified(cluster):
    """A hole: boto3 sends a CRC32 and signs a SHA-256, and SeaweedFS 4.18 compares neither.

    Version 4.19 compares the CRC32.
    """
    with cluster.trial(FaultyBalancer("lb")) as trial:
        trial.expect_outcome("SILENT")
