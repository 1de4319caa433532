"""Find what the next `up` would change in an application, and whether a copy can follow."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass

from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.engine import Engine
from straybit.backends.containers.images import find_image
from straybit.chaos.gaps import Gap
from straybit.targets.compose.containers.next_up import NextUp, ServiceChange
from straybit.targets.compose.copying.images import name_image
from straybit.targets.compose.copying.versions import Versions


@dataclass(frozen=True)
class PendingChanges:
    """Finds what the next `docker compose up` would change. Methods raise EngineError.

    `containers` has one container of each service that has any.
    """

    engine: Engine
    versions: Versions
    containers: Mapping[str, ContainerDetails]

    def find(self, started: Collection[str], new: Collection[str]) -> NextUp:
        """Return what the next `docker compose up` would change in the `started` services.

        It would also start the `new` services, which have never run. If nothing else changes, that
        does not count as a change, since the user may never want to start them.
        """
        changes = list(filter(None, map(self._compare, started)))
        if not changes:
            return NextUp(unstarted=tuple(new))
        model = self.versions.next
        changes += [ServiceChange(service=one, new_image=name_image(model, one)) for one in new]
        gaps = [gap for change in changes for gap in self._find_gaps(change)]
        return NextUp(changes=tuple(changes), gaps=tuple(gaps))

    def _compare(self, service: str) -> ServiceChange | None:
        new_image = name_image(self.versions.next, service)
        new_id = self._id_of(new_image)
        if container := self.containers.get(service):
            old_image, old_id = container.config.image, container.image
            if _without_defaults(old_image) == _without_defaults(new_image):
                old_image = new_image
        else:
            old_image = name_image(self.versions.present, service)
            old_id = self._id_of(old_image)
        settings = self.versions.list_changed_settings(service)
        mounts = self.versions.list_changed_mounts(service)
        if old_id == new_id and old_image == new_image and not (settings or mounts):
            return None
        return ServiceChange(
            service=service,
            old_image=old_image,
            new_image=new_image,
            has_new_image=old_id != new_id,
            mounts=tuple(mounts),
            settings=tuple(settings),
        )

    def _id_of(self, image: str) -> str:
        return str(find_image(self.engine, image).get("Id", ""))

    def _find_gaps(self, change: ServiceChange) -> Iterator[Gap]:
        service, container = change.service, self.containers.get(change.service)
        is_started_anyway = container is None and change.old_image == change.new_image
        if container and not self._id_of(container.image):
            reason = f"the engine no longer has the image that {service} runs"
        elif not (is_started_anyway or self._id_of(change.new_image)):
            verb = "build" if "build" in self.versions.next["services"][service] else "pull"
            reason = (
                f"the engine lacks {change.new_image}, and straybit does not {verb} it unasked. "
                f"Run `docker compose {verb} {service}`"
            )
        else:
            return
        yield Gap(f"image:{service}", f"The next `up` is not tested, because {reason}.")


def _without_defaults(image: str) -> str:
    """Return an image's name without the default registry and tag, which Podman reports."""
    for prefix in ("localhost/", "docker.io/", "library/"):
        image = image.removeprefix(prefix)
    return image.removesuffix(":latest")
