"""What the next `docker compose up` would change. This module does no I/O."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field

from straybit.chaos.errors import TargetError
from straybit.chaos.gaps import Gap

MAX_NAMED_SETTINGS = 4


@dataclass(frozen=True, kw_only=True)
class PatchedFiles:
    """The user's compose files, patched with a fix that straybit suggests for a failed test.

    `paths` pairs each changed file with its patched version. `services` are those that the fix
    changes.
    """

    paths: tuple[tuple[str, str], ...]
    services: tuple[str, ...]


@dataclass(frozen=True, kw_only=True)
class UpdateChoice:
    """The update that the user wants to rehearse: new `images`, or one from a git `revision`.

    If nothing is chosen, the update is what the next `docker compose up` would do.
    """

    images: Mapping[str, str] = field(default_factory=dict)
    revision: str = ""
    patch: PatchedFiles | None = None
    """The patched compose files, which the update reads in place of the user's own."""

    @classmethod
    def parse(cls, images: str, revision: str) -> UpdateChoice:
        """Parse the options that choose an update, with `images` like `web=shop:2,db=postgres:18`.

        Raises TargetError.
        """
        by_service = {}
        for entry in images.replace(",", " ").split():
            service, _, image = entry.partition("=")
            if not (service and image):
                raise TargetError(
                    f"The update to {entry!r} must name a service and an image, as in web=shop:2."
                )
            by_service[service] = image
        return cls(images=by_service, revision=revision.strip())


@dataclass(frozen=True, kw_only=True)
class MountChange:
    """A change in what a service has mounted at the path `point`, as an update makes it.

    `old` and `new` are phrases such as `the volume shop_data`, and empty for no mount.
    """

    point: str
    old: str
    new: str


@dataclass(frozen=True, kw_only=True)
class ServiceChange:
    """A service that an update gives a new container, and what changes for it.

    It has no `old_image` if it has had no container so far. `settings` are phrases such as "another
    `command`", which never quote a value.
    """

    service: str
    old_image: str = ""
    new_image: str
    has_new_image: bool = False
    mounts: Sequence[MountChange] = ()
    settings: Sequence[str] = ()

    def __str__(self) -> str:
        if not self.old_image:
            return f"starts {self.service} for the first time"
        settings = [*(f"another mount at {one.point}" for one in self.mounts), *self.settings]
        parts = settings[:MAX_NAMED_SETTINGS]
        if more := len(settings) - len(parts):
            parts.append(f"{more} more")
        if self.new_image != self.old_image:
            parts.insert(0, f"the image {self.new_image} instead of {self.old_image}")
        elif self.has_new_image:
            parts.insert(0, f"a newer image of {self.new_image}")
        return f"gives {self.service} {', '.join(parts)}"


@dataclass(frozen=True, kw_only=True)
class NextUp:
    """What the next `docker compose up` would change in an application.

    If there are any `gaps`, these `changes` cannot be tried out on a copy. `unstarted` has the
    services without a container, if nothing else would change.
    """

    changes: Sequence[ServiceChange] = ()
    gaps: Sequence[Gap] = ()
    unstarted: Sequence[str] = ()

    def without(self, services: Collection[str]) -> NextUp:
        """Return what `docker compose up` would still change once some services are up to date."""
        changes = [change for change in self.changes if change.service not in services]
        return NextUp(changes=changes, gaps=self.gaps if changes else (), unstarted=self.unstarted)

    def describe(self) -> str:
        """Return a sentence on what the next `docker compose up` would change, if anything."""
        if self.changes:
            return f"The next `up` {'; and it '.join(map(str, self.changes))}."
        sentence = "There is nothing to update: the next `up` would replace no container."
        if self.unstarted:
            sentence += f" Not started, as in your application: {', '.join(self.unstarted)}."
        return sentence
