"""Which of an application's files the snapshot takes: all, or as many as the disks can hold."""

from __future__ import annotations

import shutil
from collections.abc import Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.engine import Engine, EngineError
from straybit.chaos.errors import TargetError
from straybit.chaos.faults.disk_outage import format_size
from straybit.chaos.gaps import Gap
from straybit.targets.compose.containers.layer import MAX_LISTINGS_AT_ONCE, Layer, read_layer
from straybit.targets.compose.copying.fitting import (
    Load,
    NoRoomError,
    count_bytes,
    describe_omitted,
    omit_largest,
)
from straybit.targets.compose.copying.layers import LayerCopy
from straybit.targets.compose.copying.mounts import Part
from straybit.targets.compose.copying.original import Original
from straybit.targets.compose.disks.agent import AgentProcess
from straybit_faults.disk.conventions import Disposables
from straybit_faults.disk.copy_protocol import MeasurePart, PartSize, Traces

USABLE_SHARE = 0.9
"""The share of the room that is used if files must be left out.

The other files may grow while they are being copied.
"""


@dataclass(frozen=True, kw_only=True)
class SeededPart:
    """One volume, folder or file in the snapshot from which an application's copies are filled.

    `name` is its name in the snapshot. `is_data` is false for a folder with code or settings. The
    snapshot lacks the `omitted` files. `disposables` are the files that may change while it is
    taken, such as temporary ones.
    """

    part: Part
    name: str
    size: int
    folder_bytes: int = 0
    is_data: bool
    disposables: Disposables
    omitted: tuple[str, ...] = ()
    traces: Traces = field(default_factory=Traces)


@dataclass(frozen=True, kw_only=True)
class Selection:
    """The choice of which of the original's files a copy gets, and which do not fit on the disk.

    `layers` has a first saved version of each container's writable layer.
    """

    parts: list[SeededPart]
    layers: dict[str, LayerCopy] = field(default_factory=dict)
    omitted_files: list[Gap] = field(default_factory=list)
    why_empty: str = ""


@dataclass(frozen=True, kw_only=True)
class Selector:
    """Chooses which of the original's files a copy gets, given `room` bytes on Docker's disk.

    The writable layers of the `containers` are saved in `folder`, which may be on another disk.
    """

    original: Original
    engine: Engine
    agent: AgentProcess
    containers: Collection[str]
    kept: Mapping[str, tuple[str, ...]]
    """By service, the patterns of the files that must survive."""
    folder: Path
    room: int

    def select(self, parts: Mapping[str, Part]) -> Selection:
        """Choose which of the original's files a copy gets, given the free disk space.

        That is all files if they fit, or else all but the largest, or else only code and settings.
        Raises TargetError.
        """
        seeded, loads = [], {}
        for name, part in parts.items():
            one, loads[name] = self._measure(name, part)
            seeded.append(one)
        try:
            return Selection(parts=seeded, layers=self._read_layers(loads))
        except NoRoomError:
            try:
                return self._without_largest_files(seeded, loads)
            except NoRoomError:
                return self._without_data(seeded, loads)

    def _measure(self, name: str, part: Part) -> tuple[SeededPart, Load]:
        writers = [use.service for use in part.uses if use.is_writable]
        stores = list(filter(None, map(self.original.stores.get, writers)))
        marker = "|".join(store.data_marker for store in stores if store.data_marker)
        request = MeasurePart(name=name, excluded=part.excluded, marker=marker)
        measured = self.agent.ask(request, PartSize)
        is_data = measured.has_marker or (part.source.is_volume and bool(writers))
        is_of_store = is_data and bool(stores)
        seeded = SeededPart(
            part=part,
            name=name,
            size=measured.size,
            folder_bytes=measured.folder_bytes,
            is_data=is_data,
            disposables=Disposables() if is_of_store else self._find_disposables(part),
        )
        return seeded, _load_of(measured, is_of_store=is_of_store)

    def _find_disposables(self, part: Part) -> Disposables:
        kept = (pattern for service in part.services for pattern in self.kept.get(service, ()))
        return Disposables(points=tuple(use.point for use in part.uses), kept=tuple(kept))

    def _without_largest_files(
        self, parts: list[SeededPart], loads: Mapping[str, Load]
    ) -> Selection:
        for file in self.folder.glob("*.tar"):
            file.unlink()
        layers = {}
        for name in self.containers:
            measured = self._open_layer(name, max_bytes=0).measure()
            layers[name] = _load_of(measured, is_of_store=service_of(name) in self.original.stores)
        layers = omit_largest(layers, int(shutil.disk_usage(self.folder).free * USABLE_SHARE))
        loads = omit_largest({**loads, **layers}, int(self.room * USABLE_SHARE))

        # The service, and the path in it, at which each load is found
        places = {name: (service_of(name), "/") for name in layers}
        smaller = []
        for one in parts:
            use = min(one.part.uses, key=lambda use: (not use.is_writable, use.service))
            places[one.name] = use.service, use.point
            load = loads[one.name]
            smaller.append(replace(one, size=load.size, omitted=tuple(load.omitted)))
        gaps = [
            describe_omitted(*places[name], load.omitted)
            for name, load in loads.items()
            if load.omitted
        ]
        return Selection(parts=smaller, layers=self._read_layers(loads), omitted_files=gaps)

    def _without_data(self, parts: list[SeededPart], loads: Mapping[str, Load]) -> Selection:
        """Choose which mounted folders to copy if the application's data is too large.

        Those are the folders with code or settings, as many as fit on the disk.
        """
        limit = f"the {format_size(self.room)} that the engine's disk can spare"
        why_empty = f"with the files in its containers, it needs more than {limit}"
        if count_bytes(loads.values()) > self.room:
            largest = max(parts, key=lambda one: one.size).part
            why_empty = f"it needs more than {limit}, and most is in {largest}"
        kept = sorted((one for one in parts if not one.is_data), key=lambda one: one.size)
        while count_bytes(loads[one.name] for one in kept) > self.room:
            largest = kept.pop().part
            if largest.is_file:
                raise TargetError(f"{largest} cannot be copied: {why_empty}.") from None
            why_empty += f". The copy of {largest} is empty, too"
        return Selection(parts=kept, why_empty=why_empty)

    def _read_layers(self, loads: Mapping[str, Load]) -> dict[str, LayerCopy]:
        """Save the writable layers of the original's containers, for filling copies.

        They must fit in the disk space that the copied volumes and folders leave. Raises
        NoRoomError.
        """
        of_parts = (load for name, load in loads.items() if name not in self.containers)
        room = self.room - count_bytes(of_parts)
        if room < 0:
            raise NoRoomError
        max_bytes = min(room, shutil.disk_usage(self.folder).free) // 2  # the seed and a copy
        calls = [partial(self._list_layer, name) for name in self.containers]
        listings = LIVE.together(calls, at_once=MAX_LISTINGS_AT_ONCE)
        layers = {}
        for name, listed in zip(self.containers, listings, strict=True):
            omitted = loads[name].omitted if name in loads else ()
            layers[name] = self._open_layer(name, max_bytes=max_bytes, omitted=omitted)
            layers[name].read_all(listed=listed)
            max_bytes -= layers[name].size
        return layers

    def _list_layer(self, name: str) -> Layer | None:
        with suppress(EngineError):  # a file has just vanished; the reading lists them again
            return read_layer(self.engine, self.original.containers[name].id, skip=())
        return None

    def _open_layer(self, name: str, *, max_bytes: int, omitted: Collection[str] = ()) -> LayerCopy:
        container = self.original.containers[name]
        file = self.folder / f"{container.id}.tar"
        return LayerCopy(
            self.engine,
            container,
            file,
            max_bytes=max_bytes,
            omitted=omitted,
            kept=self.kept.get(service_of(name), ()),
            store=self.original.stores.get(service_of(name)),
        )


def _load_of(measured: PartSize, *, is_of_store: bool) -> Load:
    """Return the disk space needed to copy a volume or folder, and which files may be left out.

    No file of a store may be left out, since the store would seem to be damaged. The space is
    needed twice, for the snapshot and for a copy, unless the file system can clone files.
    """
    largest = {} if is_of_store else measured.largest
    return Load(size=measured.size, copies=1 if measured.can_clone else 2, largest=largest)
