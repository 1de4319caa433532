"""Each rule about the workload's data fails a planted defect, and passes its correct twin."""

import re

import pytest

from straybit import Isolate, Kill, Pause, Restart, Step, Storm, Toxic, TrialFailed
from straybit.chaos.checkers.data.catalog import describe_data
from straybit.chaos.trial.storm_watcher import StormWatcher

from .memory import NODES, MemoryNode, as_workload, replicas

ROUNDS = 3
OTHER_FAULTS = [Pause("gossip-1"), Isolate("gossip-1"), Restart("gossip-1")]
FAULTS = [Kill("gossip-1"), *OTHER_FAULTS, Toxic("latency", "gossip-1:gossip-2", latency=1)]


def during(cluster, action, fault=FAULTS[0], *, watch_s=1):
    with cluster.trial(fault) as trial:
        trial.watch(watch_s)
        action()
    trial.expect_recovered()
    return trial


def storm(cluster, *, rounds):
    with cluster.trial(Storm(plan=[Step(FAULTS[0], for_s=1)], rounds=rounds)):
        pass


def make_read_only(*nodes):
    for node in nodes:
        node.is_read_only = True


def refuse_reads(*nodes):
    def refuse(keys):
        raise OSError("not readable")

    for node in nodes:
        node.read = refuse


class TestANodeIsBackWhenItWorks:
    def test_a_node_that_refuses_reads_for_good_fails(self, simulated):
        """Its probes pass, and the others have every write."""
        nodes = replicas(simulated.clock)
        message = "gossip-1 cannot be read: .*not readable"
        with as_workload(simulated, nodes), pytest.raises(TrialFailed, match=message):
            during(simulated, lambda: refuse_reads(nodes[0]))

    def test_reads_may_move_to_a_new_leader(self, simulated):
        """Followers refused them before, too."""
        nodes = replicas(simulated.clock)
        refuse_reads(*nodes[1:])

        def fail_over():
            refuse_reads(nodes[0])
            del nodes[1].read

        with as_workload(simulated, nodes):
            during(simulated, fail_over).expect_outcome("MASKED")

    def test_a_node_that_refuses_writes_for_good_fails(self, simulated):
        """All nodes took writes before."""
        nodes = replicas(simulated.clock)
        message = "gossip-1 no longer takes writes: .*READONLY"
        with as_workload(simulated, nodes), pytest.raises(TrialFailed, match=message):
            during(simulated, lambda: make_read_only(nodes[0]))

    def test_a_leader_may_become_a_follower(self, simulated):
        """Its followers refused writes before, too."""
        nodes = replicas(simulated.clock)
        make_read_only(*nodes[1:])

        def fail_over():
            nodes[0].is_read_only, nodes[1].is_read_only = True, False

        with as_workload(simulated, nodes):
            during(simulated, fail_over).expect_outcome("MASKED")

    def test_some_node_must_lead(self, simulated):
        """Followers alone are no recovery."""
        nodes = replicas(simulated.clock)
        make_read_only(*nodes[1:])
        with as_workload(simulated, nodes), pytest.raises(TrialFailed, match="no write is ackn"):
            during(simulated, lambda: make_read_only(nodes[0]))


class TestAReplicaStaysAReplica:
    @pytest.fixture
    def nodes(self, simulated):
        """A primary, its replica, and a second store."""
        primary, replica, other = (MemoryNode(simulated.clock) for _ in NODES)
        primary.followers = [replica]
        replica.is_read_only = True
        with as_workload(simulated, (primary, replica, other)):
            yield primary, replica, other

    def test_a_second_store_hides_no_empty_replica(self, simulated, nodes):
        """The primary still has every write."""
        with pytest.raises(TrialFailed, match="missing on gossip-2: written through gossip-1,"):
            during(simulated, nodes[1].data.clear)

    def test_a_shard_may_move(self, simulated, nodes):
        """A node that did not show these writes does now."""
        primary, replica, other = nodes

        def move():
            other.data |= replica.data
            replica.data.clear()
            primary.followers = [other]

        during(simulated, move).expect_outcome("MASKED")


@pytest.mark.parametrize("fault", FAULTS, ids=str)
class TestCatchingUp:
    def test_a_node_has_the_budget_to_catch_up(self, simulated, fault):
        """That holds after every kind of fault, and the time is part of the recovery."""
        nodes = replicas(simulated.clock)
        read = nodes[1].read

        def lag():
            due = simulated.clock.now() + 3
            nodes[1].read = lambda keys: read(keys) if simulated.clock.now() > due else {}

        with as_workload(simulated, nodes):
            trial = during(simulated, lag, fault)
        assert (trial.record.outcome, trial.record.phases.recovered_s > 1) == ("MASKED", True)

    def test_a_wrong_value_is_wrong_at_once(self, simulated, fault):
        """It does not help that the node puts it right within the budget."""
        nodes = replicas(simulated.clock)

        def change_for_a_while():
            key = next(reversed(nodes[1].data))
            right, nodes[1].data[key] = nodes[1].data[key], (b"other", 0)
            simulated.clock.pause(1)
            nodes[1].data[key] = right

        with as_workload(simulated, nodes), pytest.raises(TrialFailed, match="changed on gossip-2"):
            during(simulated, change_for_a_while, fault)


class TestExpiry:
    @pytest.fixture
    def nodes(self, simulated):
        nodes = replicas(simulated.clock)
        for node in nodes:
            node.lifetime_s = 20
        return nodes

    def test_described_expiry_is_no_loss(self, simulated, nodes):
        """The pass says how many writes were too old to be checked."""
        with as_workload(simulated, nodes, keeps_data_s=20):
            trial = during(simulated, lambda: None, watch_s=25)
        assert re.search(
            r"are intact.*; \d+ older writes had expired", describe_data(trial.history)
        )

    def test_a_young_write_must_not_be_missing(self, simulated, nodes):
        """Waiting for the node until that write has expired would hide the loss."""
        simulated.system.trials.budgets = {"recovered": 30}
        with as_workload(simulated, nodes, keeps_data_s=20):
            with pytest.raises(TrialFailed, match="1 of .* is missing on gossip-2"):
                during(simulated, nodes[1].data.popitem)

    def test_undescribed_expiry_names_the_setting(self, simulated, nodes):
        """The oldest writes vanish first."""
        with as_workload(simulated, nodes), pytest.raises(TrialFailed, match="keeps_data_for"):
            during(simulated, lambda: None, watch_s=25)

    def test_the_loss_of_the_very_first_write_is_not_called_expiry(self, simulated):
        """One write shows no order."""
        nodes = replicas(simulated.clock)

        def lose_the_first():
            for node in nodes:
                del node.data[next(iter(node.data))]

        with as_workload(simulated, nodes), pytest.raises(TrialFailed, match="1 of ") as raised:
            during(simulated, lose_the_first)
        assert "keeps_data_for" not in str(raised.value)

    @pytest.mark.parametrize("count", [1, 5])
    def test_a_storm_remembers_the_older_writes_that_are_intact(self, simulated, count):
        """Its last round only has those in its log that look wrong."""
        nodes = replicas(simulated.clock)

        class Thief(StormWatcher):
            def round_ended(self, storm, *_):
                if len(storm.rounds) == 1 + ROUNDS:
                    for key in list(nodes[0].data)[40 : 40 + count]:
                        for node in nodes:
                            del node.data[key]

        simulated.system.trials.storm_watcher = Thief()
        message = f"{count} of .* missing"
        with as_workload(simulated, nodes), pytest.raises(TrialFailed, match=message) as raised:
            storm(simulated, rounds=ROUNDS)
        assert "keeps_data_for" not in str(raised.value)

    @pytest.mark.parametrize("lifetime_s", [8, 20, 40])
    def test_a_storm_recognises_expiry(self, simulated, lifetime_s):
        """The first round that misses an old write fails."""
        nodes = replicas(simulated.clock)
        for node in nodes:
            node.lifetime_s = lifetime_s
        with as_workload(simulated, nodes), pytest.raises(TrialFailed, match="keeps_data_for"):
            storm(simulated, rounds=40)

    @pytest.mark.parametrize("lose", [dict.popitem, dict.clear])
    def test_a_loss_in_a_crash_is_not_called_expiry(self, simulated, lose):
        """The advice would make the user hide a real loss."""
        nodes = replicas(simulated.clock)
        with as_workload(simulated, nodes), pytest.raises(TrialFailed) as raised:
            during(simulated, lambda: [lose(node.data) for node in nodes])
        assert "keeps_data_for" not in str(raised.value)
