"""The parts of the fixture `cluster` for a compose file."""

from __future__ import annotations

import itertools
import shlex
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from functools import partial
from ipaddress import ip_address
from typing import Any

from straybit.backends.containers.containers import service_of
from straybit.chaos.disks import Disks, RotAim
from straybit.chaos.errors import InvalidTrial, UndescribedError, UnsupportedError
from straybit.chaos.faults.faulty_balancer import by_forwarder
from straybit.chaos.faults.provoke import Reconnectable
from straybit.chaos.network import DropCounter
from straybit.chaos.network_toxics import ListedToxic, network_toxic
from straybit.chaos.site import NodeCommands, Site
from straybit.chaos.trial.trials import Trials
from straybit.chaos.workload.s3_clients import CHECKSUMS
from straybit.quoting import gate
from straybit.targets.announce import announce
from straybit.targets.compose.backups.drill import ContainerBackups
from straybit.targets.compose.containers.shells import UserCommand
from straybit.targets.compose.errors import LeakyCutError
from straybit.targets.compose.maintenance.containers import ContainerMaintenance
from straybit.targets.compose.network.node_names import container_of
from straybit.targets.compose.network.traffic import TEST, link_name, link_nodes, without_port
from straybit.targets.compose.system.host import ComposeHost
from straybit.targets.compose.system.node_disks import ContainerDisks
from straybit.targets.compose.system.replacements import ReplacementCheck
from straybit.targets.compose.system.system import ComposeSystem
from straybit.targets.compose.system.volume_rot import VolumeRot
from straybit_faults.client import Stream
from straybit_faults.flip import FlipIdError
from straybit_faults.wire import Direction


def compose_site(system: ComposeSystem) -> Site:
    """Assemble the parts through which the fixture `cluster` controls a compose application."""
    host = system.backend
    return Site(
        host,
        _ContainerNetwork(host),
        host.node_names.all_groups(),
        nodes=host.names,
        described_nodes=partial(_described_nodes, host),
        require_stoppable=lambda node: host.services.require_stoppable(service_of(node), "killed"),
        require_described=partial(_require_described, host),
        start_rank=partial(_first_addresses, host),
        disks=_Volumes(system),
        maintenance=ContainerMaintenance(system),
        backups=ContainerBackups(system),
        commands=_ContainerCommands(host),
        tracer=host.tracer,
        s3=host.s3_endpoints,
        balancer_links=lambda: by_forwarder(host.upload_links, host.names()),
        stores=lambda: system.data.stores,
        admit=system.data.admit,
        learn_application=host.writes.learn,
        retire_topics=system.data.retire_topics,
        keep_data=partial(_keep_data, system),
        check_replacements=ReplacementCheck(system),
        instance_of=host.instance_of,
        probe_node=lambda node: system.health.describe_failure(container_of(node)),
    )


def _described_nodes(host: ComposeHost) -> list[str]:
    """Return the names of the nodes that the description lists in its groups, stores or commands.

    If it has neither groups nor stores, the services with commands may only be clients of the real
    servers. The list is then empty, which means that all services count as nodes.
    """
    description = host.services.description
    if not (description.groups or description.stores):
        return []
    commands = (
        description.read,
        description.get,
        description.state,
        description.leader,
        description.healthy,
    )
    services = set[str]().union(*description.groups.values(), *commands, description.driven)
    return [name for name in host.names() if name in services and name not in host.untested]


def _require_described(host: ComposeHost, names: Iterable[str]) -> None:
    for name in map(without_port, names):
        for service in host.services.description.groups.get(name, [service_of(name)]):
            if blank := host.untested.get(service):
                raise UndescribedError(f"{service} is untested: {blank}")


def _keep_data(system: ComposeSystem) -> None:
    """After a failed test, leave the workload's data in the stores, and mark the copy as used up.

    The next test gets a new copy, since the failed one may have destroyed anything.
    """
    if system.copy_disks is not None:
        system.copy_disks.is_spent = True
    for store in system.backend.driven:
        store.is_kept = True


def _first_addresses(host: ComposeHost, node: str) -> list[int]:
    """Return a node's IP addresses as sorted numbers, to restart nodes in the order of those.

    Docker gives out the lowest free address, and peers may remember the old ones.
    """
    details = host.services.details.get(container_of(node))
    return sorted(int(ip_address(address)) for address in details.addresses) if details else []


@dataclass(frozen=True)
class _Volumes(Disks):
    system: ComposeSystem
    are_real = True

    def damage(self, aim: RotAim) -> VolumeRot:
        system = self.system
        system.require_copy("BitRot")
        assert isinstance(system.trials, Trials), "straybit has started the system"
        routes = system.backend.s3_endpoints.routes(CHECKSUMS["none"])
        return VolumeRot(
            aim, system.backend, disks=system.disks, routes=routes, requests=system.trials.requests
        )

    def of_nodes(self, members: Sequence[str], fault: str, *, halts: bool) -> ContainerDisks:
        return ContainerDisks(self.system, members, fault, halts=halts)

    def missing_permission(self) -> str | None:
        try:
            self.system.require_copy("This test")
        except UnsupportedError as error:
            return str(error)
        return None

    def why_unwritten(self, service: str) -> str:
        return self.system.backend.writes.why_unwritten(service)

    @property
    def is_damaged(self) -> bool:
        return self.system.copy_disks is not None and self.system.copy_disks.is_damaged

    def release(self) -> None:
        self.system.release_disks()


@dataclass(frozen=True)
class _ContainerCommands(NodeCommands):
    host: ComposeHost

    leader_advice = (
        "cluster.leader() needs an entry of `stores` in x-straybit whose nodes are not all equal, "
        "or `leader: {GROUP: COMMAND}`, "
        "with a command that succeeds only in the leader"
    )

    def run(self, node: str, command: str | Sequence[str], timeout_s: float) -> str:
        services = self.host.services
        container = (
            node if services.is_visitor(node) else self._only_container(node, "cluster.exec")
        )
        text = command if isinstance(command, str) else list(map(str, command))
        gate.learn_shell_command(text if isinstance(text, str) else shlex.join(text))
        return services.run(container, UserCommand("exec", text, timeout_s))

    def address(self, node: str, port: int) -> tuple[str, int]:
        container = self._only_container(node, "cluster.address")
        store = self.host.services.description.driven.get(service_of(container))
        from_inside = store is not None and bool(store.host)
        return self.host.services.routes.lasting(container, port, from_inside=from_inside)

    def _only_container(self, node: str, user: str) -> str:
        container, *replicas = self.host.containers_of(node)
        if replicas:
            raise FlipIdError(f"{user} needs one container of {node}, such as {replicas[0]}")
        return container


@dataclass(frozen=True)
class _ContainerNetwork(Reconnectable):
    """The network between the nodes of a compose application, on which tests make partitions.

    It implements `ClusterNetwork`. A partition drops packets, so any two services count as having a
    link.
    """

    host: ComposeHost

    def links(self) -> list[str]:
        self.host.require_attachment()
        with_network = filter(self._has_own_network, self.host.services.names)
        nodes = map(self.host.node_of, with_network)
        return [link_name(*ends) for ends in itertools.permutations([*nodes, TEST], 2)]

    def reconnect(self) -> None:
        for link in self.host.links.connected_between_nodes():
            self.host.proxy.cut(link)

    def _has_own_network(self, name: str) -> bool:
        mode = self.host.services.details[name].host_config.network_mode
        return mode != "none" and not mode.startswith("container:")

    @contextmanager
    def cut(self, links: Sequence[str]) -> Iterator[DropCounter]:
        try:
            with self.host.cut([link_nodes(link) for link in links]) as count_drops:
                yield count_drops
        except LeakyCutError as error:
            raise InvalidTrial(str(error)) from None

    def drop(self, links: Sequence[str], rate: float) -> AbstractContextManager[DropCounter]:
        return self.host.cut([link_nodes(link) for link in links], rate=rate)

    @contextmanager
    def toxic(
        self, kind: str, attributes: Mapping[str, Any], links: Sequence[str], stream: Stream
    ) -> Iterator[tuple[ListedToxic, ...]]:
        # A restart may have left connections without a proxy.
        self.host.services.restarts.close_gaps()
        direction = Direction.UP if stream == "upstream" else Direction.DOWN
        with network_toxic(self.host.proxy, kind, attributes, links, stream=stream) as listed:
            for link in links:
                announce(
                    self.host.untouched(link, kind, direction=direction, attributes=attributes)
                )
            yield listed
