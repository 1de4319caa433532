"""The compose file of a copy. This module does no I/O.

`keys` says what it takes over, and this module makes the values that are rewritten.
Like the model that compose prints, it has `$$` for a dollar sign.
"""

from __future__ import annotations

import json
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from straybit.quoting.dollars import escape_dollars, unescape_dollars
from straybit.targets.compose.copying import keys
from straybit.targets.compose.copying.health_checks import HealthChecks
from straybit.targets.compose.copying.hooks import with_hooks
from straybit.targets.compose.copying.images import is_local
from straybit.targets.compose.copying.mounts import MountPlan, Source, is_in_memory
from straybit.targets.compose.copying.view.sockets import view_mounts
from straybit.targets.compose.copying.ways_out import has_driver
from straybit.targets.compose.description.links import Model
from straybit.targets.compose.disks.volumes import point_around
from straybit_faults.disk.traces import move_addresses

BRIDGE = "straybit-bridge"
"""The key of the network that stands in for the engine's default one."""

_OPT_OUT_LABELS = {"traefik.enable": "false"}
"""The labels that hide a copy from Traefik, which by default also routes without labels."""
_LOCAL_LOGS = ("json-file", "local", "none")
_SECURITY_OPTIONS = (
    "apparmor",
    "disable",
    "label",
    "no-new-privileges",
    "seccomp",
    "writable-cgroups",
)
"""The `security_opt` entries that a copy keeps.

With `systempaths`, root could write to the settings of the host's kernel.
"""


@dataclass(frozen=True, kw_only=True)
class ServiceFacts:
    """What a copy needs to know about a service besides the compose file, such as its image."""

    image: str
    image_config: Mapping[str, Any] = field(default_factory=dict)
    container_names: Collection[str] = ()
    environment: Mapping[str, str] = field(default_factory=dict)
    """The environment of the service's container, if it has one."""
    defaults: Mapping[str, str] = field(default_factory=dict)
    """The environment variables that turn off the service's telemetry and checks for updates."""
    added_volumes: Collection[str] = ()
    moved_points: Mapping[str, str] = field(default_factory=dict)
    """The real path of each mount that must not lead through a link; see `archives`."""
    view_socket: str = ""
    """The path of the socket that the service gets in place of the engine's."""

    @property
    def has_image(self) -> bool:
        """Whether Docker already has a service's image, so that a copy never pulls or builds it."""
        return bool(self.container_names or self.image_config)


@dataclass(frozen=True, kw_only=True)
class Seal:
    """The isolated Docker networks of a sealed copy, with what its compose file needs of them.

    `networks` maps each network's key in the compose file to its Docker name, and `gates` to the
    address of straybit's gateway container in it. `subnets` maps each IP range of the original to
    that of the copy, if the services depend on their addresses.
    """

    networks: Mapping[str, str]
    gates: Mapping[str, str]
    subnets: Mapping[str, str]
    labels: Mapping[str, str]


@dataclass(frozen=True, kw_only=True)
class CopyModel:
    """Builds the content of a copy's compose file from that of the original.

    The copy has the services in `facts`, and starts those in `wanted`. `volumes` maps each volume's
    key in the compose file to its new Docker name, and `files` has the path of each copied file.
    `content_variables` has the environment variables from which some `secrets` and `configs` get
    their content.
    """

    original: Model
    project: str
    facts: Mapping[str, ServiceFacts]
    wanted: Collection[str]
    plan: MountPlan
    volumes: Mapping[str, str]
    files: Mapping[Source, str]
    seal: Seal
    content_variables: Mapping[tuple[str, str], str] = field(default_factory=dict)
    has_start_interval: bool = True
    """Whether the engine knows the key `start_interval` of a `healthcheck`."""

    def build(self) -> dict[str, Any]:
        """Return the content of the copy's compose file."""
        services = {name: self._service(name) for name in self.facts}
        networks = self.seal.networks
        volumes = self._volumes(services)
        volumes |= _name_volumes_of_hooks(services, volumes)
        return {
            "name": self.project,
            "services": services,
            "volumes": volumes,
            "networks": {key: {"name": networks[key], "external": True} for key in networks},
            "configs": self._moved(self._contents("configs")),
            "secrets": self._contents("secrets"),
        }

    def _contents(self, kind: str) -> dict[str, Any]:
        contents = {}
        for name, content in (self.original.get(kind) or {}).items():
            if has_driver(kind, content):
                continue
            contents[name] = keys.passing(content, keys.CONTENTS[kind])
            if variable := self.content_variables.get((kind, name)):
                contents[name]["environment"] = variable
        return contents

    def _moved(self, value: Model) -> dict[str, Any]:
        subnets = self.seal.subnets
        moved: dict[str, Any] = json.loads(move_addresses(json.dumps(value), subnets))
        return moved

    def _volumes(self, services: Mapping[str, Model]) -> dict[str, Any]:
        declared = self.original.get("volumes") or {}
        containers = (one for service in services.values() for one in with_hooks(service))
        mounts = (mount for one in containers for mount in one.get("volumes") or ())
        used = {one["source"] for one in mounts if one["type"] == "volume" and one.get("source")}
        volumes: dict[str, Any] = {}
        for key in sorted(used):
            if key in self.volumes:
                volumes[key] = self._own_volume(key, declared.get(key))
            else:
                volumes[key] = {"name": declared[key]["name"], "external": True}
        return volumes

    def _own_volume(self, key: str, old: Model | None) -> dict[str, Any]:
        """Return the compose declaration of a volume that only the copy uses.

        If `docker compose down --volumes` would keep the original's data, as it does for a mounted
        folder, the volume is declared external. It then survives that command in the copy, too.
        """
        labels = {label: escape_dollars(value) for label, value in self.seal.labels.items()}
        removable = {"name": self.volumes[key], "labels": labels}
        if old and is_in_memory(old):
            return {**removable, "driver_opts": old["driver_opts"]}
        if old is None or old.get("external") or old.get("driver_opts"):
            return {"name": self.volumes[key], "external": True}
        return removable

    def _service(self, name: str) -> dict[str, Any]:
        facts = self.facts[name]
        old = self.original["services"][name]
        service = self._container(old, keys.SERVICE, facts, name=name)
        service["image"] = facts.image
        service["volumes"] = self._mounts(name)
        if facts.has_image or is_local(old):
            service["pull_policy"] = "never"
        elif "build" in old:
            service["build"] = self._build(old["build"])
            if "image" not in old:  # it is built, under the name that compose would give it
                service["pull_policy"] = "never"
        if facts.container_names:
            service.pop("scale", None)
            replicas = len(facts.container_names)
            service["deploy"] = {**(service.get("deploy") or {}), "replicas": replicas}
        if times := self._health_checks.of_copy(name, facts.image_config):
            service["healthcheck"] = {**service.get("healthcheck", {}), **times}
        if hooks := old.get("pre_start"):
            service["pre_start"] = [self._hook(hook, name) for hook in hooks]
        if name in self.wanted:
            service.pop("profiles", None)
        return _depending_only_on(self.wanted if name in self.wanted else self.facts, service)

    @property
    def _health_checks(self) -> HealthChecks:
        return HealthChecks(
            services=self.original["services"],
            has_start_interval=self.has_start_interval,
            may_slow_down=not any(one.view_socket for one in self.facts.values()),
        )

    def _hook(self, old: Model, name: str) -> dict[str, Any]:
        """Return the settings of a service's `pre_start` hook in the copy.

        What a hook does not set, compose takes from the copy of its service.
        """
        facts = replace(self.facts[name], container_names=())
        hook = self._container(old, keys.CONTAINER_HOOK, facts)
        hook["volumes"] = self.plan.mounts_of(old, self.files) + view_mounts(old, facts.view_socket)
        is_same_image = old.get("image") in (None, self.original["services"][name].get("image"))
        hook["image"] = facts.image if is_same_image else old["image"]
        hook["pull_policy"] = "never" if is_same_image and facts.has_image else "missing"
        own_keys = {*old, "networks"} if "network_mode" in old else old
        return {key: value for key, value in hook.items() if key in own_keys}

    def _build(self, old: Model) -> dict[str, Any]:
        """Return the `build` section of a service for the copy's compose file.

        A build context that names another service stays only if that one is built, too. Otherwise,
        it names that service's image.
        """
        contexts = dict(old.get("additional_contexts") or {})
        for name, facts in self.facts.items():
            for key, context in contexts.items():
                if context == f"service:{name}" and facts.has_image:
                    contexts[key] = f"docker-image://{facts.image}"
        return {**keys.passing(old, keys.BUILD), "additional_contexts": contexts}

    def _mounts(self, name: str) -> list[dict[str, Any]]:
        facts = self.facts[name]
        old = self.original["services"][name]
        mounts = self.plan.mounts_of(old, self.files) + view_mounts(old, facts.view_socket)
        of_image = facts.image_config.get("Volumes") or ()
        points = [*(mount["target"] for mount in mounts), *of_image]
        for point in facts.added_volumes:
            if not point_around(point, points):
                mounts.append({"type": "volume", "target": escape_dollars(point)})
        return [_at_real_path(mount, facts.moved_points) for mount in mounts]

    def _container(
        self, settings: Model, table: keys.Table, facts: ServiceFacts, *, name: str = ""
    ) -> dict[str, Any]:
        """Return the container settings of a service or a `pre_start` hook for a copy.

        These are the compose keys that both have in common. For a hook, `name` is empty.
        """
        seal = self.seal
        old = self._moved({**settings, "environment": _environment(settings, facts)})
        service = keys.passing(old, table)
        service["environment"] = old["environment"]
        options = old.get("security_opt") or ()
        service["security_opt"] = [one for one in options if one.startswith(_SECURITY_OPTIONS)]
        # A balancer or an updater of the user's would adopt a container with its labels.
        of_image = dict.fromkeys(facts.image_config.get("Labels") or (), "")
        of_seal = {key: escape_dollars(one) for key, one in seal.labels.items()}
        service["labels"] = of_image | _OPT_OUT_LABELS | of_seal
        logging = old.get("logging") or {}
        is_local = logging.get("driver") in _LOCAL_LOGS  # another driver may send it elsewhere
        service["logging"] = logging if is_local else {"driver": "json-file"}
        if networks := _own_networks(old):
            service.pop("network_mode", None)
            service["networks"] = {key: self._place(key, old, facts, name) for key in networks}
            servers = filter(self._is_inside, old.get("dns") or ())
            service["dns"] = [*servers, seal.gates[networks[0]]]
            service["dns_search"] = old.get("dns_search") or ["."]
            hosts = extra_hosts_of(old).items()
            service["extra_hosts"] = [f"{one}={to}" for one, to in hosts if self._is_inside(to)]
        return service

    def _place(self, key: str, service: Model, facts: ServiceFacts, name: str) -> dict[str, Any]:
        """Return a service's settings for one network of a copy, for the copy's compose file.

        DNS aliases keep the names working that the service has only in the original: those of its
        containers, and `NAME.NETWORK`.
        """
        old = (service.get("networks") or {}).get(key) or {}
        aliases = [*(old.get("aliases") or ()), *facts.container_names]
        aliases += filter(None, [service.get("container_name")])
        if network := (self.original.get("networks") or {}).get(key, {}).get("name"):
            own_names = [name] if old.get("use_service_name_alias", True) else []
            names = filter(None, [*own_names, service.get("hostname"), *aliases])
            aliases += [f"{one}.{network}" for one in names]
        return keys.passing(old, keys.PLACE_IN_NETWORK) | {"aliases": list(dict.fromkeys(aliases))}

    def _is_inside(self, address: str) -> bool:
        """Return whether an IP address is loopback, or the fixed address of a copy's service."""
        return address in self._fixed_addresses() or address.startswith("127.")

    def _fixed_addresses(self) -> Collection[str]:
        return list(fixed_addresses(self._moved(self.original["services"])))


def _name_volumes_of_hooks(services: Model, volumes: Model) -> dict[str, Any]:
    """Make compose's `pre_start` hooks mount volumes by their full Docker names.

    Return the declarations of those volumes for a copy's compose file. Compose drops the
    declaration of a volume that only a hook uses, and then takes its short name for the Docker
    name. That could mount one of the user's own volumes.
    """
    by_name = {}
    hooks = (hook for service in services.values() for hook in service.get("pre_start", ()))
    for mount in (mount for hook in hooks for mount in hook.get("volumes", ())):
        if mount["type"] == "volume" and mount.get("source"):
            name = mount["source"] = volumes[mount["source"]]["name"]
            by_name[name] = {"name": name, "external": True}
    return by_name


def _at_real_path(mount: dict[str, Any], moved_points: Mapping[str, str]) -> dict[str, Any]:
    target = unescape_dollars(mount["target"])
    point = point_around(target, moved_points)
    if not point or moved_points[point] == point:
        return mount
    return {**mount, "target": escape_dollars(moved_points[point] + target.removeprefix(point))}


def networks_of(service: Model) -> list[str]:
    """Return the compose networks that a service or its `pre_start` hooks join in a copy."""
    service, *hooks = with_hooks(service)
    with_own = [hook for hook in hooks if hook.keys() & {"networks", "network_mode"}]
    return [key for settings in (service, *with_own) for key in _own_networks(settings)]


def _own_networks(service: Model) -> list[str]:
    mode = service.get("network_mode") or ""
    if mode == "none" or mode.startswith("service:"):
        return []
    return [BRIDGE] if mode else list(service.get("networks") or ["default"])


def fixed_addresses(services: Mapping[str, Model]) -> Iterator[str]:
    """Yield each fixed `ipv4_address` in the given compose service definitions."""
    for service in services.values():
        places = (service.get("networks") or {}).values()
        yield from (one["ipv4_address"] for one in places if one and one.get("ipv4_address"))


def extra_hosts_of(service: Model) -> dict[str, str]:
    """Return the address of each name in `extra_hosts`. Versions of compose differ in its form."""
    entries = service.get("extra_hosts") or ()
    if isinstance(entries, Mapping):
        return dict(entries)
    pairs = (entry.partition("=" if "=" in entry else ":") for entry in entries)
    return {name: address for name, _, address in pairs}


def _environment(service: Model, facts: ServiceFacts) -> dict[str, Any]:
    """Return a service's environment for the copy, filling empty values from its container.

    A variable may have been set only for `docker compose up`.
    """
    environment = {**facts.defaults, **(service.get("environment") or {})}
    for name, value in environment.items():
        if not value and facts.environment.get(name):
            environment[name] = escape_dollars(facts.environment[name])
    return environment


def _depending_only_on(names: Collection[str], service: dict[str, Any]) -> dict[str, Any]:
    """Remove a service's dependencies (`depends_on`, `links`) on all but the given services.

    Return the service's compose definition. This keeps a copy from rerunning a one-off job that has
    finished in the original, which a restart after a crash would not do either.
    """
    dependencies = service.get("depends_on") or {}
    service["depends_on"] = {name: dependencies[name] for name in dependencies if name in names}
    if links := service.get("links"):
        service["links"] = [link for link in links if link.partition(":")[0] in names]
    return service
