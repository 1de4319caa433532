"""June's plan: enough damage in every mode, computed before anything runs."""

from collections import Counter
from functools import cache, partial

import pytest

from straybit.chaos.workload.s3_clients import MODES
from straybit.search.scenarios.june_2008.plan import JuneMinimums, june_plan
from straybit_nodes.topology import Topology

SEEDS = range(200)


@cache
def planned_in(unit, seed):
    """The plan for a seed on the default cluster.

    It is cached, since many tests need two hundred plans.
    """
    return june_plan(Topology(), seed, unit=unit)


planned = partial(planned_in, "byte")


@pytest.mark.parametrize("unit", ["byte", "bit"])
def test_enough_is_damaged_in_every_mode(unit):
    """A plan has 300 requests despite refusals, 24 damaged writes (12 with a checksum,
    2 per mode), 2 controls.
    """
    for seed in SEEDS:
        plan = planned_in(unit, seed)
        assert len(plan.writes) + (len(plan.writes) - len(plan.damaged)) // 3 >= 300
        assert len(plan.damaged) >= 24
        assert sum(bool(MODES[write.mode].checksum) for write in plan.damaged) >= 12
        by_mode = Counter(write.mode for write in plan.damaged)
        assert min(by_mode[mode] for mode in MODES) >= 2
        assert len(plan.controls) >= 2


@pytest.mark.parametrize(
    ("name", "wanted", "count"),
    [
        ("writes", 450, lambda plan: len(plan.writes)),
        ("damaged", 90, lambda plan: len(plan.damaged)),
        (
            "damaged_per_mode",
            12,
            lambda plan: min(Counter(write.mode for write in plan.damaged).values()),
        ),
        (
            "covered",
            60,
            lambda plan: sum(bool(MODES[write.mode].checksum) for write in plan.damaged),
        ),
        ("controls", 20, lambda plan: len(plan.controls)),
    ],
)
def test_writes_go_on_until_there_is_enough(name, wanted, count):
    """A plan grows until it reaches each required number, and no further."""
    plan = planned(1)
    assert count(plan) < wanted
    assert june_plan(Topology(), 1, at_least=JuneMinimums(**{name: count(plan)})) == plan
    assert count(june_plan(Topology(), 1, at_least=JuneMinimums(**{name: wanted}))) >= wanted


def test_no_more_is_written_than_it_takes():
    """A demo has a minute for four runs:
    hardly any seed needs more than 240 writes, and none over 330.
    """
    sizes = [len(planned(seed).writes) for seed in SEEDS]
    assert max(sizes) <= 330
    assert sum(size > 240 for size in sizes) <= len(SEEDS) // 10


@pytest.mark.parametrize(
    ("seed", "writes"), [(1, 240), (4, 240), (8, 240), (17, 294), (335, 240), (404, 243)]
)
def test_a_plan_is_as_long_as_it_must_be(seed, writes):
    """These seeds would need more requests for one more damaged write, overall or in a mode,
    or one more control.
    """
    assert len(june_plan(Topology(), seed).writes) == writes


def test_sizes_are_drawn_evenly():
    """From 256 to 4,096 bytes."""
    sizes = [write.size for seed in SEEDS for write in planned(seed).writes]
    assert (min(sizes), max(sizes)) == (256, 4096)


def test_only_one_balancer_damages_anything():
    """Only writes through the faulty balancer are damaged or controls.

    The seed chooses that balancer.
    """
    for seed in SEEDS:
        plan = planned(seed)
        assert {write.balancer for write in (*plan.damaged, *plan.controls)} == {plan.balancer}
        assert {write.balancer for write in plan.writes} == {"lb-1", "lb-2", "lb-3"}
    assert {planned(seed).balancer for seed in SEEDS} == {"lb-1", "lb-2", "lb-3"}


def test_keys_are_written_once():
    """No key is written twice, so a key identifies its request."""
    plan = june_plan(Topology(), 1)
    assert len({write.key for write in plan.writes}) == len(plan.writes)


def test_the_same_seed_gives_the_same_plan():
    """A plan is a function of topology, seed and unit, and a dry run prints all of it."""
    assert june_plan(Topology(), 4) == june_plan(Topology(), 4)
    lines = june_plan(Topology(), 1).lines()
    assert len(lines) == 1 + len(june_plan(Topology(), 1).damaged)
    assert lines[:2] == (
        "lb-3 damages a byte of 38 of 240 writes",
        "PUT /straybit/today-signed/lb-3-3 (today-signed): byte 793 of 1216, mask 0x28",
    )
    assert june_plan(Topology(), 1, unit="bit").lines()[1].endswith("byte 793 of 1216, bit 7")
