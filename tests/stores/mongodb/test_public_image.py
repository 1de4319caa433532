"""MongoDB's public image puts the home folder, with the logs of mongosh, into its volume."""

import pytest

from straybit import Compose, InvalidTrial, PowerLoss
from straybit.chaos.cluster import with_workload
from straybit.targets.cluster import cluster_of
from straybit.targets.start import start_target

pytestmark = [pytest.mark.docker, pytest.mark.timeout(600)]


def test_the_log_of_mongosh_is_not_taken_for_data(project):
    """This server's data is in no volume, so a power failure could never lose any."""
    commands = {
        "healthy": "mongosh --quiet --eval 1",
        "write": """mongosh --quiet --eval "db.ids.insertOne({_id: '$$ID'})" """,
        "read": "mongosh --quiet --eval 'db.ids.find().forEach(one => print(one._id))'",
    }
    service = {"image": "straybit-store:mongodb", "command": "mongod --dbpath /tmp"}
    description = {key: {"mongo": command} for key, command in commands.items()}
    project.write({"mongo": service}, **{"x-straybit": description})
    with start_target(Compose(project.compose_file)) as system:
        system.trials.budgets = {"recovered": 60}
        cluster = cluster_of(system)
        with with_workload(cluster), pytest.raises(InvalidTrial, match="no volume"):
            cluster.trial(PowerLoss("mongo")).play(watch_s=1)
