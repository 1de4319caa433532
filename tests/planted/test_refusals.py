"""A node that refuses its damaged data gets time for a repair, unless it has no source for one."""

import pytest

from straybit import BitRot, TrialFailed
from straybit.chaos.disks import FileDamage
from straybit.chaos.history.problems import Problem, ProblemKind
from straybit.chaos.history.rot import ReadResult, RotChange, RotHistory, RotRead, RotReceipt
from straybit.chaos.instruments import HealthProbe
from straybit.chaos.workload.connections.client import ClientConnection, kinds_of
from straybit.chaos.workload.connections.store import Store
from straybit.target import Notice
from straybit.targets.reference.system import ClusterSystem
from straybit_faults.disk.protocol import FileStatus

from .memory import NODES, MemoryNode, with_stores

BUDGET_S = 5
REFUSAL = "invalid page"


class Server(MemoryNode):
    error = ""

    def read(self, keys):
        if self.error:
            raise OSError(self.error)
        return super().read(keys)


class RefusedPage(FileDamage):
    """Bit rot that the server logs. The workload's reads then fail with `error`."""

    def __init__(self, cluster, server, error):
        self.node = NODES[0]
        self.cluster, self.server, self.error = cluster, server, error

    def inflict(self, written):
        at = self.cluster.clock.now()
        changes = (RotChange(0, "00", "01"),)
        receipt = RotReceipt(node=NODES[0], path="/table", changes=changes, at=at)
        self.history = RotHistory(receipt=receipt, service=NODES[0], checks=("crc",))
        notice = Notice(by="crc", service=NODES[0], at=at)
        self.cluster._trials.made[-1].history.notices.append(notice)
        self.server.error = self.error

    def inspect(self):
        return FileStatus(page_was_read=True)

    def read(self):
        return [RotRead(NODES[0], ReadResult.FAILED, REFUSAL)]

    def find_copies(self):
        return {}


def serve(cluster, *, count, is_known, error):
    """Return a store whose first node gets the bit rot."""
    servers = {node: Server(cluster.clock) for node in NODES[:count]}
    for server in servers.values():
        server.followers = list(servers.values())
    cluster._site.disks.damage = lambda _: RefusedPage(cluster, servers[NODES[0]], error)
    return Store(
        "db",
        {node: kinds_of(server) for node, server in servers.items()},
        lambda node, _: ClientConnection(servers[node], None),
        replicates_one_log=is_known,
    )


@pytest.mark.parametrize(
    ("count", "is_known", "error", "waits"),
    [
        pytest.param(1, True, REFUSAL, False, id="a single server"),
        pytest.param(1, True, "timed out", True, id="another error"),
        pytest.param(1, False, REFUSAL, True, id="perhaps a gateway"),
        pytest.param(2, True, REFUSAL, True, id="a peer"),
    ],
)
def test_only_a_final_refusal_ends_the_wait(simulated, count, is_known, error, waits):
    """The outcome is the same in each case."""
    store = serve(simulated, count=count, is_known=is_known, error=error)
    with with_stores(simulated, store), simulated.trial(BitRot(NODES[0])) as trial:
        pass

    assert trial.record.outcome == "DETECTED"
    assert (trial.history.ended - trial.history.reverted >= BUDGET_S) == waits


@pytest.mark.parametrize(("count", "budgets"), [(1, 1), (2, 2)])
def test_a_single_server_that_hangs_on_its_damage_gets_one_budget(
    simulated, monkeypatch, count, budgets
):
    """With a peer, the second budget can still show a late repair."""
    hang = Problem(ProblemKind.UNHEALTHY, "it does not answer", NODES[0])
    probes = [HealthProbe("healthy", lambda: [hang])]
    store = serve(simulated, count=count, is_known=True, error="timed out")

    with with_stores(simulated, store), pytest.raises(TrialFailed, match="does not answer"):
        with simulated.trial(BitRot(NODES[0])) as trial:
            monkeypatch.setattr(ClusterSystem, "health_probes", lambda *_, **__: probes)

    waited_s = trial.history.probes[-1].began - trial.history.reverted
    assert waited_s == pytest.approx(budgets * BUDGET_S, abs=1)
