"""A storm with its defaults. It usually fails; docs/results/findings.md has a cause."""

from straybit import Storm


def test_a_storm(cluster):
    with cluster.trial(Storm()) as trial:
        pass
    trial.expect_recovered()
