"""Readings are repeated until they are of one moment."""

import itertools
import random

import pytest

from straybit.targets.compose.copying.moment import await_rest


@pytest.mark.parametrize("seed", range(200))
def test_the_copies_were_all_true_at_one_time(seed):
    """Each reading takes one tick, and the files change at random ticks until the last."""
    chance = random.Random(seed)
    states = [{"a": 0, "b": 0, "c": 0}]
    for _ in range(40):
        name = chance.choice("abc-----")
        states.append({key: value + (key == name) for key, value in states[-1].items()})
    ticks = itertools.count()
    copies = {}

    def reading(name):
        def read():
            before, copies[name] = copies.get(name), states[min(next(ticks), 40)][name]
            return None if before == copies[name] else "file"

        read()
        return read

    assert await_rest({name: reading(name) for name in "abc"}, 60) == {}
    assert copies in states


def test_what_never_rests_is_named_and_the_rest_is_spared():
    """A large folder that nobody writes to is not read again in each round."""
    reads = []
    readings = {"large": lambda: reads.append("large"), "busy": lambda: "log"}
    assert await_rest(readings, 10, now=itertools.count().__next__) == {"busy": "log"}
    assert reads == ["large"]
