"""Multisets on the disk give the same answers as those in memory."""

import random
from collections import Counter

import pytest

from straybit.stores.own_data.values import bags
from straybit.stores.own_data.values.bags import SLICES, BagWriter, Spool, split_work
from straybit.stores.own_data.values.tables import BATCH_BYTES, MAX_BATCH_ROWS, fetch_batches


@pytest.fixture
def new_bag(monkeypatch):
    """Its bags have several runs on the disk, and each operation takes several steps."""
    monkeypatch.setattr(bags, "RUN_LENGTH", 1_500)
    monkeypatch.setattr(bags, "MAX_LOADED", 1_000)
    monkeypatch.setattr(bags, "MAX_MEMORY_BYTES", 100)
    spool = Spool()

    def new_bag(digests):
        writer = BagWriter(spool)
        for start in range(0, len(digests), 400):
            writer.add(digests[start : start + 400])
        return writer.finish()

    return new_bag


def test_a_difference_counts_duplicates(new_bag):
    """The lowest and the highest digest are in the first and the last slice."""
    dice = random.Random(0)
    digests = [-(2**63), 2**63 - 1, *(dice.getrandbits(64) - 2**63 for _ in range(1_000))]
    old, taken, excluded = digests + dice.choices(digests, k=3_000), digests[1:900], digests[-50:]

    left = new_bag(old).minus(new_bag(taken), without=[new_bag(excluded)])

    expected = Counter(one for one in old if one not in excluded) - Counter(taken)
    assert left.load(range(SLICES)) == expected
    assert left == new_bag(list(expected.elements()))
    assert left.select([digests[0], digests[-1]]) == {digests[0]}


def test_a_step_loads_a_bounded_share(new_bag):
    """That bounds the memory of a comparison."""
    dice = random.Random(0)
    bag = new_bag([dice.getrandbits(64) - 2**63 for _ in range(10_000)])
    sizes = [bag.load(slices).total() for slices in split_work([bag])]
    assert sum(sizes) == 10_000
    assert max(sizes) < 1.2 * bags.MAX_LOADED


@pytest.mark.parametrize(("length", "largest"), [(1, MAX_BATCH_ROWS), (BATCH_BYTES // 3, 8)])
def test_large_cells_come_in_small_batches(length, largest):
    """Only the first batch is asked for without knowing their size."""
    batches = fetch_batches(lambda count: [("a" * length,)] * count)
    assert max(len(next(batches)[0]) for _ in range(15)) == largest
