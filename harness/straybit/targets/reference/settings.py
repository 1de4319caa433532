"""The settings of runs and trials on a reference cluster:
read from options, and written to replay commands.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterable
from contextlib import suppress
from typing import Any

import msgspec

from straybit.targets.reference.restore import Recovery
from straybit.trial.budgets import options_of
from straybit.workload.s3_clients import DEFAULT_CHECKSUM
from straybit_nodes.defences import DEFENCES, GROUPS
from straybit_nodes.topology import ServiceKind, Topology

_USUAL = Topology()


def defences_word(names: Iterable[str]) -> str:
    """Return the value of `--defences` for these names: the name of a group, if one matches."""
    wanted = frozenset(names)
    return next(
        (word for word, group in GROUPS.items() if group == wanted), ",".join(sorted(wanted))
    )


def describe_defences(names: Iterable[str]) -> str:
    """Return these defences in words."""
    word = defences_word(names)
    known = {"none": "no defences", "2008": "the defences of 2008", "all": "all defences"}
    return known.get(word, word.replace(",", ", "))


def describe_cluster(topology: Topology, defences: Iterable[str]) -> dict[str, Any]:
    """Return the members of a journal's `RunStarted` that describe the cluster."""
    on = frozenset(defences)
    regions = [region.name for region in topology.regions]
    services = sorted(topology.services(), key=lambda service: regions.index(service.region))
    together = (
        {ServiceKind.BALANCER},
        {ServiceKind.BALANCER, ServiceKind.GOSSIP},
        {ServiceKind.BALANCER, ServiceKind.STORAGE},
    )
    return {
        "defences": tuple(sorted(on)),
        "defended": describe_defences(on),
        "off": tuple(name for name in DEFENCES if name not in on),
        "servers": sizes_of(topology),
        "services": tuple(
            tuple(service.name for service in services if service.kind in kinds)
            for kinds in together
        ),
    }


def sizes_of(topology: Topology) -> dict[str, tuple[int, int]]:
    """Return the number of servers and balancers in each region.

    A gossip-only cluster has no balancers.
    """
    return {region.name: (region.servers, region.balancers) for region in topology.regions}


class Settings(msgspec.Struct, frozen=True, kw_only=True):
    """What a run or a set of flips is played with, except for the scenario or the flips.

    With `pace` 2, everything takes twice as long, including budgets:
    slow motion, for hosts that stall at times.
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

        Empty if no command can.
        """
        return self._command("run", source, "--recovery", self.recovery)

    def replay_command(self, flips: Iterable[object]) -> str:
        """Return the command that injects these flips together; empty if no command can."""
        checksum = () if self.checksum == DEFAULT_CHECKSUM else ("--checksum", self.checksum)
        return self._command("replay", *map(str, flips), *checksum)

    def _command(self, *words: str) -> str:
        with suppress(ValueError):
            usual = options_of(self.backend, self.seed, self.budgets)
            options = ["--defences", defences_word(self.defences), *usual, *_size(self.topology)]
            return shlex.join(["straybit", *words, *options])
        return ""


def _size(topology: Topology) -> list[str]:
    """Return the options for a topology. Raises ValueError if no option can express it."""
    if topology == _USUAL:
        return []
    sizes = sizes_of(topology)
    if not topology.storage and len(sizes) == 1:
        (servers, _), *_ = sizes.values()
        if topology == Topology.gossip_only(servers):
            return ["--gossip-only", str(servers)]
    if sizes.keys() != {"eu", "us"} or topology != Topology.sized(**sizes):
        raise ValueError(f"no option stands for a cluster of {sizes}")
    words = ["--servers", *(str(servers) for servers, _ in sizes.values())]
    balancers = [count for _, count in sizes.values()]
    usual = [region.balancers for region in _USUAL.regions]
    return words if balancers == usual else [*words, "--balancers", *map(str, balancers)]
