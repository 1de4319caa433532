"""Fill the volumes and the containers of a copy from the snapshot of the original's files."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from contextlib import closing
from dataclasses import dataclass
from typing import NamedTuple

from straybit.backends.containers.containers import service_of
from straybit.backends.containers.covers import CONFINEMENT
from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.guardian import DockerCall, Guardian
from straybit.backends.containers.new_volumes import ANONYMOUS_NAME
from straybit.backends.containers.users import user_ids
from straybit.targets.compose.copying.mounts import Part
from straybit.targets.compose.copying.seed import Seed
from straybit.targets.compose.copying.selection import SeededPart
from straybit.targets.compose.copying.sources import read_only, start_copy_agent
from straybit.targets.compose.disks.agent import AGENT
from straybit.targets.compose.disks.volumes import mounts_of
from straybit_faults.disk import copy_protocol as protocol
from straybit_faults.disk.protocol import SNAPSHOT


class PidFile(NamedTuple):
    """A pid file at `path` in the containers of a service."""

    service: str
    path: str


def list_pid_files(seed: Seed) -> Iterator[PidFile]:
    """Yield the pid files in the snapshot of an application's containers and writable mounts."""
    for name, traces in seed.layer_traces.items():
        yield from (PidFile(service_of(name), path) for path in traces.pid_files)
    for one in seed.parts:
        for path in one.traces.pid_files:
            yield from _as_seen(one.part, path)


def _as_seen(part: Part, path: str) -> set[PidFile]:
    return {PidFile(use.service, f"{use.point}/{path}") for use in part.uses if use.is_writable}


def _is_needed_early(one: SeededPart) -> bool:
    """Return whether a copy's volume must be filled before its containers are created.

    On creation, Docker fills an empty volume from the image, and refuses to mount a file or a
    `subpath` that is missing.
    """
    return not one.size or one.part.is_file or any(use.has_subpath for use in one.part.uses)


@dataclass(frozen=True, kw_only=True)
class Filling:
    """Fills the volumes and containers of one copy from the snapshot of the original's files.

    `subnets` maps each IP range of the original to that of the copy. Methods raise EngineError.
    """

    seed: Seed
    guardian: Guardian
    labels: Mapping[str, str]
    subnets: Mapping[str, str]
    omitted: Collection[PidFile]
    has_data: bool

    @property
    def _parts(self) -> list[SeededPart]:
        return [one for one in self.seed.parts if self.has_data or not one.is_data]

    def fill_early(self, volumes: Mapping[str, str]) -> None:
        """Copy files into those volumes that need them before the containers are created.

        `volumes` maps each volume's key in the compose file to its Docker name.
        """
        early = (one for one in self._parts if _is_needed_early(one) and one.part.key in volumes)
        self.fill({volumes[one.part.key]: one for one in early})

    def list_late(
        self, volumes: Mapping[str, str], containers: Mapping[str, ContainerDetails]
    ) -> dict[str, SeededPart]:
        """Return the volumes to fill after a copy's containers are created, each with its files.

        If a volume moves to a private disk, filling it only then avoids writing its files twice.
        """
        late = (one for one in self._parts if not _is_needed_early(one) and one.part.key in volumes)
        named = {volumes[one.part.key]: one for one in late}
        return named | dict(self._list_anonymous(containers)) if self.has_data else named

    def _list_anonymous(
        self, containers: Mapping[str, ContainerDetails]
    ) -> Iterator[tuple[str, SeededPart]]:
        mounts = {name: mounts_of(container) for name, container in containers.items()}
        for one in self._parts:
            for use in one.part.uses:
                own = mounts.get(use.container, {})
                real_point = self.seed.moved_points(use.service).get(use.point, use.point)
                volume = own.get(use.point) or own.get(real_point) or ""
                if ANONYMOUS_NAME.fullmatch(volume):
                    yield volume, one
                    break

    def fill_layers(
        self, containers: Mapping[str, ContainerDetails], added: Mapping[str, Collection[str]]
    ) -> None:
        """Copy the writable layer of each of the original's containers into its twin in the copy.

        Files below a mount point are skipped, unless the description has `added` that volume to the
        copy.
        """
        if not self.has_data:
            return
        for name in self.seed.layers.keys() & containers.keys():
            if containers[name].host_config.readonly_rootfs:  # its layer has only mount points
                continue
            service = service_of(name)
            points = [one.destination for one in containers[name].mounts]
            points += containers[name].host_config.tmpfs
            hidden = [point for point in points if point not in added.get(service, ())]
            self.seed.layers[name].give_to(
                containers[name].id,
                omitted=[*hidden, *(one.path for one in self.omitted if one.service == service)],
                address_files=self.seed.layer_traces[name].address_files,
                subnets=self.subnets,
            )

    def fill(self, parts: Mapping[str, SeededPart]) -> None:
        """Fill each of a copy's volumes with its files from the snapshot of the original."""
        if not parts:
            return
        mounts = [f"--mount=src={self.seed.volume},dst={protocol.SEED},volume-nocopy,readonly"]
        for volume, one in parts.items():
            mounts.append(f"--mount=src={volume},dst={protocol.COPIES}/{one.name},volume-nocopy")
        with closing(start_copy_agent(self.seed.image, mounts, self.labels)) as agent:
            for one in parts.values():
                paths = one.traces.pid_files
                request = protocol.FillPart(
                    name=one.name,
                    omitted=tuple(path for path in paths if self._is_omitted(one.part, path)),
                    address_files=one.traces.address_files,
                    subnets=dict(self.subnets),
                )
                agent.do(request, size=one.size)

    def _is_omitted(self, part: Part, path: str) -> bool:
        return not _as_seen(part, path).isdisjoint(self.omitted)

    def grant_access(
        self, containers: Mapping[str, ContainerDetails], volumes: Mapping[str, str]
    ) -> None:
        """Give a copy's services write access to the folders that are writable in the original."""
        engine = self.seed.original.application.engine
        for part in self.seed.plan.parts.values():
            for use in () if part.source.is_volume else part.uses:
                container = containers.get(use.service)
                if not (use.is_writable and container) or container.config.starts_as_root:
                    continue
                if ids := user_ids(engine, container):
                    self._hand_over(part, volumes[part.key], ids)

    def _hand_over(self, part: Part, volume: str, ids: tuple[str, str]) -> None:
        options = [f"--label={key}={value}" for key, value in {AGENT: "", **self.labels}.items()]
        options += [*CONFINEMENT, "--cap-add=SETUID", "--cap-add=SETGID"]
        options.append(f"--mount=src={volume},dst={SNAPSHOT},volume-nocopy")
        if part.source not in self.seed.missing:
            options.append(read_only(part.source, "original"))
        program = ["--entrypoint=python3", self.seed.image, "-Pm", "straybit_faults.disk.owners"]
        self.guardian.do(DockerCall(("run", "--rm", *options, *program, *ids)))
