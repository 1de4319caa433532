"""What a copy's imitated Docker API answers: the copy's state, under the original's names.

Each answer is built from a list of fields, so that nothing else of the engine gets into a copy.
This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from straybit.backends.containers.containers import ONE_OFF, SERVICE
from straybit.quoting.dollars import unescape_dollars
from straybit.targets.compose.containers.application import PROJECT
from straybit.targets.compose.description.links import Model
from straybit_faults.view.protocol import Json

_NUMBER = "com.docker.compose.container-number"
_NETWORK_KEY = "com.docker.compose.network"
_VERSION = ("Version", "ApiVersion", "MinAPIVersion", "Os", "Arch", "KernelVersion", "GoVersion")
_INFO = ("ServerVersion", "OSType", "OperatingSystem", "Architecture", "NCPU", "MemTotal")
_STATE = (
    *("Status", "Running", "Paused", "Restarting", "OOMKilled", "Dead", "ExitCode"),
    *("StartedAt", "FinishedAt"),
)
_CONFIG = ("Hostname", "Domainname", "User", "Env", "Cmd", "Entrypoint", "WorkingDir", "Tty")
_PLACE = ("NetworkID", "EndpointID", "IPAddress", "IPPrefixLen", "Gateway", "MacAddress", "Aliases")
_MOUNT = ("Type", "Destination", "RW")
_NETWORK = ("Id", "Created", "Scope", "Driver", "EnableIPv6", "IPAM")


def describe_version(version: Json) -> Json:
    """Filter the Docker API's reply to `/version` down to what a copy's services may see."""
    return _pick(version, _VERSION)


def describe_info(info: Json) -> Json:
    """Filter the Docker API's reply to `/info` down to what a copy's services may see."""
    return _pick(info, _INFO) | {"Name": "straybit", "Swarm": {"LocalNodeState": "inactive"}}


@dataclass(frozen=True, kw_only=True)
class Appearance:
    """Rewrites Docker API replies about a copy, so that its services see the original's names.

    `network_keys` maps the name of each network of the copy to its key in the compose file.
    """

    project: str
    model: Model
    image_configs: Mapping[str, Mapping[str, Any]]
    network_keys: Mapping[str, str]

    def shows(self, labels: Mapping[str, str]) -> bool:
        """Return whether a copy's services may see a container with these labels in the Docker API.

        They see only the containers of the compose file's services.
        """
        return labels.get(ONE_OFF) == "False" and labels.get(SERVICE) in self.model["services"]

    def describe_container(self, actual: Json) -> Json:
        """Rewrite Docker's description of a copy's container to use the original's names."""
        config, state = actual["Config"], actual["State"]
        labels = config["Labels"]
        service = self.model["services"][labels[SERVICE]]
        ports = dict.fromkeys(config.get("ExposedPorts") or ()) | _published_ports(service)
        health = {"Health": _pick(state["Health"], ("Status",))} if state.get("Health") else {}
        places = actual["NetworkSettings"]["Networks"] or {}
        return {
            **_pick(actual, ("Id", "Created", "Image", "RestartCount")),
            "Name": f"/{self._name_of(labels)}",
            "State": _pick(state, _STATE) | health,
            "Config": {
                **_pick(config, _CONFIG),
                "Image": service.get("image") or config["Image"],
                "Labels": self._labels_of(labels),
                "ExposedPorts": {port: {} for port in ports},
            },
            "HostConfig": {"NetworkMode": self._network_name(actual["HostConfig"]["NetworkMode"])},
            "Mounts": [_pick(mount, _MOUNT) for mount in actual["Mounts"]],
            "NetworkSettings": {
                "Ports": ports if state["Running"] else {},
                "Networks": {
                    self._network_name(name): _pick(place, _PLACE) for name, place in places.items()
                },
            },
        }

    def describe_event(self, actual: Json) -> Json:
        """Rewrite a Docker event of a copy's container to use the original's names.

        The result also has the fields that old clients read.
        """
        id, attributes = actual["Actor"]["ID"], actual["Actor"]["Attributes"]
        shown = self._labels_of(attributes) | _pick(attributes, ("image", "exitCode", "signal"))
        return {
            **_pick(actual, ("Type", "Action", "time", "timeNano")),
            "Actor": {"ID": id, "Attributes": shown | {"name": self._name_of(attributes)}},
            "scope": "local",
            "status": actual["Action"],
            "id": id,
            "from": attributes.get("image", ""),
        }

    def describe_network(self, actual: Json) -> Json:
        """Rewrite Docker's description of a copy's network to use the original's names."""
        key = self.network_keys[actual["Name"]]
        declared = self._declared_network(key)
        return {
            **_pick(actual, _NETWORK),
            "Name": self._network_name(actual["Name"]),
            "Internal": bool(declared.get("internal")),
            "Labels": _own_labels(declared) | {PROJECT: self.project, _NETWORK_KEY: key},
        }

    def _name_of(self, labels: Mapping[str, str]) -> str:
        service = labels[SERVICE]
        generated = f"{self.project}-{service}-{labels.get(_NUMBER, 1)}"
        return str(self.model["services"][service].get("container_name") or generated)

    def _labels_of(self, labels: Mapping[str, str]) -> Json:
        service = labels[SERVICE]
        of_image = self.image_configs[service].get("Labels") or {}
        of_compose = _pick(labels, (SERVICE, ONE_OFF, _NUMBER)) | {PROJECT: self.project}
        return {**of_image, **_own_labels(self.model["services"][service]), **of_compose}

    def _declared_network(self, key: str) -> Model:
        return (self.model.get("networks") or {}).get(key) or {}

    def _network_name(self, name: str) -> str:
        """Return the name that one of a copy's Docker networks has in the original.

        A network mode such as `none` is returned unchanged. An undeclared network is Docker's
        default one, `bridge`.
        """
        if name not in self.network_keys:
            return name
        return str(self._declared_network(self.network_keys[name]).get("name", "bridge"))


def _pick(source: Mapping[str, Any], keys: tuple[str, ...]) -> Json:
    return {key: source[key] for key in keys if key in source}


def _own_labels(settings: Model) -> dict[str, str]:
    labels = settings.get("labels") or {}
    return {key: unescape_dollars(str(value)) for key, value in labels.items()}


def _published_ports(service: Model) -> Json:
    """Return a compose service's published ports, in the format of the Docker API.

    A port that Docker chooses has the number 0. Of a range, only the first port is listed.
    """
    ports: Json = {}
    for port in service.get("ports") or ():
        number = str(port.get("published") or 0).partition("-")[0]
        binding = {"HostIp": port.get("host_ip") or "0.0.0.0", "HostPort": number}
        ports.setdefault(f"{port['target']}/{port.get('protocol', 'tcp')}", []).append(binding)
    return ports
