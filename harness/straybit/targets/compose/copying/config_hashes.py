"""Ask compose whether its files still describe a container, as `up` does."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from enum import Enum, auto

from straybit.backends.containers.details import ContainerDetails
from straybit.backends.containers.engine import EngineError
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.copying.ways_out import lenders_of
from straybit.targets.compose.description.asking import ask_about_model
from straybit.targets.compose.description.links import Model

_HASH = "com.docker.compose.config-hash"
_LIST_HASHES = ("--profile=*", "config", "--hash=*")
_VERSION = "com.docker.compose.version"


class Match(Enum):
    """Whether a service's settings in the compose file still match its existing container."""

    SAME = auto()
    CHANGED = auto()
    UNKNOWN = auto()


def match_containers(
    application: Application, model: Model, containers: Mapping[str, ContainerDetails]
) -> dict[str, Match]:
    """Return for each service whether its container still matches the compose files.

    `model` is the parsed content of those files.
    """
    matches = dict.fromkeys(containers, Match.UNKNOWN)
    with suppress(EngineError):  # the settings are then compared one by one
        _note_same(application.ask_compose(*_LIST_HASHES), containers, matches)
        if Match.UNKNOWN not in matches.values():
            return matches
        with_old_images = _with_images_of(containers, model)
        # For `--hash`, some versions leave out the variables of an `env_file`.
        _note_same(ask_about_model(with_old_images, *_LIST_HASHES), containers, matches)
        version = application.ask_compose("version", "--short").strip()
        for service, container in containers.items():
            is_same_version = container.config.labels.get(_VERSION) in ("", version)
            is_comparable = _is_comparable(model["services"][service], container)
            if matches[service] is Match.UNKNOWN and is_same_version and is_comparable:
                matches[service] = Match.CHANGED
    return matches


def _with_images_of(containers: Mapping[str, ContainerDetails], model: Model) -> Model:
    """Return a compose configuration with the image names that the existing containers have.

    The name of the image is part of compose's configuration hash, but should not count as a changed
    setting.
    """
    services = dict(model["services"])
    for name, container in containers.items():
        if "image" in services[name]:
            services[name] = {**services[name], "image": container.config.image}
    return {**model, "services": services}


def _note_same(
    output: str, containers: Mapping[str, ContainerDetails], matches: dict[str, Match]
) -> None:
    hashes = dict(line.split() for line in output.splitlines() if len(line.split()) == 2)
    for service, container in containers.items():
        if container.config.labels.get(_HASH, "") == hashes.get(service):
            matches[service] = Match.SAME


def _is_comparable(service: Model, container: ContainerDetails) -> bool:
    """Return whether compose's configuration hash reliably shows a change in a service's settings.

    The hash may also differ for other reasons. `docker compose up` includes the ids of other
    containers in it, and variables that were set only for that command.
    """
    actual = container.config.environment
    written = service.get("environment") or {}
    lacks_value = any(actual.get(name) for name, value in written.items() if not value)
    return not (lacks_value or lenders_of(service))
