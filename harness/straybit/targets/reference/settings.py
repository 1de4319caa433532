"""The settings of a run on a reference cluster, and the commands that repeat such a run."""

from __future__ import annotations

import shlex
from collections.abc import Iterable
from typing import Any

import msgspec

from straybit.chaos.trial.budgets import replay_options
from straybit.chaos.workload.s3_clients import DEFAULT_CHECKSUM
from straybit.targets.reference.restore import Recovery
from straybit_nodes.defences import DEFENCES, GROUPS
from straybit_nodes.topology import ServiceKind, Topology

_DEFAULT_TOPOLOGY = Topology()


def format_defences(names: Iterable[str]) -> str:
    """Return the value of `--defences` for these names: the name of a group, if one matches."""
    defences = frozenset(names)
    for group_name, group in GROUPS.items():
        if group == defences:
            return group_name
    return ",".join(sorted(defences))


def describe_defences(names: Iterable[str]) -> str:
    """Return a description of these defences for a report, such as "no defences"."""
    option = format_defences(names)
    descriptions = {"none": "no defences", "2008": "the defences of 2008", "all": "all defences"}
    return descriptions.get(option, option.replace(",", ", "))


def describe_cluster(topology: Topology, defences: Iterable[str]) -> dict[str, Any]:
    """Return the fields of a journal's `RunStarted` that describe the cluster."""
    enabled = frozenset(defences)
    return {
        "defences": tuple(sorted(enabled)),
        "defended": describe_defences(enabled),
        "off": tuple(name for name in DEFENCES if name not in enabled),
        "servers": sizes_of(topology),
        "services": (
            _names_by_region(topology, {ServiceKind.BALANCER}),
            _names_by_region(topology, {ServiceKind.BALANCER, ServiceKind.GOSSIP}),
            _names_by_region(topology, {ServiceKind.BALANCER, ServiceKind.STORAGE}),
        ),
    }


def _names_by_region(topology: Topology, kinds: set[ServiceKind]) -> tuple[str, ...]:
    """Return the names of the services of these kinds, ordered by region."""
    regions = [region.name for region in topology.regions]
    services = sorted(topology.services(), key=lambda service: regions.index(service.region))
    return tuple(service.name for service in services if service.kind in kinds)


def sizes_of(topology: Topology) -> dict[str, tuple[int, int]]:
    """Return the number of servers and balancers in each region.

    A gossip-only cluster has no balancers.
    """
    return {region.name: (region.servers, region.balancers) for region in topology.regions}


class Settings(msgspec.Struct, frozen=True, kw_only=True):
    """The settings of a scenario run or of a replay.

    `pace` slows the run down for hosts that sometimes stall:
    with 2, all intervals, timeouts and budgets are twice as long.
    `checksum` is what the S3 clients of a single trial send.
    """

    defences: frozenset[str] = frozenset()
    recovery: Recovery = "staged"
    backend: str = "process"
    seed: int = 0
    topology: Topology = Topology()
    budgets: dict[str, float] = {}
    pace: float = 1.0
    checksum: str = DEFAULT_CHECKSUM

    def run_command(self, source: str) -> str:
        """Return the command that runs this scenario, given by name or by file.

        Return "" if the options cannot express the topology.
        """
        return self._command("run", source, "--recovery", self.recovery)

    def replay_command(self, flips: Iterable[object]) -> str:
        """Return the command that injects these flips together.

        Return "" if the options cannot express the topology.
        """
        checksum = () if self.checksum == DEFAULT_CHECKSUM else ("--checksum", self.checksum)
        return self._command("replay", *map(str, flips), *checksum)

    def _command(self, *words: str) -> str:
        try:
            topology_options = _topology_options(self.topology)
        except ValueError:
            return ""
        defence_options = ["--defences", format_defences(self.defences)]
        common_options = replay_options(self.backend, self.seed, self.budgets)
        return shlex.join(
            ["straybit", *words, *defence_options, *common_options, *topology_options]
        )


def _topology_options(topology: Topology) -> list[str]:
    """Return the options for a topology. Raises ValueError if no option can express it."""
    if topology == _DEFAULT_TOPOLOGY:
        return []
    sizes = sizes_of(topology)
    servers = [region.servers for region in topology.regions]
    balancers = [region.balancers for region in topology.regions]
    is_one_gossip_region = not topology.storage and len(servers) == 1
    if is_one_gossip_region and topology == Topology.gossip_only(servers[0]):
        return ["--gossip-only", str(servers[0])]
    if sizes.keys() != {"eu", "us"} or topology != Topology.sized(**sizes):
        raise ValueError(f"no option describes a cluster of {sizes}")

    options = ["--servers", *map(str, servers)]
    if balancers != [region.balancers for region in _DEFAULT_TOPOLOGY.regions]:
        options += ["--balancers", *map(str, balancers)]
    return options
