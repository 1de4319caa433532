"""The fuzz targets work without the fuzzer, so that they stay in step with the readers."""

import sys
from pathlib import Path

import pytest

sys.path.append(str(Path(__file__).parent))

from fuzz_seeds import make_seeds
from fuzz_targets import NEXT_TURN, TARGETS, read_turns

from straybit_faults.values import values_in

SEEDS = make_seeds()


@pytest.mark.parametrize("reader", TARGETS)
def test_each_target_accepts_its_seeds(reader):
    """It also accepts no bytes at all."""
    assert SEEDS[reader]
    for seed in (b"", *SEEDS[reader][:8]):
        TARGETS[reader](seed)


@pytest.mark.parametrize("wire", ["postgres", "mysql", "mongodb", "resp"])
def test_the_seeds_of_a_database_have_values_in_both_directions(wire):
    """The fuzzer starts behind the framing."""
    directions = {
        message.direction
        for seed in SEEDS[wire]
        for message in read_turns(wire, seed.split(NEXT_TURN))
        if any(values_in(wire, message))
    }
    assert len(directions) == 2
