"""A trial in the compose application of the bank."""

from straybit import BitFlip


def test_a_damaged_deposit_is_noticed(cluster):
    with cluster.trial(BitFlip("test:bank", value="19.99")) as trial:
        trial.expect_detected(by="bank", within_s=10)
    trial.expect_recovered(within_s=30)
