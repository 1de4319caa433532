"""The order in which services are restarted or resumed, and the gates between the stages. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Literal

import msgspec

from straybit_nodes.topology import Region, Service, ServiceKind, Topology


class RestoreStep(msgspec.Struct, frozen=True, kw_only=True):
    """One stage of a staged restore: its services, what is done to them, and the condition for the next stage."""

    name: str
    what: Literal["stop", "silence", "clear", "cleared", "batch", "region"]
    services: tuple[str, ...]
    does: str
    gate: str


def servers(topology: Topology) -> Iterator[tuple[Service, ...]]:
    """Yield the services that restart together: a storage node and the gossip node on the same server."""
    for service in topology.services():
        if service.kind is ServiceKind.BALANCER:
            yield (service,)
        elif service.kind is ServiceKind.GOSSIP:
            yield tuple(
                s for s in topology.services() if s.kind is not ServiceKind.BALANCER and s.number == service.number
            )


def batches(topology: Topology, size: int) -> Iterator[tuple[Region, tuple[Service, ...]]]:
    """Yield the services that resume together: `size` servers at a time, the smallest region first, balancers last."""
    for region in sorted(topology.regions, key=lambda region: (region.servers, region.name)):
        services = [s for s in topology.services() if s.region == region.name]
        balancers = tuple(s for s in services if s.kind is ServiceKind.BALANCER)
        numbers = sorted({s.number for s in services if s.kind is not ServiceKind.BALANCER})
        groups = [numbers[at : at + size] for at in range(0, len(numbers), size)]
        for group in groups:
            yield region, tuple(s for s in services if s.kind is not ServiceKind.BALANCER and s.number in group)
        if balancers:
            yield region, balancers


def staged_plan(topology: Topology, batch: int) -> tuple[RestoreStep, ...]:
    """Return the stages of a staged restore, in order; `batch` is the number of servers that resume at a time."""
    everybody = tuple(s.name for s in topology.services())
    return (
        RestoreStep(
            name="stop all",
            what="stop",
            services=everybody,
            does="start dead or paused services, then stop all gossip and all requests",
            gate="every service has confirmed it",
        ),
        RestoreStep(
            name="drain",
            what="silence",
            services=everybody,
            does="wait until all traffic has stopped",
            gate="all services are stopped, no request is in progress, and no message was sent between two checks",
        ),
        RestoreStep(
            name="clear all",
            what="clear",
            services=everybody,
            does="clear all gossiped state, in memory and on disk; keep objects",
            gate="every service has confirmed it",
        ),
        RestoreStep(
            name="cleared",
            what="cleared",
            services=everybody,
            does="check what every service knows",
            gate="every service knows only itself",
        ),
        *_resume_steps(topology, batch),
    )


def _resume_steps(topology: Topology, batch: int) -> Iterator[RestoreStep]:
    groups = list(batches(topology, batch))
    for at, (region, group) in enumerate(groups):
        yield RestoreStep(
            name=f"start {' to '.join(dict.fromkeys((group[0].name, group[-1].name)))}",
            what="batch",
            services=tuple(s.name for s in group),
            does="start them, and let them gossip with the services that are running",
            gate="all running services agree about each other",
        )
        if at + 1 == len(groups) or groups[at + 1][0] != region:
            yield RestoreStep(
                name=f"region {region.name}",
                what="region",
                services=tuple(s.name for s in topology.services() if s.region == region.name),
                does="write and read an object through every balancer",
                gate="five probes in a row succeed",
            )
