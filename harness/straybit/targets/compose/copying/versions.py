"""The two versions of an application: as it is, and as its next `up` would make it.

Both are models with the same services, so that one copy can go from one to the other.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from copy import deepcopy
from dataclasses import dataclass, field
from typing import Any

from straybit.backends.containers.details import ContainerDetails, parse_details
from straybit.backends.containers.engine import Engine
from straybit.backends.containers.images import find_image
from straybit.chaos.errors import TargetError
from straybit.quoting import gate
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.next_up import MountChange
from straybit.targets.compose.copying import created_settings
from straybit.targets.compose.copying.config_hashes import Match, match_containers
from straybit.targets.compose.copying.created_mounts import (
    VolumeKeys,
    list_changed_mounts,
    mounts_as_created,
)
from straybit.targets.compose.copying.hooks import with_hooks
from straybit.targets.compose.copying.images import (
    build_image,
    name_image,
    pull_missing,
)
from straybit.targets.compose.copying.keys import require_known_keys
from straybit.targets.compose.copying.revision import Revision
from straybit.targets.compose.description.links import Model
from straybit_faults.names import suggest_alternatives

OTHER_SETTING = "another setting, such as a port or a label"
_SECTIONS = ("services", "networks", "volumes", "configs", "secrets")
_NOT_HASHED = ("image", "build", "pull_policy", "depends_on", "profiles", "scale", "develop")
"""The keys that give a service no new container. The image does, but is compared by its id."""


@dataclass(frozen=True, kw_only=True)
class Versions:
    """An application's compose configuration as it is now, and after the next `docker compose up`.

    `first_services` are the services that `docker compose up` starts in the `present` version.
    `matches` says for each service with a container whether its settings are unchanged, so that
    compose would keep that container.
    """

    present: Model
    next: Model
    first_services: tuple[str, ...]
    matches: Mapping[str, Match] = field(default_factory=dict)

    def list_changed_mounts(self, service: str) -> list[MountChange]:
        """Return the mounts of a service that the next `docker compose up` would change."""
        old, new = self.present["services"][service], self.next["services"][service]
        return list(list_changed_mounts(old, new, self.next["volumes"]))

    def list_changed_settings(self, service: str) -> list[str]:
        """Describe each setting of a service, except mounts, that the next update would change."""
        match = self.matches.get(service, Match.UNKNOWN)
        phrases = [] if match is Match.SAME else list(self._compare(service))
        is_unexplained = match is Match.CHANGED and not self.list_changed_mounts(service)
        return phrases or ([OTHER_SETTING] if is_unexplained else [])

    def _compare(self, service: str) -> Iterator[str]:
        old, new = self.present["services"][service], self.next["services"][service]
        variables = created_settings.list_changed_variables(old, new)
        yield from (f"another value of {name}" for name in variables)
        for key in sorted({*old, *new}.difference(_NOT_HASHED, ["volumes", "environment"])):
            if _resolve(self.present, old, key) != _resolve(self.next, new, key):
                yield f"another `{key}`"


def _resolve(model: Model, service: Model, key: str) -> object:
    """Return a setting of a compose service, with its `configs` and `secrets` declarations.

    That way, comparing two such values also finds a change in a top-level declaration.
    """
    if key in ("configs", "secrets"):
        return [(grant, model[key].get(grant["source"])) for grant in service.get(key) or ()]
    return service.get(key) or None


def with_images(model: Model, images: Mapping[str, str]) -> Model:
    """Return a compose configuration with the image of each service in `images` replaced.

    Raises TargetError for an unknown service.
    """
    services = dict(model["services"])
    for name, image in images.items():
        if name not in services:
            suggestion = suggest_alternatives(name, list(services), "there are")
            raise TargetError(f"There is no service {name!r} to update; {suggestion}")
        settings = {key: value for key, value in services[name].items() if key != "build"}
        services[name] = {**settings, "image": image}
    return {**model, "services": services}


def from_containers(
    application: Application,
    written: Model,
    containers: Mapping[str, ContainerDetails],
    newer: Model,
) -> Versions:
    """Return an application's compose configurations before and after an update.

    The first is reconstructed from its existing containers. `written` is what the compose files
    say, and `newer` is the configuration to update to.
    """
    containers = {name: one for name, one in containers.items() if name in written["services"]}
    matches = match_containers(application, written, containers) if containers else {}
    volumes = VolumeKeys({**(written.get("volumes") or {}), **(newer.get("volumes") or {})})
    services = dict(written["services"])
    for name, container in containers.items():
        is_same = matches[name] is Match.SAME
        services[name] = _as_created(
            services[name], container, application.engine, volumes, is_same=is_same
        )
    return Versions(
        present={**written, "services": services, "volumes": volumes.declared},
        next={**newer, "volumes": volumes.declared},
        first_services=tuple(application.model["services"]),
        matches=matches,
    )


def _as_created(
    service: Model,
    container: ContainerDetails,
    engine: Engine,
    volumes: VolumeKeys,
    *,
    is_same: bool,
) -> Model:
    """Return a service's compose definition, changed to match its existing container.

    `is_same` means that compose finds the settings unchanged. Differences in them then come from
    Docker itself, and are ignored.
    """
    image = find_image(engine, container.image).get("Config")
    if is_same or image is None:  # without its defaults, no other setting can be compared
        settings = created_settings.policy_as_created(service, container)
    else:
        defaults = parse_details({"Config": image}).config
        settings = created_settings.settings_as_created(service, container, defaults)
        gate.learn_environment(container.config.environment.items())

    declared = service.get("volumes") or []
    image = image or find_image(engine, container.config.image).get("Config") or {}
    mounts = mounts_as_created(service, container, image, volumes)
    has_other_data = any(one not in declared and not one.get("read_only") for one in mounts)
    changed = {
        **service,
        **settings,
        "volumes": mounts if has_other_data or not is_same else declared,
    }
    return {key: value for key, value in changed.items() if value is not None}


def from_revision(
    application: Application, newer: Model, revision: Revision, say: Callable[[str], None]
) -> Versions:
    """Return the compose configurations before and after an update from a git revision.

    `newer` is the configuration to update to. The images that have changed are built.
    """
    earlier = revision.read_model(newer)
    require_known_keys(earlier)
    first = [
        name
        for name, service in earlier["services"].items()
        if not service.get("profiles") or name in application.model["services"]
    ]
    volumes = VolumeKeys(newer.get("volumes") or {})
    _rename_volumes(earlier, volumes)
    present, following = _merge(newer, earlier), _merge(earlier, newer)
    present["volumes"] = following["volumes"] = volumes.declared

    versions = Versions(present=present, next=following, first_services=tuple(first))
    _fetch_images(application, versions, say)
    return versions


def _fetch_images(application: Application, versions: Versions, say: Callable[[str], None]) -> None:
    """Pull or build the images that an application needs before and after an update.

    If a service's `build` has changed, each of its two images gets a name from straybit.
    """
    sides = [
        ("before", versions.present, versions.first_services),
        ("after", versions.next, application.model["services"]),
    ]
    for tag, model, names in sides:
        for name in sorted(names, key=lambda name: "build" not in model["services"][name]):
            service = model["services"][name]
            builds = [
                one["services"][name].get("build") for one in (versions.present, versions.next)
            ]
            if "build" not in service:
                pull_missing(application.engine, [name_image(model, name)], say)
            elif builds[0] != builds[1] or name not in versions.first_services:
                _rename_image(model, name, f"straybit-{application.project}-{name}:{tag}".lower())
                build_image(model, name, say)
            elif not find_image(application.engine, name_image(model, name)):
                build_image(model, name, say)


def _rename_image(model: Model, built: str, image: str) -> None:
    """Rename the image that a service builds, also in the services that use it.

    A job or a worker may use the image that another service builds.
    """
    old_image = name_image(model, built)
    for name, service in model["services"].items():
        if name == built or ("build" not in service and service.get("image") == old_image):
            service["image"] = image


def _merge(fallback: Model, chosen: Model) -> dict[str, Any]:
    """Return a compose configuration, plus the services and volumes that only another one has.

    `chosen` and `fallback` are an application's versions before and after an update, in either
    order. A service that only `fallback` has is not started, or else keeps running as an orphan.
    """
    sections = {key: {**(fallback.get(key) or {}), **(chosen.get(key) or {})} for key in _SECTIONS}
    return deepcopy({**chosen, **sections})


def _rename_volumes(earlier: Model, volumes: VolumeKeys) -> None:
    """Make an older compose configuration name each volume by the key that the newer one uses."""
    containers = (one for service in earlier["services"].values() for one in with_hooks(service))
    for mount in (mount for one in containers for mount in one.get("volumes") or ()):
        if mount["type"] == "volume" and (key := mount.get("source")):
            volume = earlier["volumes"][key]
            if not volumes.find(volume["name"]):
                volumes.declared.setdefault(key, volume)
            mount["source"] = volumes.declare(volume["name"])
