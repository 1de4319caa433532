"""What an application runs, read once. Nothing here changes it."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from functools import cached_property, partial
from typing import Any

from docker import APIClient

from straybit.backends.containers.containers import service_of
from straybit.backends.containers.details import Config, ContainerDetails, parse_details
from straybit.backends.containers.engine import EngineError
from straybit.chaos.errors import TargetError
from straybit.chaos.gaps import Gap
from straybit.stores.facts import KnownStore
from straybit.targets.compose.containers.application import Application
from straybit.targets.compose.containers.programs import command_lines, guess_store
from straybit.targets.compose.copying.contents import find_content_variables
from straybit.targets.compose.copying.keys import require_known_keys
from straybit.targets.compose.copying.linked_sources import follow_inner_links
from straybit.targets.compose.copying.measuring import measure_usage
from straybit.targets.compose.copying.other_mounts import find_other_mounts
from straybit.targets.compose.copying.ways_out import lenders_of
from straybit.targets.compose.description.links import Model


class Original:
    """`model` also has the services of other profiles. Raises EngineError and TargetError."""

    def __init__(self, application: Application) -> None:
        self.application = application
        self._engine = application.engine
        self.containers = {
            name: details
            for name, summary in application.by_name().items()
            if (details := application.inspect(summary.id))
        }
        self.running = {name: one for name, one in self.containers.items() if one.state.running}
        self._model_as_written = self._read_model()
        self.model = follow_inner_links(self._model_as_written)
        require_known_keys(self.model)
        self.content_variables = find_content_variables(application, self.model, self.containers)

    def _read_model(self) -> Model:
        model = self.application.model
        if not any(model["services"].values()):
            raise TargetError(
                "The compose file cannot be read without the variables with which the application "
                "was started. A copy needs them, too, so set them. `docker compose config` "
                "names the first."
            )
        with suppress(EngineError):  # a service with a profile may need a file that is missing
            model = self.application.model_with_profiles()
        return {**model, "services": {name: one for name, one in model["services"].items() if one}}

    @cached_property
    def wanted(self) -> list[str]:
        """The services that run, or else those that `up` would start."""
        services = self.model["services"]
        names = list(map(service_of, self.running)) or list(self.application.model["services"])
        for name in names:
            names += [one for one in lenders_of(services.get(name, {})) if one not in names]
        return sorted(set(names))

    def with_jobs(self, services: Collection[str], *, among: Collection[str]) -> list[str]:
        """Add those that `up` would run again: the finished ones, and all that these depend on."""
        settings = self.model["services"]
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

    def image_of(self, service: str) -> str:
        """Return the image that a service runs or would run; by its id, if the tag has moved."""
        if (container := self.containers.get(service)) is None:
            default = f"{self.application.project}-{service}"
            return str(self.model["services"][service].get("image") or default)
        name = container.config.image
        has_moved = self._inspect_image(name).get("Id") != container.image
        return container.image if has_moved and self._inspect_image(container.image) else name

    def _inspect_image(self, image: str) -> Mapping[str, Any]:
        try:
            reply: Mapping[str, Any] = self._engine.ask(partial(_image, image), image)
        except EngineError as error:
            if error.reason == "not found":
                return {}
            raise
        return reply

    @cached_property
    def images(self) -> dict[str, str]:
        """The image of each service."""
        return {service: self.image_of(service) for service in self.model["services"]}

    @cached_property
    def image_configs(self) -> dict[str, Mapping[str, Any]]:
        """The `Config` of each service's image. It is empty if the engine lacks the image."""
        configs = {one: self._inspect_image(one).get("Config") for one in set(self.images.values())}
        return {service: configs[image] or {} for service, image in self.images.items()}

    @cached_property
    def stores(self) -> dict[str, KnownStore]:
        """The store that each service probably runs."""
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
        """The IPv4 range of each network of the model that has or declares one."""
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
        """Return a container's address in each network of the model."""
        places = self.containers[name].network_settings.networks
        addresses = {}
        for key, network in (self.model.get("networks") or {}).items():
            if (place := places.get(network.get("name"))) and place.ipv4_address:
                addresses[key] = place.ipv4_address
        return addresses

    def memory_bytes(self) -> int:
        """Return what the processes of its containers hold, without the cache of files."""
        return measure_usage(self._engine, (one.id for one in self.running.values())).memory

    # -- where its containers differ from its files ------------------------------------------------

    def describe_differences(self) -> Iterator[str]:
        """Yield a sentence for each service whose file has changed since it was created."""
        for service, settings in self.model["services"].items():
            if (container := self.containers.get(service)) is None:
                continue
            if keys := list(self._changed_keys(settings, container)):
                yield (
                    f"{service} was created with another {' and '.join(keys)} than the compose "
                    "file has now. The copy follows the file."
                )
            if settings.get("image", container.config.image) != container.config.image:
                yield f"The copy of {service} has its present image, {container.config.image}."

    def _changed_keys(self, settings: Model, container: ContainerDetails) -> Iterator[str]:
        command = [_unescaped(word) for word in settings.get("command") or ()]
        if command and command != list(container.config.cmd):
            yield "`command`"
        actual = container.config.environment
        for name, value in (settings.get("environment") or {}).items():
            if value and _unescaped(value) != actual.get(name):
                yield f"value of {name}"
                break

    def find_missed_mounts(self, services: Collection[str]) -> Iterator[Gap]:
        """Yield a gap for each place with data that the compose file does not lead to."""
        for service in sorted(self.containers.keys() & self.model["services"].keys() & {*services}):
            settings = self._model_as_written["services"][service]
            for mount in find_other_mounts(settings, self.model, self.containers[service]):
                sentence = (
                    f"The data of {service} in {mount.name or mount.source} is not tested, "
                    f"because the compose file no longer mounts that at {mount.destination}. "
                    "If a variable chooses it, set that."
                )
                yield Gap.of_data(service, mount.destination, sentence)


def _unescaped(value: object) -> str:
    return str(value).replace("$$", "$")


def _image(image: str, api: APIClient) -> Any:  # noqa: ANN401 - JSON
    return api.inspect_image(image)  # type: ignore[no-untyped-call]
