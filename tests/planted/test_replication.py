"""`PacketLoss` finds replication that never retries, and passes the same nodes if they do."""

import os
import re
from contextlib import closing
from pathlib import Path

import pytest

from straybit import Compose, InvalidTrial, Isolate, Kill, PacketLoss
from straybit.chaos.checkers.ledger import store_logs
from straybit.targets.reference.clusters import Clusters

pytestmark = [pytest.mark.docker, pytest.mark.timeout(300)]

TARGET = Compose(Path(__file__).with_name("replication") / "compose.yaml")
LOSS = PacketLoss("node-1", rate=0.3)


@pytest.fixture(scope="module")
def straybit_systems(docker_engine):
    with pytest.MonkeyPatch.context() as patch, closing(Clusters()) as systems:
        patch.setenv("COMPOSE_PROJECT_NAME", f"straybit-replication-{os.getpid()}")
        yield systems


@pytest.fixture
def straybit_target():
    return TARGET


def hold(cluster, *faults):
    with cluster.trial(*faults) as trial:
        trial.watch(3)
    trial.expect_recovered()
    return trial


def test_replication_that_retries_passes(cluster):
    """Packets are dropped, and all writes reach all nodes."""
    trial = hold(cluster, LOSS)
    trial.expect_outcome("MASKED")
    assert trial.history.faults[0].receipts[0].startswith("packets that were dropped: ")
    assert any(write.is_ok for write in store_logs(trial.history)[0].writes)


def test_a_loss_that_drops_nothing_has_no_verdict(cluster):
    """Traffic on the links is no receipt."""
    trial = cluster.trial(PacketLoss("nodes:nodes", rate=1e-9))
    with pytest.raises(InvalidTrial, match="dropped no packet on node-"), trial:
        trial.watch(0.5)


@pytest.mark.parametrize("other", [Isolate("node-3"), Kill("node-3")], ids=repr)
@pytest.mark.parametrize("straybit_budgets", [{"recovered": 30.0}])
def test_a_loss_combines_with_an_outage(cluster, other):
    """Each fault has its own receipt, in either order."""
    for faults in ((LOSS, other), (other, LOSS)):
        first, second = hold(cluster, *faults).history.faults
        assert first.receipts
        assert second.receipts


def test_replication_that_never_retries_loses_writes(cluster):
    """The writes through the defective node are missing on its peers."""
    cluster.backend.services.shell("node-1", "touch /tmp/no-retry")
    with cluster.trial(LOSS) as trial:
        trial.watch(3)
    trial.expect_outcome("SILENT")
    assert re.search("missing on .* written through node-1, (?!node)", trial.record.why)
