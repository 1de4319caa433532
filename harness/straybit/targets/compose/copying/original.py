"""Read the original's configuration, containers and images once. Nothing here changes it."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from functools import cached_property
from pathlib import Path
from typing import Any

from straybit.backends.containers.containers import service_of
from straybit.backends.containers.details import Config, ContainerDetails, parse_details
from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.images import find_image
from straybit.chaos.errors import TargetError
from straybit.stores.facts import KnownStore
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.next_up import NextUp
from straybit.targets.compose.containers.patched import PatchedApplication
from straybit.targets.compose.containers.programs import command_lines, guess_store
from straybit.targets.compose.copying.contents import find_content_variables
from straybit.targets.compose.copying.images import name_image, pull_missing
from straybit.targets.compose.copying.keys import require_known_keys
from straybit.targets.compose.copying.linked_sources import follow_inner_links
from straybit.targets.compose.copying.measuring import measure_usage
from straybit.targets.compose.copying.pending import PendingChanges
from straybit.targets.compose.copying.revision import Revision
from straybit.targets.compose.copying.versions import (
    Versions,
    from_containers,
    from_revision,
    with_images,
)
from straybit.targets.compose.copying.ways_out import lenders_of
from straybit.targets.compose.description.links import Model


class Original:
    """The user's application as it is now, and as the next `docker compose up` would make it.

    `model` is the compose configuration that its containers were created with, and `next_model` the
    one in its compose files now. Both include the services of inactive profiles.

    To test an update from an earlier git revision, pass `checkout`: an empty folder that exists for
    as long as this object is used. Raises EngineError and TargetError.
    """

    def __init__(
        self,
        application: Application,
        say: Callable[[str], None],
        *,
        checkout: Path | None = None,
    ) -> None:
        self.application = application
        self.checkout = checkout
        self._engine = application.engine
        self.containers = {
            name: details
            for name, summary in application.by_name().items()
            if (details := application.inspect(summary.id))
        }
        self.running = {name: one for name, one in self.containers.items() if one.state.running}
        self._versions = self._read_versions(say)
        self.model = follow_inner_links(self._versions.present)
        self.next_model = follow_inner_links(self._versions.next)
        self.first_services = self._versions.first_services
        """The services that `up` would start if the application had no containers."""
        self.content_variables = find_content_variables(application, self.model, self.containers)
        self.next_up = self._find_next_up()

    @property
    def _first_containers(self) -> dict[str, ContainerDetails]:
        return {
            service_of(name): one for name, one in sorted(self.containers.items(), reverse=True)
        }

    def _read_versions(self, say: Callable[[str], None]) -> Versions:
        application, choice = self.application, self.application.update
        written = newer = _read_model(application)
        require_known_keys(written)
        if choice.patch:
            newer = _read_model(PatchedApplication(application, choice.patch))
        newer = with_images(newer, choice.images)
        if self.checkout is None:
            pull_missing(self._engine, choice.images.values(), say)
            return from_containers(application, written, self._first_containers, newer)
        if self.containers:
            raise TargetError(
                f"An update from {choice.revision} begins without containers, but "
                f"{application.project} has some. Their own update is tested without that option. "
                "To start anew beside them, set COMPOSE_PROJECT_NAME to another name."
            )
        revision = Revision(application, choice.revision, self.checkout)
        return from_revision(application, newer, revision, say)

    def _find_next_up(self) -> NextUp:
        containers = self._first_containers
        with_jobs = self.with_jobs(self.wanted, self.model, among=self.model["services"])
        started = [name for name in with_jobs if name in containers or name in self.wanted]
        active = self.application.model["services"].keys() & self.model["services"].keys()
        new = sorted(active.difference(containers, started))
        return PendingChanges(self._engine, self._versions, containers).find(started, new)

    @cached_property
    def wanted(self) -> list[str]:
        """The original's running services, or else those that `docker compose up` would start."""
        services = self.model["services"]
        names = list(map(service_of, self.running)) or list(self.first_services)
        for name in names:
            names += [one for one in lenders_of(services.get(name, {})) if one not in names]
        return sorted(set(names))

    def with_jobs(
        self, services: Collection[str], model: Model, *, among: Collection[str]
    ) -> list[str]:
        """Return the given services, plus the others that `docker compose up` would run.

        Those are their dependencies, and the one-off jobs that have finished.
        """
        settings = model["services"]
        stopped = (name for name, one in self.containers.items() if one.state.status == "exited")
        finished = (
            service_of(name) for name in stopped if not self.containers[name].state.exit_code
        )
        names = [
            *services,
            *(name for name in finished if name in self.application.model["services"]),
        ]
        names = [name for name in dict.fromkeys(names) if name in among]
        for name in names:
            needed = settings[name].get("depends_on") or ()
            names += [other for other in needed if other in among and other not in names]
        return sorted(names)

    def replicas_of(self, service: str) -> list[str]:
        """Return the names of a service's containers."""
        return [name for name in self.containers if service_of(name) == service]

    # -- images ------------------------------------------------------------------------------------

    def _image_of(self, service: str) -> str:
        """Return the image that a service runs or would run; by its id, if the tag has moved."""
        if (container := self.containers.get(service)) is None:
            return name_image(self.model, service)
        name = container.config.image
        has_moved = find_image(self._engine, name).get("Id") != container.image
        is_there = has_moved and find_image(self._engine, container.image)
        return container.image if is_there else name

    @cached_property
    def images(self) -> dict[str, str]:
        """The Docker image that each service of the original runs, or would run."""
        return {service: self._image_of(service) for service in self.model["services"]}

    @cached_property
    def next_images(self) -> dict[str, str]:
        """The Docker image that each service would run after the next `docker compose up`."""
        return self.images | {one.service: one.new_image for one in self.next_up.changes}

    @cached_property
    def image_configs(self) -> dict[str, Mapping[str, Any]]:
        """The `Config` of each service's image. It is empty if the engine lacks the image."""
        return self._read_configs(self.images)

    @cached_property
    def next_image_configs(self) -> dict[str, Mapping[str, Any]]:
        """The `Config` section of each service's image after the next `docker compose up`."""
        return self._read_configs(self.next_images)

    def _read_configs(self, images: Mapping[str, str]) -> dict[str, Mapping[str, Any]]:
        replies = {image: find_image(self._engine, image) for image in set(images.values())}
        return {service: replies[image].get("Config") or {} for service, image in images.items()}

    @cached_property
    def stores(self) -> dict[str, KnownStore]:
        """The known store, such as PostgreSQL, that each service probably runs, if any."""
        guesses = {service: self._guess_store(service) for service in self.model["services"]}
        return {service: store for service, store in guesses.items() if store}

    def _guess_store(self, service: str) -> KnownStore | None:
        if container := self.running.get(service):
            return guess_store(container, command_lines(self._engine, container))
        settings = self.model["services"][service]
        defaults = parse_details({"Config": self.image_configs[service]}).config
        config = Config(
            image=settings.get("image", ""),
            entrypoint=tuple(settings.get("entrypoint") or ()) or defaults.entrypoint,
            cmd=tuple(settings.get("command") or ()) or defaults.cmd,
        )
        return guess_store(ContainerDetails(config=config))

    # -- networks and memory -----------------------------------------------------------------------

    @cached_property
    def subnets(self) -> dict[str, str]:
        """The IPv4 subnet of each network in the compose file that has or declares one."""
        listed = self._engine.ask(lambda api: api.networks(), "networks cannot be listed")
        ranges = {one["Name"]: (one.get("IPAM") or {}).get("Config") or () for one in listed}
        subnets = {}
        for key, network in (self.model.get("networks") or {}).items():
            declared = (network.get("ipam") or {}).get("config") or ()
            candidates = [one.get("subnet") for one in declared]
            candidates += [one.get("Subnet") for one in ranges.get(network.get("name"), ())]
            if ipv4 := [subnet for subnet in candidates if subnet and ":" not in subnet]:
                subnets[key] = ipv4[0]
        return subnets

    def addresses_of(self, name: str) -> dict[str, str]:
        """Return a container's IPv4 address in each network of the compose file."""
        places = self.containers[name].network_settings.networks
        addresses = {}
        for key, network in (self.model.get("networks") or {}).items():
            if (place := places.get(network.get("name"))) and place.ipv4_address:
                addresses[key] = place.ipv4_address
        return addresses

    def memory_bytes(self) -> int:
        """Return the memory that the original's running containers use, without the page cache."""
        return measure_usage(self._engine, (one.id for one in self.running.values())).memory


def _read_model(application: Application) -> Model:
    model = application.model
    if not any(model["services"].values()):
        raise TargetError(
            "The compose file cannot be read without the variables with which the application "
            "was started. A copy needs them, too, so set them. `docker compose config` "
            "names the first."
        )
    with suppress(EngineError):  # a service with a profile may need a file that is missing
        model = application.model_with_profiles()
    return {**model, "services": {name: one for name, one in model["services"].items() if one}}
