"""A storm finds defects that need two faults, and passes their correct twin."""

import math
import re
from collections import defaultdict
from functools import partial
from types import SimpleNamespace

import msgspec
import pytest

from straybit import (
    BitFlip,
    InvalidTrial,
    Isolate,
    Kill,
    PacketLoss,
    Pause,
    Step,
    Storm,
    TrialFailed,
)
from straybit.chaos.cluster import with_workload
from straybit.chaos.errors import UnsupportedError
from straybit.chaos.faults.fault import Fault
from straybit.chaos.storm.coverage import describe_storm
from straybit.chaos.storm.source import PlanSource, write_test
from straybit.chaos.trial.late_harm import LateHarmWatch
from straybit.chaos.trial.storm_watcher import StormWatcher
from straybit.targets.reference.system import ClusterSystem
from straybit.targets.reference.virtual.backend import SimBackend
from straybit_nodes.topology import Region, Topology

from .memory import IDS, NODES, as_workload, replicas
from .test_mixed import Replica

CATCH_UP_S = 2.5
KILL = [Step(Kill("gossip-1"), for_s=1)]


class HintedStore:
    """Three replicas. A node keeps hints for those that miss its writes, and hands them over."""

    def __init__(self, cluster):
        self.cluster = cluster
        self.data = {node: {} for node in NODES}
        self.hints = {node: defaultdict(dict) for node in NODES}
        self.back_at = dict.fromkeys(NODES, -CATCH_UP_S)
        self.away = set()
        self.seen = set()

    def clients(self):
        return [HintedClient(self, node) for node in NODES]

    def follow_faults(self):
        log = self.cluster._fault_log
        away = log.cut_off()
        for node in self.away - away:
            self.back_at[node] = self.cluster.clock.now()
        self.away = away
        for fault in set(log.active) - self.seen:
            self.seen.add(fault)
            self.on_fault(fault.services[0], is_kill=fault.name.startswith("Kill"))
        for node in filter(self.is_current, NODES):
            for holder in set(NODES) - away:
                self.data[node] |= self.hints[holder].pop(node, {})

    def is_current(self, node):
        return node not in self.away and self.cluster.clock.now() >= self.back_at[node] + CATCH_UP_S

    def on_fault(self, node, *, is_kill):
        pass

    def write(self, node, key, value):
        for peer in NODES:
            (self.hints[node][peer] if peer in self.away else self.data[peer])[key] = value


class HintedClient:
    def __init__(self, store, node):
        self.store = store
        self.node = node

    def reach(self):
        self.store.cluster.clock.pause(0.001)
        self.store.follow_faults()
        if self.node in self.store.away:
            raise OSError(f"{self.node} is away")

    def write(self, key, value):
        self.reach()
        self.store.write(self.node, key, value)

    def read(self, keys):
        self.reach()
        return self.store.data[self.node]


class KeepsHintsInMemory(HintedStore):
    """One node must be behind when another is killed."""

    def on_fault(self, node, *, is_kill):
        if is_kill:
            self.hints[node].clear()


class ForgetsAnInterruptedHandover(HintedStore):
    """A node must fail again while it catches up."""

    def on_fault(self, node, *, is_kill):
        for hints in self.hints.values():
            hints.pop(node, None)


class HintsForOnlyOneNode(HintedStore):
    """Two nodes must be away at once."""

    def write(self, node, key, value):
        super().write(node, key, value)
        for peer in sorted(self.away)[1:]:
            del self.hints[node][peer][key]


def play(cluster, storm):
    with cluster.trial(storm) as trial:
        pass
    return trial


def run_source(source, cluster):
    module = {}
    exec(source, module)
    (test,) = (value for name, value in module.items() if name.startswith("test_"))
    test(cluster)


class Effect(Fault):
    """A fault that is its own value, and calls a function."""

    name = "Effect()"

    def __init__(self, apply=lambda: None, *, has_receipt=True):
        self.act = apply
        self.has_receipt = has_receipt

    def bind(self, site):
        return Effect(self.act, has_receipt=self.has_receipt)

    def apply(self):
        self.act()

    def receipts(self):
        return ["done"] if self.has_receipt else []

    def revert(self):
        pass


@pytest.fixture
def nodes(simulated):
    nodes = replicas(simulated.clock)
    with as_workload(simulated, nodes, kinds=IDS):
        yield nodes


def after_round(cluster, number, act):
    class Watcher(StormWatcher):
        def round_ended(self, storm, trial):
            if len(storm.rounds) == number:
                act()

    cluster.system.trials.storm_watcher = Watcher()


@pytest.mark.slow
@pytest.mark.parametrize(
    "defect", [KeepsHintsInMemory, ForgetsAnInterruptedHandover, HintsForOnlyOneNode]
)
def test_a_defect_that_needs_two_faults_is_found_and_repeated(simulated, defect):
    """No single fault shows it. The printed test fails, and passes on the correct twin."""
    with as_workload(simulated, defect(simulated).clients(), kinds=IDS):
        trial = simulated.trial(Storm(seconds=600))
        with pytest.raises(TrialFailed, match="writes? (is|are) missing") as failure, trial:
            pass
    assert len(trial.record.rounds[-1].faults) >= 2
    assert trial.record.failing_test.strip() in str(failure.value)

    with (
        as_workload(simulated, defect(simulated).clients(), kinds=IDS),
        pytest.raises(TrialFailed, match="missing"),
    ):
        run_source(trial.record.failing_test, simulated)
    with as_workload(simulated, HintedStore(simulated).clients(), kinds=IDS):
        run_source(trial.record.failing_test, simulated)


@pytest.mark.slow
def test_the_correct_twin_passes_and_says_what_was_covered(simulated):
    """What the target cannot do is named."""
    with as_workload(simulated, HintedStore(simulated).clients(), kinds=IDS):
        trial = play(simulated, Storm(rounds=25))
    trial.expect_recovered()
    text = "\n".join(describe_storm(trial.record))
    assert "27 of 27 rounds passed" in text
    assert re.search(r"Kill: (\d+) of \1 took effect, .* median recovery .* slowest", text)
    assert "PacketLoss: left out: only the containers" in text


def test_harm_counts_although_another_fault_has_no_receipt(simulated, nodes):
    """The next round would pass."""
    plan = [Effect(nodes[0].data.popitem), Effect(has_receipt=False)]
    with pytest.raises(TrialFailed, match=r"Round 2 .* missing on gossip-1"):
        play(simulated, Storm(plan=plan, rounds=3))


def test_data_is_checked_although_a_step_could_not_be_applied(simulated, nodes):
    """An earlier step may have done harm."""

    def refuse():
        raise InvalidTrial("INVALID: no")

    plan = [Effect(nodes[0].data.popitem), Step(Effect(refuse), at_s=1)]
    with pytest.raises(TrialFailed, match="missing on gossip-1"):
        play(simulated, Storm(plan=plan, rounds=1))


@pytest.mark.parametrize("missed", [1, 2])
def test_most_rounds_must_prove_something(simulated, nodes, missed):
    """The others are named."""
    plans = iter([[Effect(has_receipt=False)]] * missed + [KILL] * 2)
    storm = Storm(plan=lambda: next(plans), rounds=3)
    if missed == 2:
        with pytest.raises(InvalidTrial, match="2 of 3 rounds with faults prove nothing"):
            play(simulated, storm)
    else:
        lines = describe_storm(play(simulated, storm).record)
        assert "round 2 proves nothing: Effect() did not reach the system" in lines


def test_a_named_fault_needs_a_verdict_of_its_own(simulated, nodes):
    """Other rounds say nothing about it."""
    with pytest.raises(InvalidTrial, match="no round with Effect has a verdict"):
        play(simulated, Storm(rounds=3, hold_s=[1], also=[Effect(), Effect(has_receipt=False)]))
    with pytest.raises(UnsupportedError, match="can lose packets"):
        simulated.trial(Storm(faults=[Kill, PacketLoss]))


def test_one_old_write_that_vanishes_between_rounds_is_found(simulated, nodes):
    """No round has written it, and then lost it."""
    after_round(simulated, 3, lambda: nodes[1].data.pop(list(nodes[1].data)[-1]))
    with pytest.raises(TrialFailed, match=r"1 of \d+ acknowledged writes is missing on gossip-2"):
        play(simulated, Storm(plan=KILL, rounds=3))


@pytest.fixture
def mixed_nodes(simulated):
    peers = []
    peers += [Replica(simulated.clock, peers) for _ in NODES]
    with as_workload(simulated, peers):
        yield peers


def test_keys_that_an_earlier_round_deleted_stay_deleted(simulated, mixed_nodes):
    """A store with `delete` gets the mixed workload."""
    values = {}
    node = mixed_nodes[0]

    def store(key, value):
        node.data[key] = value
        values[key] = value or values.get(key)

    node.store = store
    after_round(simulated, 2, lambda: node.data.update(values))
    with pytest.raises(TrialFailed, match=r"Round 3 .* came back after a delete"):
        play(simulated, Storm(plan=KILL, rounds=1))


@pytest.mark.parametrize("is_stale", [False, True])
def test_a_promise_is_checked_in_every_round(simulated, mixed_nodes, is_stale):
    """The printed test expects it, too."""
    node = mixed_nodes[0]
    node.load = lambda key: None if is_stale and simulated.away() else node.data.get(key)
    trial = play(simulated, Storm(rounds=1, faults=[Kill], hold_s=[1]))
    if not is_stale:
        trial.expect_linearizable()
        return
    with pytest.raises(TrialFailed, match=r"Round 2 .* linearizability was broken"):
        trial.expect_linearizable()
    with pytest.raises(TrialFailed, match=r"Round 2 .* linearizability was broken"):
        run_source(trial.record.failing_test, simulated)


def test_each_round_has_the_budget(simulated):
    """It counts from the end of the last fault."""
    overlapping = [*KILL, Step(Pause("gossip-2"), at_s=0.5, for_s=8)]
    with as_workload(simulated, HintedStore(simulated).clients(), kinds=IDS):
        trial = play(simulated, Storm(plan=overlapping, rounds=1))
        trial.expect_recovered()
        with pytest.raises(TrialFailed, match=r"Round 2 .* expected within 1 s"):
            trial.expect_recovered(within_s=1)
        with pytest.raises(TrialFailed, match=r"Round 2 .* expected within 2 s"):
            play(simulated, Storm(plan=KILL, rounds=1, recover_within_s=2))


def test_a_recovery_needs_a_probe_that_noticed(simulated, nodes):
    """The data has a verdict without one."""
    simulated.use_system(ClusterSystem(simulated, steady=lambda _: []))
    trial = play(simulated, Storm(plan=KILL, rounds=1))
    with pytest.raises(InvalidTrial, match="1 of 1 rounds with faults have no timed recovery"):
        trial.expect_recovered()


def test_a_node_that_breaks_between_rounds_fails_the_storm(simulated, nodes):
    """The next round would take it for a follower."""
    after_round(simulated, 2, lambda: setattr(nodes[0], "is_read_only", True))
    with pytest.raises(TrialFailed, match=r"Round 3 .* gossip-1 no longer takes writes"):
        play(simulated, Storm(plan=KILL, rounds=3))


def test_late_harm_belongs_to_the_round_before(simulated, nodes):
    """The next one cannot begin, so nothing counts what that harm did to the data."""
    simulated.system.trials.late_harm = LateHarmWatch()
    after_round(simulated, 2, lambda: [setattr(node, "is_read_only", True) for node in nodes])
    trial = simulated.trial(Storm(plan=KILL, rounds=3))
    with pytest.raises(TrialFailed, match=r"Round 2 .* broke after it had recovered"), trial:
        pass
    assert "more may be lost" in trial.record.left_out["the last check of the data"]


def break_for(cluster, nodes, method, seconds):
    until = cluster.clock.now() + seconds

    def call(working, *arguments):
        if cluster.clock.now() < until:
            raise OSError("LOADING")
        return working(*arguments)

    for node in nodes:
        setattr(node, method, partial(call, getattr(node, method)))


def test_a_relapse_has_only_the_budget(simulated, nodes):
    """The next round would wait until it is over."""
    after_round(simulated, 2, lambda: break_for(simulated, nodes, "write", 9))
    with pytest.raises(TrialFailed, match=r"Round 2 .* for more than 5 s: .*LOADING"):
        play(simulated, Storm(plan=KILL, rounds=2))


def test_a_relapse_within_the_budget_only_delays_the_next_round(simulated, nodes):
    """That is the twin."""
    after_round(simulated, 2, lambda: break_for(simulated, nodes, "write", 3))
    _, _, delayed = play(simulated, Storm(plan=KILL, rounds=1)).record.rounds
    assert delayed.took_s > 3


def test_a_node_that_cannot_be_read_has_not_recovered(simulated, nodes):
    """Its probes pass, and the others have all data."""
    plan = [*KILL, Effect(lambda: break_for(simulated, nodes[:1], "read", 1000))]
    with pytest.raises(TrialFailed, match=r"Round 2 .* gossip-1 cannot be read"):
        play(simulated, Storm(plan=plan, rounds=1))


def test_a_storm_names_an_operation_that_the_store_drops(simulated):
    """Without that line, its promises would seem to cover deletes."""
    data = {}
    client = SimpleNamespace(write=data.__setitem__, read=lambda _: data, delete=lambda _: None)
    with with_workload(simulated, dict.fromkeys(NODES, client)):
        trial = play(simulated, Storm(plan=KILL, rounds=1))
    assert "DELETE: left out: a read found v1 instead of nothing" in describe_storm(trial.record)


def test_a_store_that_begins_to_drop_deletes_fails(simulated, monkeypatch):
    """It does so between two rounds, so the next one could just go without deletes."""
    data = {}
    deleted_from = [data]
    client = SimpleNamespace(
        write=data.__setitem__,
        read=lambda _: data,
        delete=lambda key: deleted_from[-1].pop(key, None),
    )

    def break_before_round_3(record, plan):
        if len(record.rounds) == 2:
            deleted_from.append({})

    monkeypatch.setattr(simulated._trials.storm_watcher, "round_began", break_before_round_3)
    with with_workload(simulated, dict.fromkeys(NODES, client)):
        with pytest.raises(TrialFailed, match=r"Round 3 .* came back after a delete"):
            play(simulated, Storm(plan=KILL, rounds=1))


@pytest.mark.parametrize("refuses_for_s", [3, math.inf])
def test_a_store_that_refuses_deletes_for_good_fails(simulated, refuses_for_s):
    """It still takes puts. Its twin takes deletes again within the budget."""
    data = {}
    refuses_until = [0.0]

    def delete(key):
        now = simulated.clock.now()
        if simulated._fault_log.active:
            refuses_until.append(now + refuses_for_s)
        if now < refuses_until[-1]:
            raise OSError("no tombstones")
        data.pop(key, None)

    client = SimpleNamespace(write=data.__setitem__, read=lambda _: data, delete=delete)
    storm = Storm(plan=KILL, rounds=1, recover_within_s=10)
    with with_workload(simulated, dict.fromkeys(NODES, client)):
        if refuses_for_s < math.inf:
            assert "DELETE" not in play(simulated, storm).record.left_out
        else:
            with pytest.raises(TrialFailed, match=r"DELETE no longer works: .*no tombstones"):
                play(simulated, storm)


def test_a_storm_does_not_go_without_overwrites_that_have_worked(simulated):
    """The store has begun to drop deletes since the test's first storm."""
    data = {}
    deleted_from = [data]
    client = SimpleNamespace(
        write=data.__setitem__,
        read=lambda _: data,
        delete=lambda key: deleted_from[-1].pop(key, None),
    )
    with with_workload(simulated, dict.fromkeys(NODES, client)):
        play(simulated, Storm(plan=KILL, rounds=1))
        deleted_from.append({})
        with pytest.raises(InvalidTrial, match="DELETE no longer works"):
            play(simulated, Storm(plan=KILL, rounds=1))


def test_a_storm_names_data_that_has_expired(simulated):
    """A fault that outlasts the data hides its loss."""
    nodes = replicas(simulated.clock)
    for node in nodes:
        node.lifetime_s = 6
    plan = [Step(Kill("gossip-1"), for_s=8)]
    with as_workload(simulated, nodes, keeps_data_s=5):
        trial = play(simulated, Storm(plan=plan, rounds=1))
    assert "expired" in trial.record.left_out["older writes"]


def test_a_storm_names_the_nodes_that_it_cannot_check(simulated):
    """One never answers a read, and one shows no write."""
    data = {}
    readers = [lambda _: data, lambda _: {}, None]
    clients = {
        node: SimpleNamespace(write=data.setdefault, read=read)
        for node, read in zip(NODES, readers, strict=True)
    }
    with with_workload(simulated, clients):
        trial = play(simulated, Storm(plan=KILL, rounds=1))
    assert trial.record.left_out.keys() >= {"gossip-2 as a replica", "reads through gossip-3"}


def test_clients_that_cannot_overwrite_get_the_usual_workload(simulated):
    """The storm says so."""
    data = {}
    client = SimpleNamespace(write=data.setdefault, read=lambda _: data)
    with with_workload(simulated, dict.fromkeys(NODES, client)):
        trial = play(simulated, Storm(plan=KILL, rounds=1))
    assert "overwriting a key does not work" in trial.record.left_out["the mixed workload"]
    assert trial.record.rounds[1].succeeded


def test_an_interrupt_heals_and_keeps_the_rounds(simulated, nodes):
    """Ctrl-C comes while two faults are active."""

    def interrupt():
        raise KeyboardInterrupt

    plan = [Pause("gossip-1"), Isolate("gossip-2"), Step(Effect(interrupt), at_s=1)]
    trial = simulated.trial(Storm(plan=plan))
    with pytest.raises(KeyboardInterrupt), trial:
        pass
    assert trial.record.was_interrupted
    assert len(trial.record.rounds) == 1
    assert not simulated.away()
    assert not simulated.proxy.doubts()


def test_a_named_flip_joins_and_is_printed(simulated):
    """This cluster has no checksum."""
    flip = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=20)
    trial = simulated.trial(Storm(seconds=1, also=[flip]))
    with pytest.raises(TrialFailed, match="Round 2"), trial:
        pass
    assert f"Flip.parse({str(flip)!r})" in trial.record.failing_test


def test_the_printed_test_imports_a_fault_that_is_not_exported():
    """A maintainer tries a new fault before adding it to the package's names."""
    freeze = type("Freeze", (), {"__module__": "straybit.chaos.faults.freeze"})()
    plan = PlanSource([Step(freeze, for_s=1), *KILL])
    assert write_test(plan, 1, budget_s=5, expectations=(), options="").splitlines()[:2] == [
        "from straybit import Kill, Step, Storm",
        "from straybit.chaos.faults.freeze import Freeze",
    ]


def test_the_printed_test_follows_the_leader(simulated, nodes, monkeypatch):
    """After a failover, the same name would be a follower."""
    leader = ["gossip-2"]
    site = simulated._site
    store = SimpleNamespace(nodes=nodes)
    monkeypatch.setattr(site, "store_with_leader", lambda among=None: store)
    monkeypatch.setattr(site, "leader", lambda among=None, cut_off=(): leader[0])
    trial = play(simulated, Storm(rounds=1, faults=[Kill], hold_s=[1]))
    assert trial.record.rounds[1].faults[0].nodes == ("gossip-2",)
    with pytest.raises(TrialFailed):
        trial.expect_recovered(within_s=1e-6)
    leader[0] = "gossip-3"
    with pytest.raises(TrialFailed, match="gossip-3"):
        run_source(trial.record.failing_test, simulated)


def test_the_option_lengthens_a_storm_but_no_plan(simulated):
    """It never shortens one."""
    simulated.system.trials.min_storm_s = 12
    assert play(simulated, Storm(seconds=1, hold_s=[1])).record.rounds[-1].at_s >= 12
    assert len(play(simulated, Storm(rounds=5)).record.rounds) == 7
    assert len(play(simulated, Storm(plan=KILL, rounds=1)).record.rounds) == 3


def test_misuse_is_explained(simulated):
    """A storm that never ran must not pass."""
    with pytest.raises(UnsupportedError, match="alone"):
        simulated.trial(Storm(), Kill("gossip-1"))
    trial = simulated.trial(Storm())
    with pytest.raises(UnsupportedError, match="has no watch"):
        trial.watch(1)
    with pytest.raises(UnsupportedError, match="after the `with` block"):
        trial.expect_recovered()
    assert "without `with`" in simulated.system.trials.with_blocks.explain_unentered()


@pytest.mark.slow
def test_the_same_seed_gives_the_same_history_in_the_simulator():
    """Only the numbers of events go on from one storm to the next."""

    def history(seed):
        with SimBackend() as backend:
            cluster = backend.start(Topology((Region("eu", 3, 1),)), seed=seed)
            with with_workload(cluster, max_writes=10):
                trial = play(cluster, Storm(rounds=2, hold_s=[1]))
        histories = map(trial._rounds.history_of, trial._rounds.finished)
        log = [operation for one in histories for operation in one.log]
        return trial.record.rounds, [
            msgspec.structs.replace(one, invoked=0, completed=0, reading=0) for one in log
        ]

    assert history(1) == history(1) != history(2)
