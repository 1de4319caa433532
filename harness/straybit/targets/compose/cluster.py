"""The fixture `cluster` for a compose file."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from typing import Any, NoReturn

from straybit.chaos.errors import InvalidTrial, UnsupportedError
from straybit.chaos.faults.bit_rot import BitRot
from straybit.chaos.faults.flips import toxic_of
from straybit.chaos.faults.host_faults import StorageFault
from straybit.chaos.instruments import Tracer
from straybit.chaos.network import DropCounter
from straybit.chaos.network_toxics import ListedToxic, network_toxic
from straybit.chaos.workload.own_requests import OwnRequests
from straybit.chaos.workload.s3_clients import CHECKSUMS
from straybit.chaos.workload.stores import DataStore
from straybit.targets.announce import announce
from straybit.targets.cluster import Overrides, TargetCluster, refuse_storage_fault
from straybit.targets.compose.disks.volume_rot import VolumeRot
from straybit.targets.compose.errors import LeakyCutError
from straybit.targets.compose.evidence.data_commands import find_leader
from straybit.targets.compose.host import ComposeHost
from straybit.targets.compose.network.traffic import TEST, link_name, link_nodes
from straybit.targets.compose.system import ComposeSystem
from straybit_faults.attach.link_set import PORT_SEPARATOR
from straybit_faults.client import Stream
from straybit_faults.flip import Flip
from straybit_faults.wire import Direction


class ComposeCluster(TargetCluster):
    """The containers of a compose application, with attached proxies."""

    _HOW_TO_DECLARE_S3 = "add `s3: {SERVICE: {access_key: KEY, secret_key: SECRET}}` to x-straybit"
    _target_system: ComposeSystem

    def __init__(self, system: ComposeSystem, overrides: Overrides) -> None:
        host = system.backend
        super().__init__(
            system,
            overrides,
            machines=_ContainerMachines(host),
            network=_ContainerNetwork(host),
            groups=host.node_names.all_groups(),
            endpoints=host.s3_endpoints,
        )
        self._workloads.is_replayable = True
        system.data.has_workload = lambda: self._workloads.current is not None

    def leader(self) -> str:
        """See Cluster."""
        return find_leader(self._target_system.backend, cut_off=self._fault_log.cut_off())

    def _stores(self) -> Sequence[DataStore]:
        return self._target_system.data.stores

    def _admit(self, store: DataStore) -> None:
        self._target_system.data.admit(store)

    def _tracer(self) -> Tracer:
        return self._target_system.backend.tracer

    def _bind_rot(self, rot: BitRot) -> VolumeRot:
        system = self._target_system
        return VolumeRot(
            rot,
            system.backend,
            disks=system.disks,
            routes=self._s3_routes(CHECKSUMS["none"]),
            requests=self._own_requests(),
        )

    def _restore_volumes(self) -> None:
        system = self._target_system
        if system.disks.is_damaged:
            self._workloads.end()
            self._trials.requests = OwnRequests()
        system.restore_volumes()

    def _upload_links(self) -> Iterable[str]:
        return self._target_system.backend.upload_links

    def _note_disturbance(self) -> None:
        self._target_system.note_disturbance()

    def _announce_limits(self, flips: Sequence[Flip], *, aftershock: bool) -> None:
        super()._announce_limits(flips, aftershock=aftershock)
        host = self._target_system.backend
        for flip in flips:
            toxic = toxic_of(flip, host.links)
            if toxic.kind == "bitflip" and PORT_SEPARATOR in toxic.link:
                continue  # it is meant for one message on that port
            untouched = host.untouched(
                toxic.link, toxic.kind, direction=toxic.direction, attributes=toxic.attributes
            )
            announce(untouched)


@dataclass(frozen=True)
class _ContainerNetwork:
    """See `ClusterNetwork`. A cut drops packets, so any two services have a link."""

    host: ComposeHost

    def links(self) -> list[str]:
        with_network = filter(self._has_own_network, self.host.services.names)
        nodes = map(self.host.node_of, with_network)
        return [link_name(*ends) for ends in itertools.permutations([*nodes, TEST], 2)]

    def reconnect(self) -> None:
        for link in self.host.links.connected_between_nodes():
            self.host.proxy.cut(link)

    def _has_own_network(self, name: str) -> bool:
        mode = self.host.services.inspect(name)["HostConfig"]["NetworkMode"]
        return bool(mode != "none" and not mode.startswith("container:"))

    @contextmanager
    def cut(self, links: Sequence[str]) -> Iterator[DropCounter]:
        try:
            with self.host.cut([link_nodes(link) for link in links]) as count_drops:
                yield count_drops
        except LeakyCutError as error:
            raise InvalidTrial(f"INVALID: {error}") from None

    def drop(self, links: Sequence[str], rate: float) -> AbstractContextManager[DropCounter]:
        return self.host.cut([link_nodes(link) for link in links], rate=rate)

    @contextmanager
    def toxic(
        self, kind: str, attributes: Mapping[str, Any], links: Sequence[str], stream: Stream
    ) -> Iterator[tuple[ListedToxic, ...]]:
        self.host.services.close_gaps()  # a restart may have left connections without a proxy
        direction = Direction.UP if stream == "upstream" else Direction.DOWN
        with network_toxic(self.host.proxy, kind, attributes, links, stream=stream) as listed:
            for link in links:
                announce(
                    self.host.untouched(link, kind, direction=direction, attributes=attributes)
                )
            yield listed


@dataclass(frozen=True)
class _ContainerMachines:
    """See `Machines`. A fault of a service affects all of its containers."""

    host: ComposeHost

    def names(self) -> list[str]:
        containers = self.host.services.names
        return list(dict.fromkeys([*containers, *map(self.host.node_of, containers)]))

    def storage_control(self, fault: StorageFault) -> NoReturn:
        if isinstance(fault, BitRot):
            raise UnsupportedError("pass BitRot to cluster.trial, which checks that it is read")
        refuse_storage_fault(fault)

    def kill(self, name: str) -> None:
        self.host.kill(name)

    def stop(self, name: str) -> None:
        self.host.services.stop_together(self.host.containers_of(name))

    def start(self, name: str, *, wait: bool) -> None:
        if wait:
            self.host.restart(name)
        else:
            self.host.services.start_together(self.host.containers_of(name))

    def pause(self, name: str) -> None:
        self.host.pause(name)

    def unpause(self, name: str) -> None:
        self.host.unpause(name)
