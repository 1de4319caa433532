"""The private disks of the containers that one fault hits."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import partial

import msgspec
from typing_extensions import override

from straybit.backends import BackendError
from straybit.backends.containers.containers import service_of
from straybit.chaos.disks import NodeDisks
from straybit.chaos.errors import InvalidTrial
from straybit.quoting import gate
from straybit.quoting.complaints import MAX_BRIEF_LENGTH
from straybit.quoting.excerpts import remove_colours, whole_words
from straybit.targets.compose.containers.layer import find_in_layer
from straybit.targets.compose.disks.agent import AgentProcess, VolumeRefusedError
from straybit.targets.compose.disks.stops import halt
from straybit.targets.compose.disks.volumes import volumes_in
from straybit.targets.compose.network.node_names import container_of
from straybit.targets.compose.system.system import ComposeSystem
from straybit_faults.disk.private import protocol
from straybit_faults.disk.private.protocol import CutResult, DiskUsage
from straybit_faults.disk.protocol import NodeMounts

NO_SPACE = re.compile("no space left on device|ENOSPC", re.IGNORECASE)
"""Matches the text and the name of Linux's error for a full disk."""


@contextmanager
def explaining(fault: str) -> Iterator[None]:
    """Add a disk fault's name to the errors raised in the block.

    An error of the Docker engine becomes InvalidTrial.
    """
    try:
        yield
    except VolumeRefusedError as error:
        raise VolumeRefusedError(f"{fault} is refused: {error}.") from None
    except BackendError as error:
        raise InvalidTrial(f"{fault} could not be applied: {error}") from None


class ContainerDisks(NodeDisks):
    """The private disks of the containers that one disk fault, such as a power failure, hits.

    The constructor raises FlipIdError, before any change, if the fault must not be applied to them.
    """

    def __init__(
        self, system: ComposeSystem, members: Sequence[str], fault: str, *, halts: bool
    ) -> None:
        system.require_copy(fault)
        self._host = host = system.backend
        self._services = host.services
        self._disks = system.disks
        self._explaining = partial(explaining, fault)
        containers = [name for member in members for name in host.containers_of(member)]
        with self._explaining():
            self._mounts = self._find_mounts(containers)
            self._containers = [name for name in containers if name in self._mounts]
            self._volumes = sorted(volumes_in(*(self._mounts[name] for name in self._containers)))
            if halts:
                self._refuse_bystanders()
        self.nodes = tuple(map(host.node_of, self._containers))

    def _find_mounts(self, containers: Sequence[str]) -> Mapping[str, NodeMounts]:
        """Return the mounts of each container that has private disks.

        Refuse the fault if one of `containers` has none.
        """
        self._disks.require_volumes(*containers)
        return self._disks.nodes()

    def _refuse_bystanders(self) -> None:
        for user in self._disks.users_of(self._volumes):
            if user not in self._containers:
                raise VolumeRefusedError(
                    f"{user} mounts one of the same volumes. Name a group with both"
                )

    @property
    def _agent(self) -> AgentProcess:
        return self._disks.private.agent

    def _volumes_of(self, node: str) -> dict[str, str]:
        """Return the mount point of each volume that a node has on a private disk."""
        mounts = self._mounts[container_of(node)]
        return {volume: point for point, volume in mounts.items() if volume}

    @override
    def prepare(self) -> None:
        with self._explaining():
            self._disks.prepare_whole_disks()
            self._agent.do(protocol.Sync())

    @override
    def halt(self) -> None:
        with self._explaining():
            halt(self._services, self._containers)

    @override
    def start(self) -> None:
        self._disks.start(self._containers)

    @override
    def start_crashed(self) -> bool:
        services = self._services
        exited = filter(services.ended, self._disks.users_of(self._volumes))
        crashed = [name for name in exited if not services.is_down_on_purpose(name)]
        self._disks.start(crashed)
        return bool(crashed)

    @override
    def cut_power(self, *, is_torn: bool, is_control: bool) -> dict[str, CutResult]:
        seed = self._host.seed + next(self._disks.cut_numbers) if is_torn else None
        with self._explaining():
            request = protocol.CutPower(tuple(self._volumes), seed, is_control)
            by_volume = self._disks.private.cut_power(request)
        results = {node: self._as_seen_by(node, by_volume) for node in self.nodes}
        self._host.writes.losses |= {
            container_of(node): one.losses for node, one in results.items()
        }
        return results

    @override
    def keeps_writes(self, node: str, path: str) -> bool:
        return self._host.writes.matters(container_of(node), path)

    def _as_seen_by(self, node: str, by_volume: dict[str, CutResult]) -> CutResult:
        points = self._volumes_of(node)
        losses = [
            msgspec.structs.replace(loss, path=point + loss.path)
            for volume, point in points.items()
            for loss in by_volume[volume].losses
        ]
        return CutResult(any(by_volume[volume].was_written for volume in points), tuple(losses))

    @override
    def fill(self, free: int) -> int:
        with self._explaining():
            return max(self._agent.ask(protocol.Fill(one, free), int) for one in self._volumes)

    @override
    def make_room(self) -> None:
        with self._explaining():
            for volume in self._volumes:
                self._agent.do(protocol.MakeRoom(volume))

    @override
    def erase(self) -> None:
        with self._explaining():
            for volume in self._volumes:
                self._agent.do(protocol.Erase(volume))

    @override
    def usage(self, node: str) -> DiskUsage:
        with self._explaining():
            requests = map(protocol.Measure, self._volumes_of(node))
            usages = [self._agent.ask(request, DiskUsage) for request in requests]
        return DiskUsage(sum(one.files for one in usages), sum(one.size for one in usages))

    @override
    def search(self, node: str, pattern: str, *, only_changed: bool = False) -> set[str]:
        matches: set[str] = set()
        with self._explaining():
            for volume in self._volumes_of(node):
                matches |= self._agent.ask(protocol.Search(volume, pattern, only_changed), set[str])
        return matches

    @override
    def find_elsewhere(self, node: str, pattern: str) -> str:
        engine = self._services.application.engine
        name = container_of(node)
        id = self._services.id_of(name)
        store = self._services.known_store(name)
        ignored = store.client_logs if store else ""
        with self._explaining():
            return find_in_layer(engine, id, pattern, skip=self._mounts[name], ignored=ignored)

    @override
    def sign_of_no_space(self, since: float, *, is_alone: bool) -> str:
        """Describe a log line or an exit which proves that a node ran out of disk space.

        Return "" if there is none after the time `since`. If the full disk `is_alone` in its trial,
        a line also counts if it matches one of the description's patterns for errors (`checks` and
        `notices`), unless that pattern also matches without a fault.
        """
        description = self._services.description
        for name in self._disks.users_of(self._volumes):
            usual, new = self._host.logs.split(name, since=since)
            own = (
                [*description.checks.values(), description.notices.get(service_of(name))]
                if is_alone
                else []
            )
            candidates = [NO_SPACE, *map(re.compile, filter(None, own))]
            patterns = [pattern for pattern in candidates if not any(map(pattern.search, usual))]
            for _, line in new:
                if any(pattern.search(line) for pattern in patterns):
                    text = gate.mask(remove_colours(line)).strip()
                    end = whole_words(text, max(0, len(text) - MAX_BRIEF_LENGTH), len(text))
                    return f'{name} logged "{end}"'
            for exit in self._host.exits():
                if exit.service == name and exit.t >= since:
                    return f"{name} exited"
        return ""
