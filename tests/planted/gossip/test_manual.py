"""The tests that the manual suggests. They know nothing of the defects."""

from straybit import BitFlip, Isolate, Kill, Pause

FLIP = BitFlip("gossip-1:gossip-2", value="19.99")


def test_crc(cluster):
    """The CRC rejects a damaged message."""
    with cluster.trial(FLIP) as trial:
        trial.expect_detected(by="gossip-crc")
    trial.expect_contained()


def test_crc_watched(cluster):
    """The node still works some time after the rejection."""
    with cluster.trial(FLIP) as trial:
        trial.expect_detected(by="gossip-crc")
        trial.watch(2)
    trial.expect_contained()


def test_partition(cluster):
    """A node returns after a partition."""
    with cluster.partition("gossip-3") as partition:
        with cluster.expect_recovery():
            partition.heal()


def test_partition_watched(cluster):
    """A node returns after a partition, and stays."""
    with cluster.trial(Isolate("gossip-3")) as trial:
        trial.watch(2)
    trial.expect_recovered()
    trial.watch(4)


def test_kill(cluster):
    """A node returns after a crash."""
    with cluster.trial(Kill("gossip-3")) as trial:
        pass
    trial.expect_recovered()


def test_kill_watched(cluster):
    """A node returns after a crash, and stays."""
    with cluster.trial(Kill("gossip-3")) as trial:
        pass
    trial.expect_recovered()
    trial.watch(4)


def test_pause(cluster):
    """A node returns after a pause."""
    with cluster.trial(Pause("gossip-3")) as trial:
        trial.watch(2)
    trial.expect_recovered()


def test_crc_during_partition(cluster):
    """A damaged message does no harm while another link is cut."""
    with cluster.trial(FLIP) as trial:
        with cluster.partition("gossip-3:gossip-1"):
            trial.expect_detected(by="gossip-crc")
            trial.watch(3)
    trial.expect_contained()


def test_crc_before_kill(cluster):
    """A damaged message does no harm if its sender then crashes."""
    with cluster.trial(FLIP) as trial:
        trial.expect_detected(by="gossip-crc")
        with cluster.fault(Kill("gossip-1")):
            trial.watch(3)
    trial.expect_contained()


def test_two_flips(cluster):
    """The CRC rejects damaged messages on two links."""
    later_flip = BitFlip("gossip-1:gossip-3", value="19.99", ordinal=2)
    with cluster.trial(FLIP, later_flip) as trial:
        trial.expect_detected(by="gossip-crc")
    trial.expect_contained()
    trial.expect_outcome("DETECTED")
