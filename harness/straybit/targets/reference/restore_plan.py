"""Plan a restore: the order of its stages, and the condition (*gate*) that ends each stage."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator
from typing import Literal

import msgspec

from straybit_nodes.topology import Region, Service, ServiceKind, Topology

Action = Literal["stop", "silence", "clear", "cleared", "batch", "region"]

_DESCRIPTIONS: dict[Action, tuple[str, str]] = {
    "stop": (
        "start dead or paused services, then stop all gossip and all requests",
        "every service has confirmed it",
    ),
    "silence": (
        "wait until all traffic has stopped",
        (
            "all services are stopped, no request is in progress, "
            "and no message was sent between two checks"
        ),
    ),
    "clear": (
        "clear all gossiped state, in memory and on disk; keep objects",
        "every service has confirmed it",
    ),
    "cleared": ("check what every service knows", "every service knows only itself"),
    "batch": (
        "start them, and let them gossip with the services that are running",
        "all running services agree about each other",
    ),
    "region": ("write and read an object through every balancer", "five probes in a row succeed"),
}


class RestoreStep(msgspec.Struct, frozen=True):
    """One stage of a staged restore.

    `does` describes what is done to `services`, and `gate` the condition that ends the stage.
    """

    name: str
    what: Action
    services: tuple[str, ...]
    does: str
    gate: str


def servers(topology: Topology) -> Iterator[tuple[Service, ...]]:
    """Yield the groups of services that restart together.

    A group is either a server's storage node and gossip node, or one balancer.
    """
    for member in topology.members():
        yield tuple(service for service in topology.services() if service.member == member.name)


def batches(topology: Topology, size: int) -> Iterator[tuple[Region, tuple[Service, ...]]]:
    """Yield the groups of services that resume together, `size` servers at a time.

    The smallest region comes first. Within a region, the balancers come last.
    """
    for region in sorted(topology.regions, key=lambda region: (region.servers, region.name)):
        services = _services_in(topology, region)
        members = [service.name for service in services if service.kind is ServiceKind.GOSSIP]
        for start in range(0, len(members), size):
            batch = members[start : start + size]
            yield region, tuple(service for service in services if service.member in batch)
        if region.balancers:
            balancers = [service for service in services if service.kind is ServiceKind.BALANCER]
            yield region, tuple(balancers)


def staged_plan(topology: Topology, batch: int) -> tuple[RestoreStep, ...]:
    """Return the stages of a staged restore, in order.

    `batch` is the number of servers that resume at a time.
    """
    services = topology.services()
    steps = [
        _step("stop all", "stop", services),
        _step("drain", "silence", services),
        _step("clear all", "clear", services),
        _step("cleared", "cleared", services),
    ]
    for region, groups in itertools.groupby(batches(topology, batch), key=lambda pair: pair[0]):
        for _, group in groups:
            name = f"start {group[0].name}"
            if len(group) > 1:
                name += f" to {group[-1].name}"
            steps.append(_step(name, "batch", group))
        steps.append(_step(f"region {region.name}", "region", _services_in(topology, region)))
    return tuple(steps)


def _services_in(topology: Topology, region: Region) -> list[Service]:
    return [service for service in topology.services() if service.region == region.name]


def _step(name: str, action: Action, services: Iterable[Service]) -> RestoreStep:
    does, gate = _DESCRIPTIONS[action]
    names = tuple(service.name for service in services)
    return RestoreStep(name, action, names, does, gate)
