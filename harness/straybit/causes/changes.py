"""The changes to a compose file that a remedy can ask for, and the steps that keep the data.

A change is never free YAML, so a program can apply it. A remedy's sentences quote these records.
"""

from __future__ import annotations

import itertools
import json
from collections.abc import Collection, Iterator, Sequence

import msgspec

from straybit.quoting.dollars import escape_dollars


class RestartPolicy(msgspec.Struct, frozen=True, tag="restart"):
    """A `restart` policy for a service, instead of any that it has."""

    service: str
    policy: str = "unless-stopped"

    @property
    def setting(self) -> str:
        """The line in the service."""
        return f"restart: {self.policy}"


class NamedVolume(msgspec.Struct, frozen=True, tag="volume"):
    """A volume of this `name`, at a mount `point` of a service.

    `existing` is the engine's name for the anonymous volume there, which the new entry adopts.
    """

    service: str
    point: str
    name: str
    existing: str = ""
    replaces_tmpfs: bool = False


class HostName(msgspec.Struct, frozen=True, tag="hostname"):
    """A host name that each new container of a service gets."""

    service: str
    name: str

    @property
    def setting(self) -> str:
        """The line in the service."""
        return f"hostname: {_as_yaml(self.name)}"


class InitProcess(msgspec.Struct, frozen=True, tag="init"):
    """The engine's init as PID 1 of a service, so that its program gets signals."""

    service: str

    @property
    def setting(self) -> str:
        """The line in the service."""
        return "init: true"


class Dependency(msgspec.Struct, frozen=True, tag="depends_on"):
    """An entry in `depends_on`. With `restarts`, an update of `needed` restarts the service."""

    service: str
    needed: str
    condition: str
    restarts: bool = False

    @property
    def setting(self) -> str:
        """The line in the service."""
        restart = ", restart: true" if self.restarts else ""
        return f"depends_on: {{{self.needed}: {{condition: {self.condition}{restart}}}}}"


class Tmpfs(msgspec.Struct, frozen=True, tag="tmpfs"):
    """A folder of a service that is empty at each start."""

    service: str
    point: str

    @property
    def setting(self) -> str:
        """The line in the service."""
        return f"tmpfs: {_as_yaml([self.point])}"


class PinnedImage(msgspec.Struct, frozen=True, tag="image"):
    """An `image` with a tag that does not move to another major version."""

    service: str
    image: str

    @property
    def setting(self) -> str:
        """The line in the service."""
        return f"image: {_as_yaml(self.image)}"


class StoreFlag(msgspec.Struct, frozen=True, tag="flag"):
    """More `arguments` for the command of a store's server, which is one of the `programs`."""

    service: str
    arguments: tuple[str, ...]
    programs: tuple[str, ...] = ()

    @property
    def setting(self) -> str:
        """The line in the service. The dots stand for its present command."""
        return f"command: ... {' '.join(self.arguments)}"


Change = (
    RestartPolicy
    | NamedVolume
    | HostName
    | InitProcess
    | Dependency
    | Tmpfs
    | PinnedImage
    | StoreFlag
)


class CarryFolder(msgspec.Struct, frozen=True, tag="carry"):
    """Save what a folder has outside volumes, and put it into the service's new containers."""

    service: str
    path: str


class StoreCommand(msgspec.Struct, frozen=True, tag="command"):
    """Send a `command` to the running server, and wait until `query` returns all of `until`."""

    service: str
    command: str
    query: str = ""
    until: tuple[str, ...] = ()


KeepingStep = CarryFolder | StoreCommand
"""What must happen before the `up` that applies the changes, or else that loses data."""


def free_name(stem: str, taken: Collection[str]) -> str:
    """Return a name for a volume: the stem, with a number if that is taken."""
    numbered = (f"{stem}-{number}" for number in itertools.count(2))
    return next(name for name in itertools.chain([stem], numbered) if name not in taken)


def list_additions(changes: Sequence[Change]) -> Iterator[str]:
    """Yield the lines of YAML that add some changes to a compose file."""
    volumes = [change for change in changes if isinstance(change, NamedVolume)]
    others = [change for change in changes if not isinstance(change, NamedVolume)]
    yield "services:"
    for service in dict.fromkeys(change.service for change in changes):
        yield f"  {service}:"
        yield from (f"    {one.setting}" for one in others if one.service == service)
        if mounts := [f"{one.name}:{one.point}" for one in volumes if one.service == service]:
            yield f"    volumes: {_as_yaml(mounts)}"
    if volumes:
        yield "volumes:"
    for one in volumes:
        settings = f" {{external: true, name: {_as_yaml(one.existing)}}}" if one.existing else ""
        yield f"  {one.name}:{settings}"


def _as_yaml(value: str | Sequence[str]) -> str:
    return escape_dollars(json.dumps(value, ensure_ascii=False))
