"""July's six bits follow the rules of the design for every seed."""

from collections import Counter
from functools import cache

import pytest

from straybit.search.scenarios.july_2008.plan import july_plan, owner_of
from straybit_faults.flip import Flip
from straybit_nodes.topology import Topology

SEEDS = range(200)
SIZES = [Topology(), Topology.sized(eu=(6, 2), us=(18, 3))]


@cache
def planned(topology, seed):
    """The flips for a seed, and the owners of the addresses that they damage.

    Several tests need every seed.
    """
    flips = july_plan(topology, seed)
    return flips, {owner_of(flip) for flip in flips}


@pytest.mark.parametrize("topology", SIZES)
def test_two_messages_about_each_of_three_owners(topology):
    """One owner of eu and two of us, each in two messages, with a different bit in each."""
    for seed in SEEDS:
        flips, owners = planned(topology, seed)
        assert Counter(f.aim.field for f in flips) == {f"{owner}.address": 2 for owner in owners}
        assert len({(f.aim.field, f.aim.bits) for f in flips}) == 6
        regions = [topology.service(owner).region for owner in owners]
        assert Counter(regions) == {"eu": 1, "us": 2}


@pytest.mark.parametrize("topology", SIZES)
def test_every_damaged_address_leads_nowhere(topology):
    """Each bit goes from 0 to 1, and one or both bits of an owner give an unused address."""
    taken = {service.address for service in topology.services()}
    for seed in SEEDS:
        flips, owners = planned(topology, seed)
        for owner in owners:
            address = topology.service(owner).address
            one, other = (f.aim.bits[0] for f in flips if f.aim.field == f"{owner}.address")
            assert max(one, other) < 32
            assert not address >> one & 1
            assert not address >> other & 1
            assert (
                not {address ^ 1 << one, address ^ 1 << other, address ^ 1 << one ^ 1 << other}
                & taken
            )


def test_senders_and_receivers_are_others_of_the_region():
    """No owner sends or receives a message about itself,
    and each message uses a gossip link in its region.
    """
    topology = Topology()
    links = {spec.name for spec in topology.links()}
    for seed in SEEDS:
        flips, owners = planned(topology, seed)
        for flip in flips:
            owner = flip.aim.field.split(".")[0]
            assert str(flip.link) in links
            assert not {flip.link.caller, flip.link.callee} & owners
            home = topology.service(owner).region
            assert {topology.service(n).region for n in (flip.link.caller, flip.link.callee)} == {
                home
            }


def test_the_same_seed_gives_the_same_plan():
    """A plan depends only on topology and seed, in later versions too.

    Otherwise replay commands would break.
    """
    assert july_plan(Topology(), 7) == july_plan(Topology(), 7)
    assert len({planned(Topology(), seed)[0] for seed in SEEDS}) > 150
    assert tuple(map(str, july_plan(Topology(), 7))) == (
        "1/lb-1:gossip-2/up/state/0/gossip-3.address/12",
        "1/gossip-2:gossip-1/up/state/0/gossip-3.address/23",
        "1/gossip-5:gossip-6/up/state/0/gossip-4.address/10",
        "1/gossip-6:gossip-7/up/state/0/gossip-4.address/20",
        "1/gossip-6:gossip-5/up/state/0/gossip-8.address/12",
        "1/lb-3:gossip-7/up/state/0/gossip-8.address/20",
    )


def test_a_flip_by_offset_has_no_owner():
    """Only a flip that names a field has an owner."""
    with pytest.raises(TypeError, match="names no field"):
        owner_of(Flip.parse("1/gossip-1:gossip-2/up/at/0/60/6"))


def test_a_cluster_that_is_too_small_is_named():
    """Two of three servers are damaged, so the third one needs two balancers to have two links."""
    with pytest.raises(
        ValueError, match="us has too few links for two flips; add a server or a balancer"
    ):
        july_plan(Topology.sized(eu=(3, 1), us=(3, 1)), 0)
    assert len(july_plan(Topology.sized(eu=(3, 1), us=(3, 2)), 0)) == 6
