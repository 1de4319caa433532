"""The plans that storms draw, and their arguments."""

import itertools
from types import SimpleNamespace

import pytest

from straybit import BitFlip, Kill, PacketLoss, Pause, Storm
from straybit.chaos.storm.draw import DrawnStep, draw_rounds
from straybit.chaos.storm.kinds import DEFAULT_FAULTS, KINDS
from straybit.chaos.storm.plans import DrawnPlans
from straybit.chaos.storm.value import HOLD_S
from straybit_faults.flip import FlipIdError

ALL = list(KINDS.values())


def draw(seed, node_count=5):
    return list(itertools.islice(draw_rounds(seed, ALL, node_count=node_count, hold_s=HOLD_S), 200))


def test_the_seed_decides_the_plan():
    """Another seed gives another one."""
    assert draw(1) == draw(1) != draw(2)


def test_single_faults_come_before_pairs():
    """Later rounds have up to three, on one node, a minority or all."""
    rounds = draw(0)
    assert {step.kind for (step,) in rounds[: len(ALL)]} == set(ALL)
    assert len(rounds[len(ALL)]) == 2
    assert set(map(len, rounds)) == {1, 2, 3}
    assert {len(step.victims) for steps in rounds for step in steps} == {1, 2, 5}


def test_quick_kills_come_first_and_take_turns():
    """They hit the leader, any node, and all. Only a fault that the test has named is earlier."""
    kill, pause = KINDS[Kill], KINDS[Pause]
    drawn = draw_rounds(0, ALL, node_count=3, hold_s=HOLD_S, first=[pause], quick=kill)
    rounds = list(itertools.islice(drawn, 200))
    are_quick = [steps[0].for_s == 0 for steps in rounds]
    assert rounds[0][0].kind is pause
    assert {(step.victims, step.for_s) for (step,) in rounds[1:13]} == {((0, 1, 2), 0)}
    assert not are_quick[13]
    assert {step.kind for (step,) in rounds[: len(ALL) + 12]} == set(ALL)
    assert all(sum(are_quick[start : start + 5]) == 4 for start in range(len(ALL) + 12, 195))
    victims = {steps[0].victims for steps in itertools.compress(rounds, are_quick)}
    assert victims == {(0,), (1,), (2,), (0, 1, 2)}


@pytest.mark.parametrize("seed", range(5))
def test_a_short_storm_asks_what_no_other_drafted_test_does(seed):
    """A slow store gets one kill of all nodes, and then the same rounds as a quick one."""
    kinds = [KINDS[fault] for fault in DEFAULT_FAULTS]

    def first_rounds(count, has_time):
        options = {"node_count": 3, "hold_s": HOLD_S, "quick": KINDS[Kill]}
        drawn = draw_rounds(seed, kinds, has_time_to_open=lambda: has_time, **options)
        return list(itertools.islice(drawn, count))

    slow = first_rounds(30, has_time=False)
    assert {step.kind.name for (step,) in slow[1:4]} == {"Pause", "OneWayCut", "PacketLoss"}
    assert slow[1:] == first_rounds(41, has_time=True)[12:]


def test_packets_are_lost_between_the_nodes_of_a_group():
    """The group's name would mean its links to others, and it may have none."""
    plans = object.__new__(DrawnPlans)
    plans.nodes = nodes = ["a", "b", "c"]
    plans._site = SimpleNamespace(groups={"db": nodes})
    drawn = [DrawnStep(KINDS[kind], (0, 1, 2), 1, 1, seed=0) for kind in (Kill, PacketLoss)]
    kill, loss = (step.fault for step in plans._aim(drawn, nodes))
    assert (kill, list(loss.names)) == (Kill("db"), nodes)


@pytest.mark.parametrize("node_count", [1, 2, 3, 6])
def test_overlapping_faults_can_be_applied_and_undone(node_count):
    """They hit different nodes, and stopped nodes start together."""
    for steps in itertools.chain(*(draw(seed, node_count) for seed in range(10))):
        assert len(steps) == 1 or not any(step.kind.is_solo for step in steps)
        parts = itertools.accumulate(step.when_back for step in steps)
        for (part, first), (other, second) in itertools.combinations(
            zip(parts, steps, strict=True), 2
        ):
            if part == other and second.at_s < first.until_s:
                assert not set(first.victims) & set(second.victims)
                if first.kind.stops and second.kind.stops:
                    assert first.until_s == second.until_s


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"seconds": 0}, "above 0"),
        ({"seconds": "soon"}, "seconds: "),
        ({"rounds": 1.5}, "whole number"),
        ({"faults": Kill}, "square brackets"),
        ({"faults": []}, "is empty"),
        ({"faults": ["kill"]}, "Kill, Pause"),
        ({"also": [BitFlip]}, "all its arguments"),
        ({"hold_s": [-1]}, "must list seconds"),
        ({"plan": [Kill("a")], "nodes": "a"}, "draws nothing"),
    ],
)
def test_a_wrong_argument_is_refused_at_once(arguments, message):
    """The message says what to write."""
    with pytest.raises(FlipIdError, match=message):
        Storm(**arguments)
