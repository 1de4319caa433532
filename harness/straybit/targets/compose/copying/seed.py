"""The files of an application at one moment, from which a run fills each of its copies."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager
from dataclasses import replace
from functools import cached_property, partial

import msgspec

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
from straybit.targets.compose.containers.layer import MAX_LISTINGS_AT_ONCE
from straybit.targets.compose.copying.fitting import NoRoomError
from straybit.targets.compose.copying.footprint import DISK_RESERVE_BYTES, MEMORY_RESERVE_BYTES
from straybit.targets.compose.copying.layers import LayerCopy
from straybit.targets.compose.copying.moment import Reading, await_moment
from straybit.targets.compose.copying.mounts import MountPlan, Part, Source, list_uses
from straybit.targets.compose.copying.original import Original
from straybit.targets.compose.copying.selection import SeededPart, Selector
from straybit.targets.compose.copying.sources import existing_sources, open_sources
from straybit.targets.compose.copying.ways_out import find_ways_out, with_borrowers
from straybit.targets.compose.description.description import Description
from straybit.targets.compose.description.mounts import describe_move
from straybit.targets.compose.disks.agent import AgentProcess, VolumeRefusedError
from straybit.waiting import waiting_for
from straybit_faults.disk import copy_protocol as protocol
from straybit_faults.disk.copy_protocol import Change, Room, SourceFacts, Traces

REST_TIMEOUT_S = 20.0
REST_BEFORE_PAUSE_S = 5.0
TRANSFER_TIMEOUT_S = 300
"""Time limit for the engine to list, pack or unpack a layer."""

_PAUSE_UNDO = "pause"


class Seed:
    """A snapshot of an application's files at one moment, from which its copies are filled.

    It is taken on construction, and kept until `close`. `owner` identifies the process that needs
    it: once that has ended, the snapshot may be deleted. Raises TargetError and BackendError.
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
        """The copy of each container's layer, by container."""
        self.layer_traces: dict[str, Traces] = {}
        self.missing: set[Source] = set()
        """The mounted volumes and host paths that the engine does not have."""
        self.left_out: dict[str, str] = {}
        """The services that no copy can have, each with the reason."""
        self.why_empty = ""
        """Why the snapshot lacks the application's data, if it does."""
        self.omitted_files: list[Gap] = []
        """A gap for each mount or writable layer that lacks its largest files."""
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
        """Delete the snapshot of the application's files."""
        self._cleanup.close()

    def abandon(self) -> None:
        """Leave it to another process to delete the snapshot of the application's files."""
        self._guardian.abandon()

    def _plan_removal(self, action: FolderRemoval | Removal) -> None:
        self.removal.append(action)
        self._guardian.set_undo("seed", self.removal)

    def __getstate__(self) -> dict[str, object]:
        """Return the attributes to pickle when a snapshot of files is sent to another process.

        Those are only the public ones, which are enough to fill copies of the application.
        """
        return {name: value for name, value in vars(self).items() if not name.startswith("_")}

    @property
    def size(self) -> int:
        """The total size in bytes of the original's files that each copy gets."""
        return sum(one.size for one in self.parts) + sum(one.size for one in self.layers.values())

    @property
    def has_data(self) -> bool:
        """Whether the copied files include data that the application has written while running."""
        return bool(self.layers) or any(
            one.is_data and (one.size or one.omitted) for one in self.parts
        )

    def moved_points(self, service: str) -> Mapping[str, str]:
        """Map a service's mount points that lead through a symbolic link to their real paths.

        A copy must use the real paths, since some Docker engines otherwise refuse to copy files
        into the container.
        """
        return self.layers[service].moved_points if service in self.layers else {}

    @cached_property
    def hidden_files(self) -> list[str]:
        """A warning for each container folder whose files the next `docker compose up` would lose.

        The files are in the container's writable layer, and the compose file now has a mount there.
        """
        sentences = []
        for name, layer in self.layers.items():
            service = service_of(name)
            mounts = self.original.next_model["services"][service].get("volumes") or ()
            points = [one["target"].rstrip("/") for one in mounts if one["type"] != "tmpfs"]
            for point, count in layer.count_files_below(points).items():
                sentences.append(
                    f"Your next `up` loses {count_of(count, 'file')}: "
                    f"{point} is in the container of {service}, and the compose file now "
                    f"has a mount there. {describe_move(service, point)}."
                )
        return sentences

    def _take(self) -> None:
        original = self.original
        if original.checkout:
            self._plan_removal(FolderRemoval(str(original.checkout)))
        uses = list_uses(original.model, original.containers)
        uses += [use for use in list_uses(original.next_model, {}) if use not in uses]
        sources = list(dict.fromkeys(use.source for use in uses))
        candidates = existing_sources(self._engine, sources)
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
            try:
                self._select({names[part.source]: part for part in existing}, agent)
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
            updated = self.original.next_model["services"][name]
            reasons = [
                *find_ways_out(service),
                *find_ways_out(updated),
                self.plan.ways_out.get(name),
            ]
            if reason := next(filter(None, reasons), ""):
                yield name, f"{reason}, so it could get out of the copy"
        for name in self.original.wanted:
            if name not in services:
                yield name, "the compose file does not have it"

    # -- what fits ---------------------------------------------------------------------------------

    def _select(self, parts: Mapping[str, Part], agent: AgentProcess) -> None:
        room = agent.ask(protocol.MeasureRoom(), Room)
        self._require_reserves(room)
        folder = make_folder("seed", self._owner)
        self._plan_removal(FolderRemoval(str(folder)))
        selector = Selector(
            original=self.original,
            engine=self._engine,
            agent=agent,
            containers=list(self._containers_with_layers()),
            kept={service: one.keep for service, one in self._description.own_data.items()},
            folder=folder,
            room=room.disk - DISK_RESERVE_BYTES,
        )
        selection = selector.select(parts)
        self.parts, self.layers = selection.parts, selection.layers
        self.omitted_files, self.why_empty = selection.omitted_files, selection.why_empty
        with_settings = (one for one in self.parts if one.size and not one.is_data)
        self.plan.with_settings = {one.part.source for one in with_settings}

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

    def _containers_with_layers(self) -> Iterator[str]:
        for name, container in self.original.containers.items():
            has_run = container.state.status != "created"
            service = service_of(name)
            if has_run and service in self.original.wanted and service not in self.left_out:
                yield name

    # -- one moment --------------------------------------------------------------------------------

    def _copy_one_moment(self, agent: AgentProcess) -> None:
        readings: dict[str, Reading] = {}
        for one in self.parts:
            request = protocol.MirrorPart(
                name=one.name,
                excluded=one.part.excluded,
                omitted=one.omitted,
                disposables=one.disposables,
                reserve_bytes=DISK_RESERVE_BYTES,
            )
            agent.do(request, size=one.size)
            readings[one.name] = partial(_read_part, agent, one)
        for name, layer in self.layers.items():
            readings[name] = partial(_read_layer, name, layer.read_all)
        list_quick = partial(self._list_quick_readings, agent)
        find_moment = partial(await_moment, readings, list_quick, at_once=MAX_LISTINGS_AT_ONCE)

        timeout_s = REST_BEFORE_PAUSE_S if self._description.may_pause else REST_TIMEOUT_S
        with waiting_for("a moment in which the application's files rest", timeout_s):
            changes = find_moment(timeout_s)
        if changes and self._description.may_pause and self.original.running:
            self._say("Pausing your containers for the last pass, because they never rest.")
            with self._pausing():
                changes = find_moment(timeout_s)
            if changes:
                raise TargetError(
                    f"{self._describe(changes)} Another program writes there. Stop it."
                )
        if changes:
            raise TargetError(
                f"{self._describe(changes)} "
                "A copy must be of one moment, so stop what writes there. "
                "Or let straybit pause your containers for the last pass, with `may_pause: true` "
                "in x-straybit, or with `straybit init --may-pause`. A paused container counts as "
                "unhealthy until its next health check."
            )

    def _list_quick_readings(self, agent: AgentProcess) -> dict[str, Reading]:
        readings: dict[str, Reading] = {"": partial(_read_busy, agent, self.size)}
        for name, layer in self.layers.items():
            for file in layer.growing:
                read = partial(layer.read_growing, file)
                readings[f"{name}:{file}"] = partial(_read_layer, name, read)
        return readings

    def _describe(self, changes: Mapping[str, Change]) -> str:
        names = {one.name: str(one.part) for one in self.parts}
        names |= {name: f"the container of {name}" for name in self.layers}
        places = sorted(
            " in ".join(filter(None, [change.path, names[change.part]]))
            for change in changes.values()
        )
        return f"The application never rests: {', '.join(places[:3])} kept changing."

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


def _read_part(agent: AgentProcess, one: SeededPart, is_strict: bool) -> Change | None:
    return _ask_for_change(agent, protocol.ReadPart(one.name, is_strict), one.size)


def _read_busy(agent: AgentProcess, size: int, is_strict: bool) -> Change | None:
    return _ask_for_change(agent, protocol.ReadBusy(is_strict), size)


def _ask_for_change(agent: AgentProcess, request: protocol.CopyRequest, size: int) -> Change | None:
    result = agent.do(request, size=size)
    return None if result is None else msgspec.convert(result, Change)


def _read_layer(name: str, read: Reading, is_strict: bool) -> Change | None:
    try:
        change = read(is_strict)
    except NoRoomError:
        raise VolumeRefusedError(f"the files of {name} have outgrown the disk") from None
    return change and msgspec.structs.replace(change, part=name)
