"""Which of a user's containers can be stopped without destroying anything."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass

from straybit.backends.containers.bindings import PortBinding
from straybit.backends.containers.containers import service_of
from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.namespaces import is_guest_of
from straybit.backends.containers.owner import RUN
from straybit.backends.containers.ports import PortKeeper
from straybit.inputs import advice
from straybit.targets.compose.containers.group import STARTED, ContainerGroup


@dataclass(frozen=True, kw_only=True)
class StopEffects:
    """The side effects of stopping a container, such as losing its tmpfs or its published ports.

    `guests` are the application's containers that share its Linux namespaces, and `outsiders` are
    any other containers that do.
    """

    is_removed: bool = False
    empties_tmpfs: bool = False
    lost_ports: Sequence[PortBinding] = ()
    guests: Sequence[str] = ()
    outsiders: Sequence[str] = ()


@dataclass(frozen=True)
class StopRefusal:
    """Why straybit refuses to stop a container, and advice for the user.

    The `reason` is worded so that it can follow "because".
    """

    reason: str
    advice: str


@dataclass(frozen=True)
class StopRules:
    """Decides which containers straybit may stop without destroying anything of the user's.

    `effects` says what stopping each would do. `may_restart` is as in `Description`.
    """

    effects: Mapping[str, StopEffects]
    may_restart: Collection[str] = ()

    def with_guests(self, names: Iterable[str]) -> list[str]:
        """Return the given containers, each followed by those that share its Linux namespaces."""
        ordered: list[str] = []
        for name in names:
            group = [name, *self.with_guests(self.effects[name].guests)]
            ordered = [earlier for earlier in ordered if earlier not in group] + group
        return ordered

    def refusal(self, names: Collection[str]) -> StopRefusal | None:
        """Return why these containers must not be stopped, or None if they may."""
        for name in self.with_guests(names):
            subject = name if name in names else f"{name}, which shares its namespaces,"
            if refusal := self._refusal_for(name, subject):
                return refusal
        return None

    def _refusal_for(self, name: str, subject: str) -> StopRefusal | None:
        effects = self.effects[name]
        if effects.is_removed:
            return StopRefusal(
                f"{subject} was started with --rm, so the engine would delete it and its data",
                "Start it without --rm",
            )
        if effects.outsiders:
            return StopRefusal(
                f"{effects.outsiders[0]} uses the namespaces of {name}, and would lose them",
                "Stop that container, or make it part of the application",
            )
        service = service_of(name)
        if service in self.may_restart:
            return None
        permission = advice.permission("may_restart", [service])
        if effects.empties_tmpfs:
            return StopRefusal(
                f"{subject} would lose the files in its tmpfs", f"Allow that {permission}"
            )
        if effects.lost_ports:
            return StopRefusal(
                f"{subject} would publish {effects.lost_ports[0]} at another port, "
                "and straybit can only keep TCP ports on this machine's loopback",
                f"Publish it at a fixed port, or allow the move {permission}",
            )
        return None


def find_stop_effects(
    application: ContainerGroup,
    members: Mapping[str, ContainerDetails],
    ports: Mapping[str, PortKeeper],
) -> dict[str, StopEffects]:
    """Return for each of an application's containers what stopping it would destroy or affect.

    Raises EngineError.
    """
    others = _other_containers(application, {details.id for details in members.values()})
    running = {name: details for name, details in members.items() if details.state.running}
    effects = {}
    for name, details in members.items():
        effects[name] = StopEffects(
            is_removed=details.host_config.auto_remove,
            empties_tmpfs=application.has_tmpfs(details),
            lost_ports=ports[name].lost_by_restart(),
            guests=_guests_among(running, details),
            outsiders=_guests_among(others, details),
        )
    return effects


def _guests_among(containers: Mapping[str, ContainerDetails], owner: ContainerDetails) -> list[str]:
    return [name for name, details in containers.items() if is_guest_of(details, owner)]


def _other_containers(
    application: ContainerGroup, ids: Collection[str]
) -> dict[str, ContainerDetails]:
    """Return Docker's started containers that are neither straybit's own nor among `ids`."""
    others = {}
    for summary in application.engine.containers():
        if summary.id in ids or RUN in summary.labels or summary.state not in STARTED:
            continue
        if details := application.inspect(summary.id):
            others[details.name] = details
    return others
