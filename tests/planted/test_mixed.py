"""Each harm and each promise of the mixed workload has a planted defect, and a correct twin."""

import random
from contextlib import contextmanager, nullcontext

import msgspec
import pytest

from straybit import InvalidTrial, Kill, RefusedError, Restart, TrialFailed
from straybit.chaos.checkers.data.catalog import describe_data
from straybit.chaos.checkers.keys.promises import check_promises
from straybit.chaos.checkers.record import judge_history
from straybit.chaos.cluster import with_workload
from straybit.chaos.errors import TargetError, UnsupportedError
from straybit.chaos.history.operations import DataModel, Origin
from straybit.chaos.history.records import TrialHistory
from straybit.chaos.workload.connections.connection import Connection

from .memory import IDS, NODES, as_workload, replicas, store_of, with_stores

LATENCY_S = 0.01
TRANSACTION_S = 0.2


class Replica:
    """A linearizable client. A test replaces `store` or `load`, which see only the hot keys."""

    def __init__(self, clock, peers):
        self.data = {}
        self.peers = peers
        self.clock = clock

    def store(self, key, value):
        self.data[key] = value

    def load(self, key):
        return self.data.get(key)

    def commit(self, key, value):
        for peer in self.peers:
            (peer.store if key.startswith("sbhot") else peer.data.__setitem__)(key, value)

    def write(self, key, value):
        self.clock.pause(LATENCY_S)
        self.commit(key, value)

    def delete(self, key):
        self.write(key, None)

    def write_if(self, key, value, expected):
        self.clock.pause(LATENCY_S)
        if holds := self.data.get(key) == expected:
            self.commit(key, value)
        return holds

    def read(self, keys):
        self.clock.pause(LATENCY_S)
        return {key: (self.load if key.startswith("sbhot") else self.data.get)(key) for key in keys}


class SqlReplica(Replica):
    """It also runs transactions, one at a time."""

    isolation = "serializable"

    def __init__(self, clock, peers):
        super().__init__(clock, peers)
        self.lists = peers[0].lists if peers else {}

    def transact(self, steps):
        self.clock.pause(TRANSACTION_S)
        found = []
        for kind, key, *number in steps:
            items = self.lists.setdefault(key, [])
            items += number
            if kind == "read":
                found.append(list(items))
        return found


@pytest.fixture
def workload():
    return "mixed"


@pytest.fixture
def nodes(simulated, workload):
    replica_type = SqlReplica if "transactions" in workload else Replica
    peers = []
    for _ in NODES:
        peers.append(replica_type(simulated.clock, peers))
    return peers


@pytest.fixture
def mixed(simulated, nodes, workload):
    """Run a trial, whose block plants a defect."""

    @contextmanager
    def run(fault=Kill("gossip-1"), *, watch_s=2, **description):  # noqa: B008 - frozen
        runs = iter(range(100))
        with (
            as_workload(simulated, nodes, new_run=runs.__next__, **description),
            simulated.trial(fault, workload=workload) as trial,
        ):
            yield trial
            trial.watch(watch_s)

    return run


def verdicts(trial):
    return [str(promise.verdict) for promise in check_promises(trial.history)]


def hold_back(node, *, until):
    """Let a node serve its present data until some time."""
    old = dict(node.data)
    node.load = lambda key: old.get(key) if node.clock.now() < until else node.data.get(key)


def time_out_after(action):
    def fail(*arguments):
        action(*arguments)
        raise TimeoutError

    return fail


@pytest.mark.parametrize("fault", [Kill("gossip-1"), Restart("gossip-1")], ids=repr)
def test_a_correct_store_keeps_every_promise(mixed, fault):
    """Its stored history says the same."""
    with mixed(fault) as trial:
        trial.expect_fresh_reads()
    trial.expect_recovered()
    trial.expect_linearizable()
    assert "hot keys are intact" in describe_data(trial.history)
    stored = msgspec.json.decode(msgspec.json.encode(trial.history), type=TrialHistory)
    assert check_promises(stored) == check_promises(trial.history)
    assert judge_history(stored) == trial.record


def test_other_trials_have_no_hot_keys(simulated, nodes):
    """Their expectations say what to pass."""
    with as_workload(simulated, nodes), simulated.trial() as trial:
        pass
    assert Origin.MIXED not in {operation.origin for operation in trial.history.log}
    with pytest.raises(UnsupportedError, match='workload="mixed"'):
        trial.expect_linearizable()
    with pytest.raises(UnsupportedError, match="needs `stores`, `s3`, or `put` and `get`"):
        simulated.trial(workload="mixed")
    with pytest.raises(UnsupportedError, match="no workload 'mxied'"):
        simulated.trial(workload="mxied")


@pytest.mark.parametrize(
    ("second", "message"), [("transactions", "needs PostgreSQL"), ("mxied", "no workload 'mxied'")]
)
def test_each_workload_of_a_list_must_be_possible(simulated, nodes, second, message):
    """A trial never runs with only some of them."""
    with as_workload(simulated, nodes), pytest.raises(UnsupportedError, match=message):
        simulated.trial(workload=["mixed", second])


class TestHarm:
    @pytest.fixture(params=["mixed", ["mixed", "transactions"]], ids=["alone", "both"])
    def workload(self, request):
        """The drafted kill of a single server has both."""
        return request.param

    def test_a_value_that_nobody_wrote_fails(self, mixed, nodes):
        """One read is enough."""
        wrong = [b"junk"]
        with pytest.raises(TrialFailed, match="found 'junk', which nobody had written"), mixed():
            nodes[1].load = lambda key: wrong.pop() if wrong else nodes[1].data.get(key)

    @pytest.mark.parametrize("error", [RefusedError, OSError])
    def test_a_refused_write_must_have_no_effect(self, mixed, nodes, error):
        """After any other error, it may."""

        def store_and_fail(key, value):
            nodes[0].commit(key, value)
            raise error

        is_harm = error is RefusedError
        with pytest.raises(TrialFailed, match="nobody wrote") if is_harm else nullcontext():
            with mixed() as trial:
                nodes[0].write = store_and_fail
                trial.watch(2)
                del nodes[0].write

    def test_a_lost_overwrite_fails(self, mixed, nodes):
        """Only one node keeps the first value of each key."""
        with mixed() as trial:
            nodes[0].store = nodes[0].data.setdefault
            trial.expect_outcome("SILENT")
        assert "lost an acknowledged write: GET through gossip-1" in trial.record.why
        assert trial.record.why.endswith("reads were wrong, through gossip-1")
        assert trial.record.decided_by == "hot-keys"

    def test_a_loss_that_later_writes_could_hide_fails(self, mixed, nodes):
        """All nodes forget half a second, and then work for five more."""
        with mixed(watch_s=5) as trial:
            before = {key: value for key, value in nodes[0].data.items() if "hot" in key}
            trial.watch(0.5)
            for node in nodes:
                node.data.update(before)
            trial.expect_outcome("SILENT")

    def test_a_deleted_key_that_is_back_fails(self, mixed, nodes):
        """A node misses the deletes."""
        with pytest.raises(TrialFailed, match="came back after a delete"), mixed():
            nodes[0].store = lambda key, value: value and nodes[0].data.update({key: value})

    def test_the_failed_deletes_of_followers_excuse_no_loss(self, mixed, nodes):
        """A command's refusal is an unknown result."""
        for node in nodes[1:]:
            node.commit = time_out_after(lambda *_: None)
        with pytest.raises(TrialFailed, match="found nothing"), mixed():
            nodes[2].load = lambda _: None

    def test_nodes_that_disagree_on_an_unanswered_write_fail(self, mixed, nodes):
        """Either value alone would be right."""
        for node in nodes:
            node.write_if = time_out_after(lambda *_: None)
        with mixed(watch_s=0) as trial:
            nodes[0].commit = time_out_after(nodes[0].store)
            trial.watch(5)
            del nodes[0].commit
            trial.expect_outcome("SILENT")
        assert "never settled on one value" in trial.record.why

    @pytest.mark.parametrize("seed", range(5))
    def test_a_flickering_key_does_not_pass_by_luck(self, mixed, nodes, seed):
        """Through every node, two of three reads of that one key are right."""
        dice = random.Random(seed)
        with mixed(watch_s=0.5) as trial:
            victim = [key for key in nodes[0].data if key.endswith("000000") and "hot" in key][-1]
            for node in nodes:
                node.load = lambda key: (
                    None if key == victim and dice.random() < 1 / 3 else nodes[0].data.get(key)
                )
            trial.expect_outcome("SILENT")

    def test_a_node_may_catch_up_within_the_budget(self, mixed, nodes, simulated):
        """That is part of the recovery, and breaks the stronger promises."""
        with mixed() as trial:
            hold_back(nodes[0], until=simulated.clock.now() + 6)
        trial.expect_outcome("MASKED", "DEGRADED")
        with pytest.raises(TrialFailed, match="gossip-1 had not caught up"):
            trial.expect_recovered(within_s=2)

    def test_an_unreadable_key_is_no_loss_and_no_recovery(self, mixed, nodes):
        """It is named."""
        with mixed() as trial:
            for node in nodes:
                node.load = time_out_after(lambda _: None)
            trial.expect_outcome("DEGRADED")
        assert "hot keys could not be read (TimeoutError)" in trial.record.why

    def test_keys_may_expire(self, mixed, nodes, simulated):
        """The description says when."""
        born = {}

        def load(key):
            is_old = simulated.clock.now() > born.setdefault(key, simulated.clock.now()) + 5
            return None if is_old else nodes[0].data.get(key)

        with mixed(watch_s=6, keeps_data_s=5) as trial:
            nodes[0].load = load
        assert "hot keys had expired" in describe_data(trial.history)


class TestPromises:
    def test_a_stale_read_fails_only_if_that_is_asserted(self, mixed, nodes, simulated):
        """The node catches up."""
        with mixed() as trial:
            hold_back(nodes[0], until=simulated.clock.now() + 1)
        trial.expect_recovered()
        with pytest.raises(TrialFailed, match=r"fresh reads was broken .* GET through gossip-1"):
            trial.expect_fresh_reads()

    def test_two_winners_break_only_linearizability(self, mixed, nodes):
        """A node checks the condition, and writes later."""

        def check_then_write(key, value, expected):
            if holds := nodes[0].data.get(key) == expected:
                nodes[0].clock.pause(0.2)
                nodes[0].commit(key, value)
            return holds

        for node in nodes:
            node.write_if = check_then_write
        with mixed(watch_s=5) as trial:
            trial.expect_fresh_reads()
        with pytest.raises(TrialFailed, match="no order explains"):
            trial.expect_linearizable()

    def test_a_write_that_timed_out_may_take_effect_much_later(self, mixed, nodes):
        """It then replaces newer values."""
        delayed = []
        with mixed() as trial:
            nodes[0].write = time_out_after(lambda *write: delayed.append(write))
            trial.watch(2)
            del nodes[0].write
            for write in delayed:
                nodes[0].commit(*write)
        assert len(delayed) > 10
        trial.expect_linearizable()

    def test_reads_without_writes_prove_nothing(self, mixed, nodes):
        """The fault ends before any failover."""
        with mixed(watch_s=0) as trial:
            for node in nodes:
                node.commit = time_out_after(lambda *_: None)
            trial.watch(2)
            for node in nodes:
                del node.commit
        with pytest.raises(InvalidTrial, match="only 0 of the reads followed an acknowledged"):
            trial.expect_linearizable()

    def test_a_fault_that_is_not_held_proves_nothing(self, mixed):
        """The reads after it do not make up for that."""
        with mixed(watch_s=0) as trial:
            pass
        assert set(verdicts(trial)) == {"not checked"}

    def test_a_slow_store_is_watched_until_there_is_a_verdict(self, mixed, monkeypatch):
        """It has taken a write during the fault."""
        monkeypatch.setitem(globals(), "LATENCY_S", 0.5)
        with mixed(watch_s=3) as trial:
            trial.expect_linearizable()
        assert trial.history.reverted - trial.history.faults[0].applied > 3.9

    def test_a_store_without_listings_has_no_verdict_on_them(self, mixed):
        """That is no pass."""
        with pytest.raises(InvalidTrial, match="no listings"), mixed() as trial:
            trial.expect_fresh_listings()


class TestTheTryout:
    def test_what_a_store_ignores_or_refuses_is_left_out_by_name(self, mixed, nodes):
        """The rest is still judged."""
        for node in nodes:
            node.write_if = lambda key, value, _: not nodes[0].write(key, value)
            node.delete = time_out_after(lambda _: None)
        with mixed() as trial:
            trial.expect_linearizable()
        assert describe_data(trial.history).endswith(
            "left out: DELETE (TimeoutError), If-Match (the store ignores it), "
            "If-None-Match (the store ignores it)"
        )

    def test_a_client_that_cannot_overwrite_is_an_error(self, mixed, nodes):
        """No fault is applied."""
        nodes[0].store = nodes[0].data.setdefault
        with pytest.raises(TargetError, match=r"overwriting .* found v1 instead of v2"), mixed():
            pytest.fail("the trial has begun")

    def test_two_stores_get_their_own_keys(self, mixed, nodes):
        """Neither is blamed for lacking the other's."""
        nodes[0].peers = nodes[1].peers = nodes[:2]
        nodes[2].peers = nodes[2:]
        with mixed() as trial:
            trial.expect_linearizable()
        assert [layout.readers for layout in trial.history.layouts_of(DataModel.MIXED)] == [
            NODES[:2],
            NODES[2:],
        ]

    def test_the_limit_of_writes_applies(self, simulated, nodes):
        """The test says so."""
        with (
            with_workload(simulated, dict(zip(NODES, nodes, strict=True)), max_writes=20),
            simulated.trial(workload="mixed") as trial,
        ):
            trial.watch(3)
        assert "the mixed workload stopped at its limit of 20" in describe_data(trial.history)


def test_commands_do_not_overload_the_machine(mixed, nodes, monkeypatch):
    """Operations get ten times slower after the tryout, and share one processor."""
    monkeypatch.setattr(Connection, "starts_processes", True)
    running, counts = [], []

    def work(key):
        running.append(key)
        counts.append(len(running))
        nodes[0].clock.pause(10 * LATENCY_S * len(running))
        running.pop()
        return nodes[0].data.get(key)

    with mixed(watch_s=0) as trial:
        for node in nodes:
            node.load = work
        trial.watch(10)
        assert sum(counts[-10:]) / 10 < 3
        for node in nodes:
            del node.load


def test_no_promise_holds_beside_lost_writes(simulated, nodes):
    """The nodes keep their hot keys by luck, and lose what `write` has stored."""
    others = replicas(simulated.clock)
    with with_stores(simulated, store_of(others, name="ids", kinds=IDS), store_of(nodes)):
        with simulated.trial(Kill("gossip-1"), workload="mixed") as trial:
            trial.watch(2)
            for node in others:
                node.data.clear()
            trial.expect_outcome("SILENT")
    assert str(check_promises(trial.history)[-1]) == (
        "linearizability: not checked: the same nodes lost writes to other keys"
    )


class Orders:
    """A client that appends `copies` rows for each write."""

    def __init__(self, clock, copies):
        self.rows = []
        self.copies = copies
        self.clock = clock

    def write(self, key, value):
        self.rows += [(key, value)] * self.copies

    def read(self, keys):
        self.clock.pause(LATENCY_S)
        return list(self.rows)


class TestDuplicates:
    @pytest.mark.parametrize("usual", [1, 2])
    def test_a_repeated_write_is_named_and_fails_if_that_is_asserted(self, simulated, usual):
        """The next trial is not blamed for it."""
        orders = Orders(simulated.clock, usual)
        with as_workload(simulated, [orders] * 3):
            with simulated.trial(Kill("gossip-1")) as trial:
                orders.copies *= 2
                trial.watch(1)
                orders.copies = usual
            with simulated.trial(Kill("gossip-1")) as following:
                following.watch(1)
        following.expect_no_duplicates()
        assert "writes were duplicated" in describe_data(trial.history)
        with pytest.raises(TrialFailed, match=r"twice instead of once|4 times instead of twice"):
            trial.expect_no_duplicates()

    def test_a_write_that_failed_may_not_be_there_twice(self, simulated):
        """A balancer may give up after its second attempt."""
        orders = Orders(simulated.clock, 1)
        with as_workload(simulated, [orders] * 3), simulated.trial(Kill("gossip-1")) as trial:
            orders.write = time_out_after(lambda *row: orders.rows.extend([row, row]))
            trial.watch(1)
            del orders.write
        with pytest.raises(TrialFailed, match="duplicated"):
            trial.expect_no_duplicates()

    def test_a_dictionary_cannot_show_duplicates(self, mixed):
        """That is no pass."""
        with pytest.raises(UnsupportedError, match="list of pairs"), mixed() as trial:
            trial.expect_no_duplicates()
