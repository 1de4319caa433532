"""The workload and its ledger, on a store in memory whose defects each test chooses."""

import itertools
import random
from contextlib import ExitStack
from functools import partial

import msgspec
import pytest

from straybit import BitFlip, InvalidTrial, Isolate, Kill, Pause, Toxic, TrialFailed
from straybit.chaos.checkers.data.catalog import describe_data, record_data
from straybit.chaos.checkers.ledger import store_logs
from straybit.chaos.checkers.record import judge_history
from straybit.chaos.cluster import with_workload
from straybit.chaos.errors import TargetError, UnsupportedError
from straybit.chaos.history.file import append_histories, read_histories
from straybit.chaos.history.records import MachineLoad
from straybit.lost_time import LostTime
from straybit.report.suite.amounts import DataAmounts
from straybit.report.suite.story import list_spans
from straybit.targets.reference.system import ClusterSystem
from straybit_nodes.defences import parse_defences
from straybit_nodes.topology import Topology

NODES = ("gossip-1", "gossip-2", "gossip-3")


class Node:
    def __init__(self, clock):
        self.data = {}
        self.peers = []
        self.write_s = 0.001
        self.refuses_until = 0.0
        self.is_readable = True
        self.hides_until = 0.0
        self._clock = clock

    def write(self, key, value):
        self._clock.pause(self.write_s)
        if self._clock.now() < self.refuses_until:
            raise OSError("no leader")
        for node in (self, *self.peers):
            node.data[key] = value

    def read(self, keys):
        self._clock.pause(0.001)
        if not self.is_readable:
            raise OSError("still loading")
        return {} if self._clock.now() < self.hides_until else dict(self.data)


@pytest.fixture
def start(cluster):
    def start(*, is_sharded=False, kind=Node):
        running = cluster(Topology.gossip_only())
        nodes = [kind(running.clock) for _ in NODES]
        for node in () if is_sharded else nodes:
            node.peers = nodes
        stack.enter_context(with_workload(running, dict(zip(NODES, nodes, strict=True))))
        return running, nodes

    with ExitStack() as stack:
        yield start


def during(running, action, fault=None):
    with running.trial(fault or Isolate("gossip-1")) as trial:
        trial.watch(1)
        action()
    return trial


@pytest.mark.parametrize("is_sharded", [False, True])
@pytest.mark.parametrize("fault", [Isolate("gossip-1"), Kill("eu"), Pause("eu")], ids=repr)
def test_a_correct_store_passes_and_says_what_was_read(start, is_sharded, fault):
    """The count is that of the store itself, and there are writes from every phase."""
    running, nodes = start(is_sharded=is_sharded)
    trial = during(running, lambda: None, fault)
    trial.expect_recovered()
    count = len({key for node in nodes for key in node.data})
    history = trial.history
    assert describe_data(history) == f"{count} acknowledged writes are intact, read through 3 nodes"
    period = history.faults[0]
    times = [write.began for write in store_logs(history)[0].writes]
    assert {(at >= period.began) + (at >= period.ended) for at in times} == {0, 1, 2}


@pytest.mark.parametrize("is_sharded", [False, True])
def test_one_lost_write_fails_the_trial(start, is_sharded):
    """One replica without it is enough."""
    running, nodes = start(is_sharded=is_sharded)
    with pytest.raises(TrialFailed, match=r"1 of \d+ acknowledged writes is missing on gossip-2:"):
        during(running, nodes[1].data.popitem)


def test_a_loss_of_older_data_fails_only_the_trial_that_caused_it(start):
    """The writes of the next trial are then the oldest."""
    running, nodes = start()
    for _ in range(2):
        during(running, lambda: None)
        oldest = next(iter(nodes[1].data))
        with pytest.raises(TrialFailed, match=r"1 of .* missing on gossip-2: .* before the fault"):
            during(running, partial(nodes[1].data.pop, oldest))
        nodes[1].data.clear()


class SlowReplica(Node):
    """Shows the writes through its peers only after four seconds."""

    def write(self, key, value):
        self._clock.pause(self.write_s)
        for node in self.peers:
            node.data[key] = value, self._clock.now() + (0 if node is self else 4)

    def read(self, keys):
        entries = super().read(keys).items()
        return {key: value for key, (value, due) in entries if due <= self._clock.now()}


def test_a_slow_replica_is_no_shard(start):
    """It must get its peers' writes, although they still have them."""
    running, nodes = start(kind=SlowReplica)
    during(running, lambda: None)
    with pytest.raises(TrialFailed, match="missing on gossip-2"):
        during(running, nodes[1].data.clear)


def test_a_changed_value_does_not_turn_late_writes_into_losses(start):
    """The replicas still get their time to catch up."""
    running, nodes = start(kind=SlowReplica)
    with running.trial(Isolate("gossip-1")) as trial:
        trial.watch(1)
        nodes[1].data[next(iter(nodes[1].data))] = b"other", 0
        trial.expect_outcome("SILENT")
    assert "is changed on gossip-2" in describe_data(trial.history)
    assert "missing" not in describe_data(trial.history)


@pytest.mark.parametrize("seed", range(3))
def test_a_lucky_read_does_not_withdraw_a_loss(cluster, seed):
    """A balancer sends each read to a random replica, one of which has lost its data."""
    running = cluster(Topology.gossip_only())
    rng = random.Random(seed)
    balancer = Node(running.clock)
    balancer.peers = [Node(running.clock) for _ in NODES]
    balancer.read = lambda keys: rng.choice(balancer.peers).read(keys)

    def lose_data():
        balancer.peers[0].data.clear()
        running.clock.pause(5)

    with with_workload(running, {"gossip-2": balancer}):
        with pytest.raises(TrialFailed, match="missing on gossip-2"):
            during(running, lose_data)


def test_a_changed_value_is_wrong_although_it_is_put_right(start):
    """A client has read it."""
    running, nodes = start()

    def change_for_a_while():
        key, value = nodes[1].data.popitem()
        nodes[1].data[key] = b"other"
        running.clock.pause(1)
        nodes[1].data[key] = value

    with pytest.raises(TrialFailed, match="is changed on gossip-2"):
        during(running, change_for_a_while)


def test_a_timed_recovery_checks_the_writes_from_before_its_fault(start):
    """The loss happens before `expect_recovery` is called."""
    running, nodes = start()
    with running.partition("gossip-1") as partition:
        nodes[0].data.clear()
        with pytest.raises(TrialFailed, match=r"^\d+ of .* missing on gossip-1"):
            with running.expect_recovery():
                partition.heal()


def test_a_named_loss_is_stored_and_does_not_fail_the_next_recovery(start, tmp_path):
    """The history gives the same record again, even after the workload has gone on."""
    running, nodes = start()
    with running.trial(Isolate("gossip-1")) as trial:
        nodes[1].data.clear()
        trial.expect_outcome("SILENT")
    with pytest.raises(TrialFailed, match="did not stay with its receiver"):
        trial.expect_contained()
    with running.partition("gossip-1") as partition, running.expect_recovery():
        partition.heal()
    append_histories(tmp_path / "stored", running.system.trials.histories)
    first, second = read_histories(tmp_path / "stored")
    assert judge_history(first).why == trial.record.why
    assert "are intact" in describe_data(second)


def test_catching_up_is_part_of_the_recovery(start):
    """The node is healthy long before it shows its data."""
    running, nodes = start()
    with running.trial(Isolate("gossip-1")) as trial:
        trial.watch(5)
        nodes[0].hides_until = running.clock.now() + 4
    trial.expect_recovered(within_s=5)
    with pytest.raises(TrialFailed, match="gossip-1 had not caught up"):
        trial.expect_recovered(within_s=3)


def test_load_stretches_a_longer_budget_only_once(start):
    """With half of the processors, lost data gets twice the time, and not four times."""
    running, nodes = start()
    with running.trial(Isolate("gossip-1")) as trial:
        nodes[1].data.clear()
        trial.expect_outcome("SILENT")
    history = trial.history
    history.traits = msgspec.structs.replace(history.traits, collapses_under_load=False)
    history.load = MachineLoad(excuse="busy", taken=0.5)
    with pytest.raises(TrialFailed, match="missing on gossip-2"):
        trial.expect_recovered(within_s=10)
    assert 20 <= running.clock.now() - history.reverted < 25


def test_a_loss_takes_one_budget_and_the_lost_time(start, tmp_path):
    """One busy second does not multiply the wait, and the stored history says when it was."""
    running, nodes = start()
    with running.trial(Isolate("gossip-1")) as trial:
        nodes[1].data.clear()
        trial.expect_outcome("SILENT")
    history = trial.history
    history.traits = msgspec.structs.replace(history.traits, collapses_under_load=False)
    busy_second = LostTime(history.reverted + 1, history.reverted + 2, 0.75)
    history.load = MachineLoad(excuse="busy", taken=1.0, losses=(busy_second,))
    with pytest.raises(TrialFailed, match="missing on gossip-2"):
        trial.expect_recovered(within_s=10)
    assert 10.75 <= running.clock.now() - history.reverted < 12
    append_histories(tmp_path / "histories", [history])
    assert next(read_histories(tmp_path / "histories")).load.losses == (busy_second,)


def test_a_probe_that_misses_failed_writes_is_named(start):
    """The message does not claim that all went well, and the page shows no endless recovery."""
    running, nodes = start()
    running.use_system(ClusterSystem(running, steady=lambda _: []))
    with running.trial(Isolate("gossip-1")) as trial:
        for node in nodes:
            node.refuses_until = running.clock.now() + 2
        trial.watch(4)
    miss = r"straybit_steady did not notice the outage of gossip-1, although \d+ of .* failed"
    with pytest.raises(InvalidTrial, match=miss):
        trial.expect_recovered()
    assert "recovery" not in {span.kind for span in list_spans(running.system.trials, [])}


def test_a_failed_read_is_named_and_is_no_loss(start):
    """But the cluster has not recovered."""
    running, nodes = start()
    with (
        pytest.raises(TrialFailed, match="did not recover: gossip-3 cannot be read"),
        running.trial(Kill("gossip-1")) as trial,
    ):
        nodes[2].is_readable = False
    assert describe_data(trial.history).endswith("2 nodes; gossip-3 was not read: still loading")
    with pytest.raises(TrialFailed, match=r"did not recover: .* are unreadable \(still loading\)"):
        during(running, lambda: [vars(node).update(is_readable=False) for node in nodes])


def refuse(running, nodes, seconds):
    for node in nodes:
        node.refuses_until = running.clock.now() + seconds


@pytest.mark.parametrize("election_s", [0, 2])
def test_a_failover_in_time_is_available(start, election_s):
    """Failed writes change no outcome."""
    running, nodes = start()
    with running.trial(Isolate("gossip-1")) as trial:
        refuse(running, nodes, election_s)
        trial.expect_available(within_s=3)
    trial.expect_outcome("MASKED")


def test_the_isolated_node_does_not_count_as_available(start):
    """It goes on acknowledging writes while the others refuse them."""
    running, nodes = start()
    with running.trial(Isolate("gossip-1")) as trial:
        refuse(running, nodes[1:], 4)
        with pytest.raises(TrialFailed, match=r"(?s)gossip-2 or gossip-3 .* error: no leader"):
            trial.expect_available(within_s=3)


def test_writes_must_succeed_until_the_fault_ends(start):
    """The block fails at its end."""
    running, nodes = start()

    def relapse():
        with running.trial(Isolate("gossip-1")) as trial:
            trial.expect_available(within_s=1)
            refuse(running, nodes, 1)
            trial.watch(5)

    with pytest.raises(TrialFailed, match="kept succeeding only after"):
        relapse()


def test_writes_overlap_only_during_a_fault(start):
    """One that hangs hides no failover, and a slow node is not buried in work afterwards."""
    running, nodes = start()
    with running.trial(Isolate("gossip-1")) as trial:
        nodes[1].write_s = nodes[2].write_s = 9
        running.clock.pause(2)
        nodes[1].write_s = 0.001
        trial.expect_available(within_s=3.5)
    since = running.clock.now()
    trial.watch(5)
    writes = [write for write in store_logs(trial.history)[0].writes if write.node == "gossip-3"]
    later = sorted((write.began, write.ended) for write in writes if write.began > since)
    overlaps = [second[0] < first[1] for first, second in itertools.pairwise(later)]
    assert len(overlaps) > 4
    assert not any(overlaps[:-2])  # only the write before the audit does not wait


def test_fresh_reads(start):
    """A stale read fails only if the test asks, and a fault without any write proves nothing."""
    running, nodes = start()
    during(running, lambda: None).expect_fresh_reads()
    trial = during(running, lambda: vars(nodes[0]).update(hides_until=running.clock.now() + 1))
    with pytest.raises(TrialFailed, match=r"reads missed a write .* through gossip-1,"):
        trial.expect_fresh_reads()
    with running.trial(Kill("gossip-1")) as trial:
        refuse(running, nodes, 3)
    with pytest.raises(InvalidTrial, match="no write was acknowledged and then read"):
        trial.expect_fresh_reads()


def test_clients_that_show_no_write_are_refused(cluster):
    """That happens before any fault."""
    running = cluster(Topology.gossip_only())
    node = Node(running.clock)
    node.hides_until = float("inf")
    with pytest.raises(TargetError, match="no read shows a write"):
        ExitStack().enter_context(with_workload(running, {"gossip-1": node}))


def test_without_a_store_nothing_is_claimed(cluster):
    """Expectations about data say what to add."""
    trial = during(cluster(Topology.gossip_only()), lambda: None)
    assert describe_data(trial.history) == "no data was checked: add `write` and `read`"
    with pytest.raises(UnsupportedError, match="needs a workload; add `s3`"):
        trial.expect_fresh_reads()


def test_the_workload_takes_no_flip_from_the_test(cluster):
    """It waits for the flip, however long the test takes. A slow link does not stop it."""
    running = cluster(defences=parse_defences("all"))
    s3 = running.s3("lb-1", checksum="md5")
    assert s3.create_bucket("photos").ok
    with with_workload(running):
        with running.trial(BitFlip("client:lb-1", message="request", field="body", bit=3)) as trial:
            running.clock.pause(1)
            assert s3.put("photos", "cat", b"meow").code == "BadDigest"
        assert describe_data(trial.history).endswith("intact, read through 2 nodes")
        with running.trial(Toxic("latency", "client:lb-1", latency=50)) as trial:
            trial.expect_available(within_s=1)


@pytest.mark.parametrize(("checksum", "outcome"), [("md5", "DETECTED"), (None, "SILENT")])
def test_a_changed_write_carries_the_checksum_of_its_trial(cluster, checksum, outcome):
    """The workload's own MD5 would hide that a client without one is unprotected."""
    running = cluster(defences=parse_defences("all"))
    with with_workload(running):
        with running.trial(BitFlip("client:lb-1", write=True), checksum=checksum) as trial:
            trial.expect_outcome(outcome)


def test_a_limited_workload_stops_and_says_so(cluster):
    """The store recovers, and is not blamed for the silence."""
    running = cluster(Topology.gossip_only())
    with with_workload(running, {"gossip-2": Node(running.clock)}, max_writes=10):
        with running.trial(Isolate("gossip-1")) as trial:
            trial.watch(10)
        trial.expect_recovered()
    assert len(store_logs(trial.history)[0].writes) < 25
    assert describe_data(trial.history).endswith("stopped at its limit of 10 writes")
    with pytest.raises(InvalidTrial, match="so expect_available cannot tell"):
        trial.expect_available(within_s=1)


def test_the_workload_can_be_turned_off(cluster):
    """Nothing is written, and nothing is claimed."""
    running = cluster(Topology.gossip_only())
    node = Node(running.clock)
    with with_workload(running, {"gossip-2": node}, max_writes=0):
        trial = during(running, lambda: None)
    assert node.data == {}
    assert describe_data(trial.history).startswith("no data was checked: --straybit-max-writes=0")


def test_the_headline_counts_each_write_once(start):
    """Each trial reads the first writes of the run again."""
    running, nodes = start()
    counted = set()
    histories = [during(running, lambda: None).history for _ in range(3)]
    checks = [record_data(history, zero=0, counted=counted) for history in histories]
    assert DataAmounts.of(checks, each_once=True).intact == len(nodes[0].data)
    assert DataAmounts.of(checks).intact > len(nodes[0].data)


@pytest.mark.parametrize("refusing", [2, 3])
def test_a_fault_is_an_outage_if_every_write_fails(start, refusing):
    """One node that takes them is enough."""
    running, nodes = start()
    with running.trial(Isolate("gossip-1")) as trial:
        refuse(running, nodes[:refusing], 3)
        trial.watch(2)
    assert record_data(trial.history, zero=0).was_outage == (refusing == 3)
