"""Choose the six bits of July 2008 from topology and seed. Pure."""

from __future__ import annotations

import random
from itertools import combinations

from straybit_faults.flip import FieldAim, Flip, Link
from straybit_faults.wire import Direction
from straybit_nodes.topology import Service, ServiceKind, Topology

ADDRESS_BITS = 32
MESSAGES_PER_OWNER = 2
OWNERS_PER_REGION = {"eu": 1, "us": 2}
"""Number of owners whose address is damaged, by region.

With more of them, quorums break even without a gossip storm,
and removing a mechanism would prove nothing.
"""


def owner_of(flip: Flip) -> str:
    """Return the member whose address the flip damages.

    Raises TypeError if the flip names no field.
    """
    if not isinstance(flip.aim, FieldAim):
        raise TypeError(f"{flip} names no field")
    return flip.aim.field.partition(".")[0]


def july_plan(topology: Topology, seed: int) -> tuple[Flip, ...]:
    """Draw six flips in `state` messages:
    two different bits of the address of each of three owners.

    The flips of one owner are on different links.
    Those of two owners can share a link, and then even a message.
    Every bit changes from 0 to 1, so that the damaged value wins a tie.
    Alone or together, the two flips of an owner lead to an address that no member has.
    The senders are other servers or balancers in the owner's region,
    and the receivers are other servers there,
    because requests, and so state, travel on these links.
    No owner is a sender or receiver, because nobody can reach an owner whose address is damaged.
    Raises ValueError if a region is too small.
    """
    rng = random.Random(f"july-2008/{seed}")
    owners = [
        owner
        for region, count in OWNERS_PER_REGION.items()
        for owner in rng.sample(_servers(topology, region), count)
    ]
    names = tuple(owner.name for owner in owners)
    return tuple(flip for owner in owners for flip in _flips(topology, owner, names, rng))


def _servers(topology: Topology, region: str) -> list[Service]:
    return [m for m in topology.members() if m.region == region and m.kind is ServiceKind.GOSSIP]


def _flips(
    topology: Topology, owner: Service, poisoned: tuple[str, ...], rng: random.Random
) -> list[Flip]:
    others = [
        m.name for m in topology.members() if m.region == owner.region and m.name not in poisoned
    ]
    links = [Link(a, b) for a in others for b in others if a != b and b.startswith("gossip-")]
    if len(links) < MESSAGES_PER_OWNER:
        raise ValueError(
            f"{owner.region} has too few links for two flips; add a server or a balancer there"
        )
    bits = rng.choice(_stray_pairs(topology, owner.address))
    return [
        Flip(link, Direction.UP, FieldAim("state", 0, f"{owner.name}.address", (bit,)))
        for link, bit in zip(rng.sample(links, MESSAGES_PER_OWNER), bits, strict=True)
    ]


def _stray_pairs(topology: Topology, address: int) -> list[tuple[int, int]]:
    taken = {service.address for service in topology.services()}
    free = [
        bit
        for bit in range(ADDRESS_BITS)
        if not address >> bit & 1 and address | 1 << bit not in taken
    ]
    return [*combinations(free, 2)]  # both together are free, too: numbers have no gaps
