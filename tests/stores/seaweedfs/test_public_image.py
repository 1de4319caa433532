"""SeaweedFS with the options that the entry point of its image adds."""

import pytest

from straybit import Compose, PowerLoss
from straybit.chaos.cluster import with_workload
from straybit.targets.cluster import cluster_of
from straybit.targets.start import start_target

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]


def test_seaweedfs_has_room_for_new_volumes_on_a_private_disk(project):
    """Its image reserves 1 GB for each, and allows as many as fit on the disk."""
    command = "server -s3 -s3.iam=false -ip.bind=0.0.0.0 -master.peers=none"
    description = {"s3": {"store": {"anonymous": True, "port": 8333}}}
    service = {"image": "chrislusf/seaweedfs:4.18", "command": command}
    project.write({"store": service}, **{"x-straybit": description})
    with start_target(Compose(project.compose_file)) as system:
        system.trials.budgets = {"recovered": 60}
        cluster = cluster_of(system)
        with with_workload(cluster), cluster.trial(PowerLoss("store", control=True)) as trial:
            trial.watch(1)
        trial.expect_recovered()
        for collection in ("first", "second", "third"):  # each needs volumes of its own
            url = f"http://127.0.0.1:9333/dir/assign?collection={collection}"
            assert '"fid"' in cluster.exec("store", f"wget -q -O - '{url}'")
