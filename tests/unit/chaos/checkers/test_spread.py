"""Who took a wrong value from whom, and for how long:
traced from looks at the state of a system.
"""

import pytest

from straybit.chaos.checkers.spread import Spread
from straybit.chaos.history.records import Damage
from straybit.chaos.trial.states import differences


def spread(*receivers, **options):
    """Return the spread among nodes that hold nothing wrong at first."""
    return Spread(receivers or ["gossip-2"], **options)


def state(*holders, fact="gossip-9.address", value="5"):
    """Return the damage of the nodes that hold a wrong value."""
    return [Damage(f"gossip-{n}", fact, value) for n in holders]


def hops(found):
    """Return the distance of each node that holds the wrong value now, by its number."""
    return {int(name[-1]): count for name, count in found.hops.get("gossip-9.address", {}).items()}


def test_each_holder_is_one_hop_further_than_its_source():
    """A look after every exchange: the partner of the last exchange is the source."""
    found = spread()
    found.add(state(2), ("gossip-1", "gossip-2"), at=0)
    found.add(state(2, 3), ("gossip-3", "gossip-2"), at=1)
    found.add(state(2, 3, 4), ("gossip-3", "gossip-4"), at=2)
    assert found.first_wrong_at == {"gossip-2": 0, "gossip-3": 1, "gossip-4": 2}
    assert hops(found) == {2: 0, 3: 1, 4: 2}
    assert (found.depth, found.reached, found.adopted) == (2, ("gossip-3", "gossip-4"), True)


def test_between_two_looks_the_nearest_holder_is_the_source():
    """If several exchanges happen between two looks,
    the path is unknown and the nearest holder is the source.
    """
    found = spread()
    found.add(state(2))
    found.add(state(2, 3, 4))
    assert hops(found) == {2: 0, 3: 1, 4: 1}


def two_hops():
    """Return the spread after the value has gone from the receiver to node 3, and on to node 4."""
    found = spread()
    found.add(state(2, 3), at=0)
    found.add(state(2, 3, 4), ("gossip-3", "gossip-4"), at=1)
    return found


def test_a_value_that_changes_while_it_is_wrong_is_no_news():
    """A wrong value that changes keeps its distance."""
    found = two_hops()
    found.add(state(2, 3, 4, value="6"), ("gossip-2", "gossip-4"), at=2)
    assert hops(found) == {2: 0, 3: 1, 4: 2}


@pytest.mark.parametrize("between", [(2, 3), ()])
def test_one_that_was_healed_can_be_infected_again(between):
    """It gets a new distance, whether or not others held the value throughout.

    The depth and the first times stay.
    """
    found = two_hops()
    found.add(state(*between), at=2)
    found.add(state(2, 3, 4), at=3)
    assert hops(found) == {2: 0, 3: 1, 4: 1}
    assert (found.depth, found.first_wrong_at) == (2, {"gossip-2": 0, "gossip-3": 0, "gossip-4": 1})


def test_one_that_is_right_again_may_have_passed_the_value_on():
    """It held the value at the look before."""
    found = two_hops()
    found.add(state(5), ("gossip-4", "gossip-5"))
    assert hops(found) == {5: 3}


def test_the_half_life_counts_from_the_peak():
    """Most were wrong at the third step, half of them right two steps later;
    looks between steps do not count.
    """
    found = spread()
    for holders in ((2,), (2, 3), (2, 3, 4, 5), (2, 3, 4), (2, 3), ()):
        found.add(state(*holders), ("gossip-1",))
        found.add(state(*holders))
        found.add(state(*holders))
    assert (found.half_life, found.hops) == (2, {})


def test_services_of_one_machine_are_damaged_as_one():
    """A storage node and the gossip node on the same machine count as one receiver."""
    found = spread("storage-2", server=lambda name: name.replace("storage", "gossip"))
    found.add(state(2))
    assert (found.reached, found.adopted) == ((), True)


@pytest.mark.parametrize(
    ("before", "now", "texts"),
    [
        (
            {"db": {"price": 19.99}},
            {"db": {"price": 39.99}},
            ["db holds price = 39.99 instead of 19.99"],
        ),
        (
            {"db": {"a": 1, "price": 5}},
            {"db": {"a": 1, "price": 7}},
            ["db holds price = 7 instead of 5"],
        ),
        ({"db": {"price": 19.99}}, {"db": {}}, ["db holds price = nothing instead of 19.99"]),
        ({"db": {}}, {"db": {"price": 5}}, ["db holds price = 5"]),
        ({"db": {"price": 5}}, {"db": None}, []),
        ({}, {"new": {"price": 5}}, []),
    ],
)
def test_damage_is_what_differs_from_the_golden_state(before, now, texts):
    """Differences from the golden state are given as text;
    silent and new services are not compared.
    """
    assert [str(one) for one in differences(before, now)] == texts


def test_the_example_prefers_damage_beyond_the_receiver():
    """The example shows damage beyond the receiver, which is more informative."""
    found = spread()
    found.add(state(2, 3))
    assert found.example() == str(Damage("gossip-3", "gossip-9.address", "5"))


def test_the_receiver_comes_first_in_a_look():
    """Within one look, the receiver is listed first and is the source of the other holders."""
    found = spread()
    found.add(state(1, 2))
    assert ([*found.first_wrong_at], hops(found)) == (["gossip-2", "gossip-1"], {2: 0, 1: 1})


def test_a_holder_without_any_known_source_is_one_hop_away():
    """The receiver may have been right again before the first look."""
    found = spread()
    found.add(state(4))
    assert hops(found) == {4: 1}


def test_an_exchange_of_others_is_no_source():
    """An exchange between other nodes does not determine a holder's source."""
    found = spread()
    found.add(state(1, 2, 4, 5), ("gossip-1", "gossip-4"))
    assert hops(found) == {2: 0, 1: 1, 4: 2, 5: 1}
