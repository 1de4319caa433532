"""A storm keeps its load, has many short rounds, and reads all data in its last one."""

import itertools
import re

import pytest

from straybit import InvalidTrial, Isolate, Kill, Pause, Step, Storm, TrialFailed
from straybit.chaos.checkers.data.catalog import describe_data
from straybit.chaos.checkers.ledger import store_logs
from straybit.chaos.history.operations import DataModel, Put, TrialStage
from straybit.chaos.storm.coverage import describe_storm
from straybit.chaos.workload import archive
from straybit.chaos.workload.connections.client import ClientConnection
from straybit.chaos.workload.connections.connection import Kind, LeaderQuery
from straybit.chaos.workload.connections.load import Load

from .memory import IDS, NODES, as_workload, replicas
from .test_mixed import Replica
from .test_storms import KILL, Effect, after_round, break_for, play, run_source


def histories_of(trial):
    return [trial._rounds.history_of(number) for number in trial._rounds.finished]


@pytest.fixture
def mixed_nodes(simulated):
    peers = []
    peers += [Replica(simulated.clock, peers) for _ in NODES]
    with as_workload(simulated, peers):
        yield peers


def test_the_load_goes_on_while_data_is_read_back(simulated):
    """Each read takes a second. Only the last round stops for its reads."""
    nodes = replicas(simulated.clock)
    for node in nodes:
        node.read = lambda keys, read=node.read: simulated.clock.pause(1) or read(keys)
    with as_workload(simulated, nodes, kinds=IDS, load=Load(50)):
        trial = play(simulated, Storm(plan=KILL, rounds=3))
    first, *_, last = trial.record.rounds
    since, until = (trial.record.began + at_s for at_s in (first.took_s, last.at_s))
    times = sorted(at for _, at in nodes[0].data.values() if since < at < until)
    assert max(later - earlier for earlier, later in itertools.pairwise(times)) < 0.3


def test_a_round_seeds_nothing_and_reads_only_what_is_new(simulated, mixed_nodes):
    """So a late round costs no more than an early one."""
    histories = histories_of(play(simulated, Storm(plan=KILL, rounds=12)))
    early, late = (sum(len(one.log) for one in part) for part in (histories[2:5], histories[10:13]))
    assert late < 1.3 * early
    new = [
        one
        for one in histories[5].log
        if one.invoked > histories[5].layouts_of(DataModel.ONCE)[0].first_event
    ]
    assert sum(one.stage is TrialStage.BASELINE for one in new) == len(NODES)


def test_each_write_is_owed_in_the_last_round(simulated):
    """Some are on their way when a round ends."""
    nodes = replicas(simulated.clock)
    for node in nodes:
        node.write = lambda *pair, write=node.write: simulated.clock.pause(0.7) or write(*pair)
    with as_workload(simulated, nodes, kinds=IDS):
        trial = play(simulated, Storm(plan=KILL, rounds=4))
    *histories, last = histories_of(trial)
    puts = {one.invoked: one for history in (*histories, last) for one in history.log}
    puts = [one for one in puts.values() if isinstance(one.request, Put)]
    assert all(put.is_ok for put in puts)
    assert last.layouts_of(DataModel.ONCE)[0].swept + len(store_logs(last)[0].promised) >= len(puts)


@pytest.mark.parametrize("kinds", [IDS, {Kind.PUT, Kind.GET}], ids=["listed", "one by one"])
def test_the_last_round_reads_every_write(simulated, monkeypatch, kinds):
    """It does so in several parts. The write vanishes when no sample can find it any more."""
    monkeypatch.setattr(archive, "WRITES_PER_PART", 50)
    nodes = replicas(simulated.clock)

    def lose_one():
        keys = [key for key in nodes[1].data if key.startswith("sbkey")][50:]
        del nodes[1].data[keys[len(keys) // 2]]

    after_round(simulated, 6, lose_one)
    with as_workload(simulated, nodes, kinds=kinds, load=Load(20)):
        with pytest.raises(TrialFailed, match=r"Round 7 .* 1 of [\d,]+ .* missing on gossip-2"):
            play(simulated, Storm(plan=KILL, rounds=5))


@pytest.mark.parametrize("place", [0.2, 0.5, 0.8])
def test_the_last_round_reads_every_hot_key(simulated, mixed_nodes, place):
    """The keys that the tryout has written are not among them."""
    data = mixed_nodes[2].data

    def lose_one():
        _, hot_keys = simulated._workloads.current
        keys = [key.name for key in hot_keys._keys.pool.all if data.get(key.name)]
        data[keys[int(place * len(keys))]] = None

    after_round(simulated, 9, lose_one)
    with pytest.raises(TrialFailed, match=r"Round 10 .* 1 of \d+ hot keys lost"):
        play(simulated, Storm(plan=KILL, rounds=8))


def test_a_last_round_that_stops_for_its_audit_is_followed_by_another(simulated, monkeypatch):
    """A node fails the first reads, so all of the first part looks wrong. The loss is later."""
    monkeypatch.setattr(archive, "WRITES_PER_PART", 10)
    nodes = replicas(simulated.clock)

    def lose_one_and_fail_for_a_moment():
        keys = list(nodes[1].data)
        del nodes[1].data[keys[len(keys) * 3 // 4]]
        break_for(simulated, nodes[:1], "read", 0.1)

    after_round(simulated, 7, lose_one_and_fail_for_a_moment)
    with as_workload(simulated, nodes, kinds=IDS):
        with pytest.raises(TrialFailed, match=r"Round 9 .* missing on gossip-2"):
            play(simulated, Storm(plan=KILL, rounds=6))


def test_the_last_round_says_how_much_it_has_read(simulated, mixed_nodes):
    """Its log has only its own operations."""
    *_, last = histories_of(play(simulated, Storm(plan=KILL, rounds=3)))
    assert re.search(r"\d+ writes of earlier rounds .* hot keys of earlier", describe_data(last))


def test_a_defect_that_needs_many_kills_is_found_and_repeated(simulated):
    """Only every 25th kill hits the moment in which a node loses its latest write."""
    nodes = replicas(simulated.clock)
    kills = set()

    def write(key, value, write=nodes[0].write):
        for fault in set(simulated._fault_log.periods and map(id, simulated._fault_log.periods)):
            if fault not in kills:
                kills.add(fault)
                if len(kills) % 25 == 0:
                    nodes[1].data.popitem()
        write(key, value)

    nodes[0].write = write
    with as_workload(simulated, nodes, kinds=IDS):
        trial = simulated.trial(Storm(seconds=60, faults=[Kill]))
        with pytest.raises(TrialFailed, match=r"(?s)for a moment.*up to 100 times"), trial:
            pass
        with pytest.raises(TrialFailed, match="missing on gossip-2"):
            run_source(trial.record.failing_test, simulated)


@pytest.mark.parametrize(("rate", "has_rush"), [(None, True), (100, False)])
def test_a_kill_meets_a_rush_unless_the_rate_is_fixed(simulated, rate, has_rush):
    """A burst has at most 240 writes."""
    with as_workload(simulated, replicas(simulated.clock), kinds=IDS, load=Load(rate, 1)):
        _, history, _ = histories_of(play(simulated, Storm(plan=KILL, rounds=1)))
    killed_at = history.faults[0].began
    count = sum(killed_at - 0.2 <= one.began < killed_at for one in history.log)
    assert (count > 400) == has_rush


def test_a_storm_spreads_its_data_over_its_length(simulated):
    """The full load would use that up in five seconds."""
    nodes = replicas(simulated.clock)
    with as_workload(simulated, nodes, kinds=IDS, load=Load(max_megabytes=0.2)):
        trial = play(simulated, Storm(seconds=30, faults=[Pause], hold_s=[2]))
    assert "a full load" not in trial.record.left_out
    assert min(round_.succeeded / round_.took_s for round_ in trial.record.rounds[1:-1]) > 50


def test_a_minute_is_enough_for_every_kind(simulated):
    """One line says how hard the storm has tried."""
    with as_workload(simulated, replicas(simulated.clock), kinds=IDS):
        trial = play(simulated, Storm(seconds=60))
    trial.expect_recovered()
    text = "\n".join(describe_storm(trial.record))
    assert [round_.is_quick for round_ in trial.record.rounds[:14]] == [0, *[1] * 12, 0]
    assert re.search(r"^\d+ faults under [\d,]+ operations, of which [\d,]+ succeeded$", text, re.M)
    assert "before trying" not in text


def test_the_opening_leaves_half_of_a_short_storm_to_other_faults(simulated):
    """Each read takes a second, so twelve kills would use up all of it."""
    nodes = replicas(simulated.clock)
    for node in nodes:
        node.read = lambda keys, read=node.read: simulated.clock.pause(1) or read(keys)
    with as_workload(simulated, nodes, kinds=IDS):
        _, first, *others, _ = play(simulated, Storm(seconds=20)).record.rounds
    assert (first.is_quick, len(first.faults)) == (True, len(simulated._site.nodes()))
    assert next(one for one in others if not one.is_quick).at_s < 15


def test_the_load_pauses_while_a_round_is_checked(simulated):
    """Only the steady writes go on. The load is back for the next kill."""
    nodes = replicas(simulated.clock)
    for node in nodes:
        node.read = lambda keys, read=node.read: simulated.clock.pause(1) or read(keys)
    with as_workload(simulated, nodes, kinds=IDS, load=Load(200)):
        _, first, second, _ = histories_of(play(simulated, Storm(plan=KILL, rounds=2)))

    def count_writes(since):
        return sum(since <= at < since + 0.8 for _, at in nodes[0].data.values())

    audit = next(probes for probes in first.probes if probes.is_audit)
    assert count_writes(audit.began + 0.1) < 40
    assert count_writes(second.faults[0].began) > 120


def test_the_kinds_that_were_not_reached_share_a_line(simulated):
    """One second is only enough for a quick kill."""
    lines = describe_storm(play(simulated, Storm(seconds=1)).record)
    assert [line for line in lines if "before trying" in line] == [
        "it ended before trying Pause, Isolate, Split, OneWayCut; try --straybit-storm=10m"
    ]


@pytest.fixture
def electing(simulated, monkeypatch):
    """A store whose next node leads 2 s after the leader is gone."""
    nodes = replicas(simulated.clock)
    leaders = [NODES[0]]

    class Electing(ClientConnection, LeaderQuery):
        def require_leader(self):
            for period in tuple(simulated._fault_log.active.values()):
                if period.services == (leaders[-1],) and simulated.clock.now() > period.began + 2:
                    leaders.append(NODES[NODES.index(leaders[-1]) - 1])
            if NODES[nodes.index(self._client)] != leaders[-1]:
                raise OSError("a follower")

    with as_workload(simulated, nodes, kinds=IDS | {Kind.LEADER}, adapter=Electing):
        monkeypatch.setattr(simulated._site, "stores", simulated._workloads.stores)
        yield


@pytest.mark.parametrize(
    ("arguments", "is_shortened"),
    [
        ({}, True),
        ({"hold_s": [1, 5, 12]}, False),
        ({"faults": [Isolate, Pause]}, False),
        ({"plan": [Step(Isolate(NODES[0]), for_s=12)]}, False),
    ],
)
def test_only_a_storms_own_times_end_with_the_failover(
    simulated, electing, arguments, is_shortened
):
    """The first isolation would last for 12 s."""
    rounds = play(simulated, Storm(rounds=5, **arguments)).record.rounds
    round_ = next(one for one in rounds if one.kinds == ("Isolate",))
    assert round_.faults[0].took_s > 2
    assert (round_.faults[0].took_s < 6) == ("until a failover" in round_.plan) == is_shortened


def test_a_users_times_leave_no_room_for_quick_kills(simulated):
    """Each fault lasts for one of them."""
    rounds = play(simulated, Storm(seconds=10, faults=[Kill], hold_s=[2])).record.rounds
    assert min(fault.took_s for round_ in rounds for fault in round_.faults) >= 2


def test_quick_kills_do_not_outvote_rounds_that_prove_nothing(simulated):
    """Most rounds pass."""
    quick = [Step(Kill("gossip-1"), for_s=0)]
    plans = iter([quick] * 3 + [[Effect(has_receipt=False)]])
    with as_workload(simulated, replicas(simulated.clock), kinds=IDS):
        with pytest.raises(InvalidTrial, match="1 of 1 rounds with long faults prove nothing"):
            play(simulated, Storm(plan=lambda: next(plans), rounds=4))
