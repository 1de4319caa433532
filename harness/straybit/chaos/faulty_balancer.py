"""The fault of June 2008: a load balancer that changes one byte of each upload that it forwards."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Protocol

import msgspec

from straybit.trial.flips import Toxic
from straybit_faults.flip import Flip, FlipIdError
from straybit_faults.names import suggest_alternatives

S3_UPLOAD = "PUT /*/*"
"""The identity of a request that uploads an object."""


class Balancers(Protocol):
    """The load balancers of a cluster."""

    def balancer_links(self) -> Mapping[str, Collection[str]]:
        """Return the HTTP links on which each balancer forwards requests."""


class FaultyBalancer(msgspec.Struct, frozen=True):
    """A load balancer, such as `lb-2`, that changes one random byte in the body of every upload.

    In a trial, it expands to one toxic on each link from the balancer to a server behind it.
    On a link whose TLS the proxy ends, the byte changes inside TLS, as in a balancer that ends it.
    """

    name: str

    def flips(self, topology: Balancers, *, identity: str = S3_UPLOAD) -> tuple[Flip, ...]:
        """Return the toxics for the requests that match `identity`.

        Raises FlipIdError if the cluster has no such balancer.
        """
        balancers = topology.balancer_links()
        if self.name not in balancers:
            hint = (
                "no service was seen to forward plain HTTP/1 requests. "
                "For HTTPS, name the server behind the balancer: `tls: {SERVICE: {}}` in x-straybit"
            )
            if balancers:
                hint = suggest_alternatives(self.name, balancers, "there are")
            raise FlipIdError(f"there is no load balancer {self.name!r}; {hint}")
        aim = {"message": "request", "identity": identity, "field": "body", "every": 1}
        return tuple(Toxic("setbyte", link, direction="up", **aim) for link in balancers[self.name])


def is_faulty_balancer(flips: Collection[Flip], topology: Balancers) -> bool:
    """Return whether the flips include all toxics of a faulty balancer in front of S3 servers.

    A replay command lists these toxics instead of the `FaultyBalancer` itself.
    """
    all_flips = set(flips)
    balancers = {flip.link.caller for flip in flips}.intersection(topology.balancer_links())
    return any(all_flips.issuperset(FaultyBalancer(name).flips(topology)) for name in balancers)
