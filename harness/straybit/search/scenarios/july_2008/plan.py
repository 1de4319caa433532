"""Choose the six flips of the July 2008 scenario from the topology and the seed.

A flip's owner is the member whose address the flip damages.
"""

from __future__ import annotations

import random
from itertools import combinations, permutations

from straybit_faults.flip import FieldAim, Flip, Link
from straybit_faults.wire import Direction
from straybit_nodes.topology import Service, ServiceKind, Topology

ADDRESS_BITS = 32
MESSAGES_PER_OWNER = 2
OWNERS_PER_REGION = {"eu": 1, "us": 2}
"""Number of owners whose address is damaged, by region.

With more owners, quorums break even without a gossip storm,
and removing a mechanism would prove nothing.
"""


def owner_of(flip: Flip) -> str:
    """Return the member whose address the flip damages.

    Raises TypeError if the flip does not target a field.
    """
    if not isinstance(flip.aim, FieldAim):
        raise TypeError(f"{flip} names no field")
    return flip.aim.field.partition(".")[0]


def july_plan(topology: Topology, seed: int) -> tuple[Flip, ...]:
    """Draw six flips in `state` messages: two address bits for each of three owners.

    The flips of one owner are on different links.
    The flips of different owners can share a link, and then even a message.
    Every bit changes from 0 to 1, so that the damaged value wins a tie.
    Alone or together, the two flips of an owner lead to an unused address.

    The senders are servers or balancers in the owner's region, and the receivers are servers there.
    These links are chosen because they carry requests, and therefore state.
    No owner is a sender or receiver, because nobody can reach an owner whose address is damaged.

    Raises ValueError if a region is too small.
    """
    rng = random.Random(f"july-2008/{seed}")
    owners: list[Service] = []
    for region, count in OWNERS_PER_REGION.items():
        owners += rng.sample(_gossip_nodes(topology, region), count)

    owner_names = {owner.name for owner in owners}
    flips: list[Flip] = []
    for owner in owners:
        flips += _draw_flips(topology, owner, owner_names, rng)
    return tuple(flips)


def _gossip_nodes(topology: Topology, region: str) -> list[Service]:
    return [
        member
        for member in topology.members()
        if member.region == region and member.kind is ServiceKind.GOSSIP
    ]


def _draw_flips(
    topology: Topology, owner: Service, all_owners: set[str], rng: random.Random
) -> list[Flip]:
    """Draw the two flips that damage the address of `owner`."""
    others = [
        member.name
        for member in topology.members()
        if member.region == owner.region and member.name not in all_owners
    ]
    links = [
        Link(caller, callee)
        for caller, callee in permutations(others, 2)
        if callee.startswith("gossip-")
    ]
    if len(links) < MESSAGES_PER_OWNER:
        raise ValueError(
            f"{owner.region} has too few links for two flips; add a server or a balancer there"
        )
    bits = rng.choice(_usable_bit_pairs(topology, owner.address))
    return [
        Flip(link, Direction.UP, FieldAim("state", 0, f"{owner.name}.address", (bit,)))
        for link, bit in zip(rng.sample(links, MESSAGES_PER_OWNER), bits, strict=True)
    ]


def _usable_bit_pairs(topology: Topology, address: int) -> list[tuple[int, int]]:
    """Return the pairs of zero bits in `address` that, when set, give an unused address."""
    taken = {service.address for service in topology.services()}
    usable_bits = []
    for bit in range(ADDRESS_BITS):
        damaged = address | (1 << bit)
        if damaged != address and damaged not in taken:
            usable_bits.append(bit)
    # Setting both bits gives an unused address too, because services are numbered without gaps.
    return list(combinations(usable_bits, 2))
