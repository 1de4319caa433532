"""Three things that Garage 2.2.0 survives, and a hole. See docs/results/findings.md."""

from straybit import BitRot, FaultyBalancer, Kill


def test_md5_rejects_a_changed_upload(cluster):
    with cluster.trial(FaultyBalancer("lb"), checksum="md5") as trial:
        trial.expect_detected(by="md5")
    trial.expect_outcome("DETECTED")


def test_a_crash_loses_nothing(cluster):
    with cluster.trial(Kill("storage-1")) as trial:
        trial.watch(1)
    trial.expect_recovered()


def test_a_rotten_block_is_repaired(cluster):
    with cluster.trial(BitRot("storage-1")) as trial:
        trial.expect_detected(by="block-hash")
        trial.expect_repaired(within_s=30)
    trial.expect_contained()


def test_rot_in_a_small_object_goes_unnoticed(cluster):
    """A hole: small objects are kept in the metadata, which has no checksum."""
    with cluster.trial(BitRot("storage-1", path="data.mdb")) as trial:
        # Reads return the damage. Nearly always, they also copy it to the other replicas in time.
        trial.expect_outcome("SPREAD", "SILENT")
