"""The fault of June 2008: a load balancer that changes one byte of each upload that it forwards."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

import msgspec

from straybit.targets.reference.service_names import names_of_kind
from straybit.trial.flips import Toxic
from straybit_faults.flip import Flip, FlipIdError
from straybit_faults.names import suggest_alternatives
from straybit_nodes.topology import ServiceKind, Topology


class FaultyBalancer(msgspec.Struct, frozen=True):
    """A load balancer, such as `lb-2`, that changes one random byte in the body of every upload.

    In a trial, it expands to one toxic on each link from the balancer to a storage node.
    """

    name: str

    def flips(self, topology: Topology) -> tuple[Flip, ...]:
        """Return the toxics. Raises FlipIdError if the cluster has no such balancer."""
        balancers = names_of_kind(topology, ServiceKind.BALANCER)
        if self.name not in balancers:
            hint = "the cluster has none"
            if balancers:
                hint = suggest_alternatives(self.name, balancers, "there are")
            raise FlipIdError(f"there is no load balancer {self.name!r}; {hint}")
        links = [link.name for link in topology.links(self.name) if link.wire == "http1"]
        aim = {"message": "request", "identity": "PUT /*/*", "field": "body", "every": 1}
        return tuple(Toxic("setbyte", link, direction="up", **aim) for link in links)


def expand(faults: Iterable[Flip | FaultyBalancer], topology: Topology) -> Iterator[Flip]:
    """Yield the faults, with each faulty balancer replaced by its toxics."""
    for fault in faults:
        if isinstance(fault, FaultyBalancer):
            yield from fault.flips(topology)
        else:
            yield fault


def is_faulty_balancer(flips: Iterable[Flip], topology: Topology) -> bool:
    """Return whether the flips include all toxics of a faulty balancer.

    A replay command lists these toxics instead of the `FaultyBalancer` itself.
    """
    all_flips = set(flips)
    callers = {flip.link.caller for flip in all_flips}
    balancers = callers.intersection(names_of_kind(topology, ServiceKind.BALANCER))
    return any(all_flips.issuperset(FaultyBalancer(name).flips(topology)) for name in balancers)
