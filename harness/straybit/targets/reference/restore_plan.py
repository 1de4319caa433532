"""The order in which services are restarted or resumed, and the gates between the stages. Pure."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator
from typing import Literal

import msgspec

from straybit_nodes.topology import Region, Service, ServiceKind, Topology

Action = Literal["stop", "silence", "clear", "cleared", "batch", "region"]

_DOES_AND_GATE: dict[Action, tuple[str, str]] = {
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
    """One stage of a staged restore:
    its services, what is done to them, and the condition for the next stage.
    """

    name: str
    what: Action
    services: tuple[str, ...]
    does: str
    gate: str


def servers(topology: Topology) -> Iterator[tuple[Service, ...]]:
    """Yield the services that restart together:
    a storage node and the gossip node on its server, or a balancer.
    """
    for member in topology.members():
        yield tuple(service for service in topology.services() if service.member == member.name)


def batches(topology: Topology, size: int) -> Iterator[tuple[Region, tuple[Service, ...]]]:
    """Yield the services that resume together:
    `size` servers at a time, the smallest region first, balancers last.
    """
    for region in sorted(topology.regions, key=lambda region: (region.servers, region.name)):
        services = [s for s in topology.services() if s.region == region.name]
        members = [s.name for s in services if s.kind is ServiceKind.GOSSIP]
        for at in range(0, len(members), size):
            yield region, tuple(s for s in services if s.member in members[at : at + size])
        if region.balancers:
            yield region, tuple(s for s in services if s.kind is ServiceKind.BALANCER)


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
            span = " to ".join(dict.fromkeys((group[0].name, group[-1].name)))
            steps.append(_step(f"start {span}", "batch", group))
        steps.append(
            _step(
                f"region {region.name}", "region", (s for s in services if s.region == region.name)
            )
        )
    return tuple(steps)


def _step(name: str, what: Action, services: Iterable[Service]) -> RestoreStep:
    return RestoreStep(
        name, what, tuple(service.name for service in services), *_DOES_AND_GATE[what]
    )
