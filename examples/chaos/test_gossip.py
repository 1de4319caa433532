"""July 2008: one bit flips in a message between two servers."""

import pytest

from straybit import BitFlip

FLIP = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62)


def test_the_crc_rejects_a_flipped_bit(cluster):
    with cluster.trial(FLIP) as trial:
        trial.expect_detected(by="gossip-crc")
    trial.expect_contained()


@pytest.mark.parametrize("straybit_defences", ["none"])
def test_without_the_crc_a_flipped_bit_spreads(cluster):
    with cluster.trial(FLIP) as trial:
        trial.expect_outcome("SPREAD")
