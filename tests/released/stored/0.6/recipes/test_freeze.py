from freeze import Freeze


def test_a_frozen_region_comes_back(cluster):
    with cluster.trial(Freeze("eu")) as trial:
        trial.watch(2)
    trial.expect_recovered()
