"""The files of an application at one moment, from which a run fills each of its copies."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, field, replace
from functools import cached_property, partial

from straybit.backends import clean_up_on_error
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.engine import EngineError, find_engine
from straybit.backends.containers.guardian import DockerCall, FolderRemoval, Guardian, Removal
from straybit.backends.containers.owner import OWNER, RUN
from straybit.backends.temporary import make_folder
from straybit.chaos.checkers.messages.wording import count_of
from straybit.chaos.errors import TargetError
from straybit.chaos.faults.disk_outage import format_size
from straybit.chaos.gaps import Gap
from straybit.targets.compose.copying.footprint import DISK_RESERVE_BYTES, MEMORY_RESERVE_BYTES
from straybit.targets.compose.copying.layers import LayerCopy, LayerTooLargeError
from straybit.targets.compose.copying.moment import Reading, await_rest
from straybit.targets.compose.copying.mounts import MountPlan, Part, Source, list_uses
from straybit.targets.compose.copying.original import Original
from straybit.targets.compose.copying.sources import existing_volumes, open_sources
from straybit.targets.compose.copying.ways_out import find_ways_out, with_borrowers
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.description.mounts import describe_move
from straybit.targets.compose.disks.agent import AgentProcess, VolumeRefusedError
from straybit.targets.compose.disks.volumes import MAX_VOLUME_BYTES
from straybit.waiting import waiting_for
from straybit_faults.disk import copy_protocol as protocol
from straybit_faults.disk.copy_protocol import PartSize, Room, SourceFacts, Traces

REST_TIMEOUT_S = 20.0
REST_BEFORE_PAUSE_S = 5.0
TRANSFER_TIMEOUT_S = 300
"""Time limit for the engine to list, pack or unpack a layer."""

_PAUSE_UNDO = "pause"


@dataclass(frozen=True, kw_only=True)
class SeededPart:
    """A part that has the `name` in the seed. A folder with code or settings has no data."""

    part: Part
    name: str
    size: int
    is_data: bool
    traces: Traces = field(default_factory=Traces)


class Seed:
    """Takes it, and keeps it until `close`. Raises TargetError and BackendError.

    `owner` identifies the process for whose life it is needed.
    """

    plan: MountPlan

    def __init__(
        self,
        original: Original,
        image: str,
        *,
        description: Description,
        say: Callable[[str], None],
        owner: str,
    ) -> None:
        self.original = original
        self.image = image
        self.volume = f"straybit-{original.application.project}-seed-{secrets.token_hex(3)}"
        self.parts: list[SeededPart] = []
        self.layers: dict[str, LayerCopy] = {}
        """By container."""
        self.layer_traces: dict[str, Traces] = {}
        self.missing: set[Source] = set()
        """The sources that the engine does not have."""
        self.left_out: dict[str, str] = {}
        """The services that no copy can have, each with the reason."""
        self.why_empty = ""
        """Why it lacks the data, if it does."""
        self.removal: list[FolderRemoval | Removal] = []
        self._owner = owner
        self._description = description
        self._say = say
        self._cleanup = ExitStack()
        with clean_up_on_error(self.close), waiting_for("the application's files to be read"):
            self._engine = self._cleanup.enter_context(closing(find_engine()))
            self._engine.api.timeout = TRANSFER_TIMEOUT_S
            self._guardian = self._cleanup.enter_context(closing(Guardian()))
            self._take()

    def close(self) -> None:
        """Remove the seed."""
        self._cleanup.close()

    def abandon(self) -> None:
        """Leave its `removal` to another process."""
        self._guardian.abandon()

    def _plan_removal(self, action: FolderRemoval | Removal) -> None:
        self.removal.append(action)
        self._guardian.set_undo("seed", self.removal)

    def __getstate__(self) -> dict[str, object]:
        """Another process only fills copies from it."""
        return {name: value for name, value in vars(self).items() if not name.startswith("_")}

    @property
    def size(self) -> int:
        """The bytes that each copy gets."""
        return sum(one.size for one in self.parts) + sum(one.size for one in self.layers.values())

    @property
    def has_data(self) -> bool:
        """Whether a copy gets anything that an application which has never run would lack."""
        return bool(self.layers) or any(one.is_data and one.size for one in self.parts)

    @cached_property
    def hidden_files(self) -> list[Gap]:
        """A gap for each folder of a layer at which the compose file now has a mount."""
        gaps = []
        for name, layer in self.layers.items():
            service = service_of(name)
            mounts = self.original.model["services"][service].get("volumes") or ()
            points = [one["target"].rstrip("/") for one in mounts if one["type"] != "tmpfs"]
            for point, count in layer.count_files_below(points).items():
                sentence = (
                    f"Your next `up` loses {count_of(count, 'file')}, which the copy lacks, too: "
                    f"{point} is in the container of {service}, and the compose file now "
                    f"has a mount there. {describe_move(service, point)}."
                )
                gaps.append(Gap.of_data(service, point, sentence))
        return gaps

    def _take(self) -> None:
        original = self.original
        uses = list_uses(original.model, original.containers)
        sources = list(dict.fromkeys(use.source for use in uses))
        candidates = existing_volumes(self._engine, sources)
        plan = partial(
            MountPlan,
            original.model,
            uses,
            stores=original.stores,
            folder=original.application.folder,
        )
        if not (candidates or original.containers):
            self._follow(plan({}), missing=set(sources))
            return

        labels = {RUN: self.volume, OWNER: self._owner}
        options = [f"--label={key}={value}" for key, value in labels.items()]
        creation = DockerCall(("volume", "create", *options, self.volume))
        self._plan_removal(Removal(self.volume))
        self._guardian.do(creation)
        agent, names = open_sources(candidates, seed=self.volume, image=self.image, labels=labels)
        with closing(agent):
            facts = {
                source: agent.ask(protocol.InspectSource(name), SourceFacts)
                for source, name in names.items()
            }
            self._follow(plan(facts), missing=set(sources) - names.keys())
            existing = [part for part in self.plan.needed(self.left_out) if part.source in names]
            self._choose([self._measure(agent, one, names[one.source]) for one in existing], agent)
            try:
                self._copy_one_moment(agent)
            except VolumeRefusedError as error:
                raise TargetError(f"The application cannot be copied: {error}.") from None
            self._find_traces(agent)

    def _follow(self, plan: MountPlan, *, missing: set[Source]) -> None:
        self.plan, self.missing = plan, missing
        reasons = dict(self._find_ways_out())
        self.left_out = with_borrowers(reasons, self.original.model["services"])

    def _find_ways_out(self) -> Iterator[tuple[str, str]]:
        services = self.original.model["services"]
        for name, service in services.items():
            reasons = [*find_ways_out(service), self.plan.ways_out.get(name)]
            if reason := next(filter(None, reasons), ""):
                yield name, f"{reason}, so it could get out of the copy"
        for name in self.original.wanted:
            if name not in services:
                yield name, "the compose file does not have it"

    # -- what fits ---------------------------------------------------------------------------------

    def _measure(self, agent: AgentProcess, part: Part, name: str) -> SeededPart:
        writers = [use.service for use in part.uses if use.is_writable]
        stores = filter(None, map(self.original.stores.get, writers))
        marker = "|".join(store.data_marker for store in stores if store.data_marker)
        request = protocol.MeasurePart(
            name=name, excluded=part.excluded, marker=marker, max_bytes=MAX_VOLUME_BYTES
        )
        measured = agent.ask(request, PartSize)
        is_volume = part.source.is_volume and bool(writers)
        is_data = measured.has_marker or is_volume
        return SeededPart(part=part, name=name, size=measured.size, is_data=is_data)

    def _choose(self, parts: list[SeededPart], agent: AgentProcess) -> None:
        """Take all parts and layers if they fit, and else only the folders without data that do."""
        room = agent.ask(protocol.MeasureRoom(), Room)
        self._require_reserves(room)
        max_bytes = min(MAX_VOLUME_BYTES, (room.disk - DISK_RESERVE_BYTES) // 2)  # seed and copy
        try:
            self._read_layers(max_bytes - sum(one.size for one in parts))
        except LayerTooLargeError:
            self.layers = {}
            self.why_empty = _explain_size(parts, max_bytes)
            parts = sorted((one for one in parts if not one.is_data), key=lambda one: one.size)
            while sum(one.size for one in parts) > max_bytes:
                largest = parts.pop().part
                if largest.is_file:
                    raise TargetError(f"{largest} cannot be copied: {self.why_empty}.") from None
                self.why_empty += f". The copy of {largest} is empty, too"
        self.parts = parts
        self.plan.with_settings = {one.part.source for one in parts if one.size and not one.is_data}

    def _require_reserves(self, room: Room) -> None:
        if room.disk < DISK_RESERVE_BYTES:
            raise EngineError(
                f"The engine's disk has only {format_size(room.disk)} free, and a copy must leave "
                f"{format_size(DISK_RESERVE_BYTES)} to your application. Make room."
            )
        needed = self.original.memory_bytes()
        if needed and room.memory < needed + MEMORY_RESERVE_BYTES:
            raise EngineError(
                f"The engine has {format_size(room.memory)} of memory left. A copy needs about "
                f"{format_size(needed)}, and must leave {format_size(MEMORY_RESERVE_BYTES)} to "
                "your application. Give the engine more, or stop the application first."
            )

    def _read_layers(self, max_bytes: int) -> None:
        if max_bytes < 0:
            raise LayerTooLargeError
        folder = make_folder("seed", self._owner)
        self._plan_removal(FolderRemoval(str(folder)))
        for number, (name, container) in enumerate(self.original.containers.items()):
            has_run = container.state.status != "created"
            service = service_of(name)
            if has_run and service in self.original.wanted and service not in self.left_out:
                file = folder / f"{number}.tar"
                layer = LayerCopy(self._engine, container, file, max_bytes=max_bytes)
                layer.update()
                max_bytes -= layer.size
                self.layers[name] = layer

    # -- one moment --------------------------------------------------------------------------------

    def _copy_one_moment(self, agent: AgentProcess) -> None:
        readings: dict[str, Reading] = {}
        for one in self.parts:
            request = protocol.MirrorPart(
                name=one.name, excluded=one.part.excluded, reserve_bytes=DISK_RESERVE_BYTES
            )
            read = readings[str(one.part)] = partial(agent.ask, request, str | None)  # type: ignore[arg-type]
            read()
        for name, layer in self.layers.items():
            readings[f"the container of {name}"] = partial(_update_layer, name, layer)

        timeout_s = REST_BEFORE_PAUSE_S if self._description.may_pause else REST_TIMEOUT_S
        with waiting_for("a moment in which the application writes nothing", timeout_s):
            changes = await_rest(readings, timeout_s)
        if changes and self._description.may_pause and self.original.running:
            self._say("Pausing your containers for the last pass, because they never rest.")
            with self._pausing():
                changes = await_rest(readings, timeout_s)
            if changes:
                raise TargetError(f"{_describe(changes)} Another program writes there. Stop it.")
        if changes:
            raise TargetError(
                f"{_describe(changes)} A copy must be of one moment, so stop what writes there. "
                "Or let straybit pause your containers for the last pass, with `may_pause: true` "
                "in x-straybit, or with `straybit init --may-pause`. A paused container counts as "
                "unhealthy until its next health check."
            )

    @contextmanager
    def _pausing(self) -> Iterator[None]:
        application = self.original.application
        ids = [summary.id for summary in application.summaries("running")]
        resumption = DockerCall(("unpause", *ids), may_fail=True)
        self._guardian.set_undo(_PAUSE_UNDO, [resumption])
        try:
            self._guardian.do(DockerCall(("pause", *ids)))
            yield
        finally:
            self._guardian.do(resumption)
            self._guardian.set_undo(_PAUSE_UNDO, [])

    def _find_traces(self, agent: AgentProcess) -> None:
        subnets = tuple(self.original.subnets.values())
        for index, one in enumerate(self.parts):
            request = protocol.FindTraces(one.name, subnets, one.part.source.name)
            self.parts[index] = replace(one, traces=agent.ask(request, Traces))
        self.layer_traces = {name: one.find_traces(subnets) for name, one in self.layers.items()}


def _update_layer(name: str, layer: LayerCopy) -> str | None:
    try:
        return layer.update()
    except LayerTooLargeError:
        raise VolumeRefusedError(f"the files of {name} have outgrown the limit") from None


def _describe(changes: Mapping[str, str]) -> str:
    places = [f"{path} in {name}" if path else name for name, path in sorted(changes.items())]
    return f"The application never rests: {', '.join(places[:3])} kept changing."


def _explain_size(parts: list[SeededPart], max_bytes: int) -> str:
    limit = f"the limit of a copy, which is {format_size(max_bytes)}"
    if max_bytes < MAX_VOLUME_BYTES:
        limit = f"the {format_size(max_bytes)} for which the engine's disk has room"
    if sum(one.size for one in parts) <= max_bytes:
        return f"with the files in its containers, it is above {limit}"
    return f"it is above {limit}, and most is in {max(parts, key=lambda one: one.size).part}"
