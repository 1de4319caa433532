"""`outrun_log` finds a snapshot that lacks writes, and passes only with a receipt."""

import pytest

from straybit import InvalidTrial, Isolate, Kill, Pause, Step, TrialFailed
from straybit.chaos.checkers.record import judge_history
from straybit.chaos.errors import UnsupportedError
from straybit.chaos.history.file import append_histories, read_histories
from straybit.chaos.history.full_copy import LoggedLine
from straybit.chaos.workload.connections.connection import Kind, LeaderQuery, RefusedError
from straybit.chaos.workload.connections.keys import BatchReader, KeyConnection
from straybit.chaos.workload.connections.load import Load
from straybit.chaos.workload.connections.replication import EndlessLogError, ReplicationLog
from straybit.chaos.workload.connections.store import Store

from .memory import IDS, NODES, with_stores

LEADER, OTHER, AWAY = NODES


class Replicas(ReplicationLog):
    """Nodes that catch up from the last `size` entries of a log, or else from a snapshot."""

    advice = "Lower `size`."

    def __init__(self, cluster):
        self.clock = cluster.clock
        self.away = cluster._fault_log.cut_off
        self.leader = LEADER
        self.size = 1000
        self.entries = []
        self.data = {node: {} for node in NODES}
        self.applied = dict.fromkeys(NODES, 0)
        self.receipts = {}
        self.snapshot = dict
        self.has_filler = False
        kinds = dict.fromkeys(NODES, IDS | {Kind.LEADER})
        self.store = Store(
            "db", kinds, lambda node, _: Client(self, node), log=self, replicates_one_log=True
        )

    def reach(self, node):
        self.clock.pause(0.001)
        if node in self.away():
            raise RefusedError("it is away")
        self.replicate()

    def append(self, node, entry):
        self.reach(node)
        if node != self.leader:
            raise RefusedError("it is not the leader")
        self.entries.append(entry)
        self.replicate()

    def replicate(self):
        for node in set(NODES) - self.away():
            if self.has_dropped(self.leader, self.applied[node]):
                self.install(node)
            else:
                self.data[node].update(filter(None, self.entries[self.applied[node] :]))
            self.applied[node] = len(self.entries)

    def install(self, node):
        self.data[node] = self.snapshot(list(filter(None, self.entries)))
        self.receipts[node] = LoggedLine(self.clock.now(), "installed")

    def end(self, leader):
        return len(self.entries)

    def write_filler(self, leader):
        self.append(leader, None)
        self.has_filler = True
        return 1000

    def remove_filler(self, leader):
        self.has_filler = False

    def has_dropped(self, node, position):
        return len(self.entries) - self.size > position

    def find_receipt(self, node, *, since):
        line = self.receipts.get(node)
        return line if line and line.at >= since else None


class Client(KeyConnection, BatchReader, LeaderQuery):
    def __init__(self, db, node):
        self.db, self.node = db, node

    def put(self, key, value):
        self.db.append(self.node, (key, value))

    def get(self, key):
        return self.read([key]).get(key)

    def read(self, keys):
        self.db.reach(self.node)
        return dict(self.db.data[self.node])

    def require_leader(self):
        if self.node != self.db.leader:
            raise RefusedError("it is not the leader")


@pytest.fixture
def db(simulated):
    replicas = Replicas(simulated)
    with with_stores(simulated, replicas.store):
        yield replicas


def outrun(cluster, *faults, **limits):
    with cluster.trial(*faults or [Kill(AWAY)]) as trial:
        trial.outrun_log(**limits)
    trial.expect_recovered()
    return trial


def without_one(pairs):
    return dict(pairs[:300] + pairs[301:])


@pytest.mark.parametrize("fault", [Kill, Pause, Isolate])
def test_a_whole_snapshot_passes(simulated, db, fault, tmp_path):
    """The reason quotes the receipt, also from a stored history. The filler is gone."""
    trial = outrun(simulated, fault(AWAY))
    assert 'outran the log, and gossip-3 got a full copy: "installed"' in trial.record.why
    assert not db.has_filler
    append_histories(tmp_path / "histories", [trial.history])
    assert judge_history(*read_histories(tmp_path / "histories")).why == trial.record.why


def test_a_snapshot_that_lacks_a_write_is_found(simulated, db):
    """An ordinary outage does not show it."""
    db.snapshot = without_one
    with simulated.trial(Kill(AWAY)) as trial:
        trial.watch(2)
    trial.expect_recovered()
    with pytest.raises(TrialFailed, match=r"(?s)1 of \d+ .* missing on gossip-3.*got a full copy"):
        outrun(simulated)


def test_only_a_new_receipt_of_that_node_counts(simulated, db):
    """It has one from an earlier trial, and another node gets one now."""
    outrun(simulated)

    def install_silently(node):
        db.data[node] = dict(filter(None, db.entries))
        Replicas.install(db, OTHER)

    db.install = install_silently
    with pytest.raises(InvalidTrial, match="gossip-3 reported no full copy"):
        outrun(simulated)


def test_a_loss_needs_no_receipt(simulated, db):
    """The node skips the gap."""
    db.install = lambda _: None
    with pytest.raises(TrialFailed, match="missing on gossip-3"):
        outrun(simulated)


def test_a_copy_that_comes_after_the_audit_is_read(simulated, db):
    """Until then, the node had the right answers, as if it had passed the reads on."""

    def install_late(node, *, since):
        del db.find_receipt
        simulated.clock.pause(1)
        db.snapshot = without_one
        db.install(node)

    db.find_receipt = install_late
    with pytest.raises(TrialFailed, match="missing on gossip-3"):
        outrun(simulated)


def test_writes_that_may_have_expired_prove_nothing(simulated, db):
    """The ledger excuses them."""
    db.store.keeps_data_s = 2
    db.size = 3000
    db.snapshot = without_one
    with pytest.raises(InvalidTrial, match="the writes that it had missed were not read"):
        outrun(simulated)


def test_each_node_that_is_away_needs_a_copy(simulated, db):
    """They share the filler."""
    copies = outrun(simulated, Kill(AWAY), Pause(OTHER)).history.full_copies
    assert [copy.node for copy in copies if copy.receipt] == [OTHER, AWAY]


def test_the_filler_follows_a_new_leader(simulated, db):
    """The old one refuses it."""
    db.trim = lambda _: setattr(db, "leader", OTHER)
    outrun(simulated)


def test_a_long_log_does_not_fill_the_history(simulated, db):
    """The filler is not recorded, and the load rests."""
    db.size = 5000
    db.store.load = Load(200)
    history = outrun(simulated).history
    (copy,) = history.full_copies
    assert sum(copy.began < one.began < copy.ended for one in history.log) < 800


@pytest.mark.parametrize("limit", ["within_s", "max_megabytes"])
def test_a_limit_names_the_threshold_to_lower(simulated, db, limit):
    """The filler is removed then, too."""
    db.size = 10**9
    with pytest.raises(InvalidTrial, match=rf"reached its limit.*\nLower `size`.*`{limit}`"):
        outrun(simulated, **{limit: 1})
    assert not db.has_filler


def test_an_endless_log_has_no_verdict(simulated, db):
    """The store gives the reason."""

    def refuse(_):
        raise EndlessLogError("it has a slot")

    db.trim = refuse
    with pytest.raises(InvalidTrial, match="cannot be outrun: it has a slot"):
        outrun(simulated)


def test_a_limit_hides_no_harm(simulated, db):
    """The trial runs to its end."""
    db.size = 10**9
    db.trim = lambda _: db.data[OTHER].popitem()
    with pytest.raises(TrialFailed, match="missing on gossip-2"):
        outrun(simulated, max_megabytes=0.1)


def test_a_store_without_its_leader_cannot_be_outrun(simulated, db):
    """The error comes after the budget for a recovery, long before the limit."""
    began = simulated.clock.now()
    with pytest.raises(InvalidTrial, match=r"no leader among gossip-2, gossip-3\n.*follower\(\)"):
        outrun(simulated, Kill(LEADER))
    assert simulated.clock.now() - began < 100


@pytest.mark.parametrize(
    ("faults", "message"),
    [
        ([Step(Kill(AWAY), for_s=1)], "needs a node with data that is away"),
        (list(map(Kill, NODES)), "needs another node with the data of gossip-1, gossip-2"),
    ],
)
def test_some_nodes_must_be_away_but_not_all(simulated, db, faults, message):
    """No filler is written."""
    with pytest.raises(UnsupportedError, match=message):
        outrun(simulated, *faults)
    assert None not in db.entries


def test_it_is_too_late_after_the_block(simulated, db):
    """The error says where the call belongs."""
    with pytest.raises(UnsupportedError, match="inside the `with` block"):
        outrun(simulated).outrun_log()


def test_a_store_that_cannot_tell_is_an_error(simulated, db):
    """The error names those that can."""
    db.store.log = None
    with pytest.raises(UnsupportedError, match=r"cannot tell whether a node of db .* Redis"):
        outrun(simulated)


def test_a_follower_neither_leads_nor_is_away(simulated, db, monkeypatch):
    """Without one, that is an error."""
    monkeypatch.setattr(type(simulated._site), "store_with_leader", lambda *_: db.store)
    db.leader = AWAY
    assert simulated.follower() == OTHER
    with simulated.trial(Kill(OTHER)):
        assert simulated.follower() == LEADER
        with pytest.raises(UnsupportedError, match="db has no follower"):
            simulated.follower(AWAY)
