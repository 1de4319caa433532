"""The fault of June 2008: a load balancer that changes one byte of each upload that it forwards."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Protocol

import msgspec

from straybit.chaos.faults.fault import Fault
from straybit.chaos.faults.flips import Toxic
from straybit.chaos.faults.link_fault import LinkFault
from straybit.chaos.site import Site
from straybit.chaos.workload.changed_bodies import (
    MIN_RATE,
    S3_DOWNLOAD,
    S3_UPLOAD,
    find_changed_bodies,
)
from straybit.chaos.workload.s3_clients import CHECKSUMS, DEFAULT_CHECKSUM
from straybit_faults.flip import Flip, FlipIdError
from straybit_faults.names import suggest_alternatives
from straybit_faults.wire import Direction


class Balancers(Protocol):
    """The load balancers of a cluster."""

    def balancer_links(self) -> Mapping[str, Collection[str]]:
        """Return the HTTP links on which each balancer forwards requests."""


class FaultyBalancer(msgspec.Struct, frozen=True, repr_omit_defaults=True):
    """A load balancer, such as `lb-2`, that changes one random byte in the body of every upload.

    In a trial, it expands to one toxic on each link from the balancer to a server behind it.
    On a link whose TLS the proxy ends, the byte changes inside TLS, as in a balancer that ends it.
    With a `rate` from 0.0001 to 1, it changes only that share of them, chosen by their paths.
    With `downloads`, it changes the bodies of downloads instead.
    """

    name: str
    rate: float = 1.0
    downloads: bool = False

    def __post_init__(self) -> None:
        if not isinstance(self.rate, int | float) or not MIN_RATE <= self.rate <= 1:
            raise FlipIdError(f"rate must be a number from {MIN_RATE} to 1, not {self.rate!r}")

    def bind(self, site: Site) -> list[Fault]:
        """Return a fault for each link of a load balancer that is to corrupt what it forwards.

        Raises FlipIdError if the cluster cannot have them.
        """
        site.require_described([self.name])
        identity = None if site.s3.routes(CHECKSUMS[DEFAULT_CHECKSUM]) else "*"
        return list(map(LinkFault, self.flips(site, identity=identity)))

    def flips(self, topology: Balancers, *, identity: str | None = None) -> tuple[Flip, ...]:
        """Return the flips that make a load balancer change a byte of the bodies it forwards.

        They hit the requests that match `identity`; by default, those for S3 objects.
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
        if self.downloads:
            direction, message, usual_identity = "down", "reply", S3_DOWNLOAD
        else:
            direction, message, usual_identity = "up", "request", S3_UPLOAD
        share = {"every": 1} if self.rate == 1 else {"rate": self.rate}
        aim = {"message": message, "identity": identity or usual_identity, "field": "body", **share}
        links = balancers[self.name]
        return tuple(Toxic("setbyte", link, direction=direction, **aim) for link in links)


def faulty_balancers(flips: Collection[Flip], topology: Balancers) -> list[str]:
    """Return the names of the load balancers that the given flips turn into faulty ones.

    That takes a flip which corrupts HTTP bodies on each link of the balancer.
    A replay command lists these flips instead of the `FaultyBalancer` itself.
    """
    changed = [set(find_changed_bodies(flips, direction).links) for direction in Direction]
    return [
        name
        for name, links in topology.balancer_links().items()
        if links and any(changed_links.issuperset(links) for changed_links in changed)
    ]


def by_forwarder(http_links: Iterable[str], services: Collection[str]) -> dict[str, list[str]]:
    """Group HTTP links by the service that sends the requests on them.

    Any service that forwards requests can play the faulty load balancer.
    """
    by_caller: dict[str, list[str]] = {}
    for link in sorted(http_links):
        caller = link.partition(":")[0]
        if caller in services:
            by_caller.setdefault(caller, []).append(link)
    return by_caller
