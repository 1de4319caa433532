"""A storm with power failures. Name a compose file with --straybit-target."""

from straybit import Cluster, PowerLoss, Storm


def test_a_storm_with_power_failures(cluster: Cluster) -> None:
    """The budget is long, because this is about lost data."""
    with cluster.trial(Storm("20m", also=[PowerLoss], recover_within_s=120)) as trial:
        pass
    trial.expect_recovered()
