"""The containers of an application, however they were started."""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import Any

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import NUMBER
from straybit.backends.containers.engine import Engine, EngineError
from straybit.targets.compose.description.links import ComposeLink, Model, find_links

READY_S = 120
"""Timeout for services to become healthy."""

STARTED = ("running", "paused", "restarting")
"""The states of a container that was started and has not exited."""

Summary = dict[str, Any]
"""An entry in the Docker engine's list of containers."""
Details = dict[str, Any]
"""A container as `docker inspect` describes it."""


class ContainerGroup(ABC):
    """The base of compose applications and of containers that the user selects.

    `project` names the application. All its containers have `label`, unless that is empty.
    `model` has an entry for each service. Methods raise EngineError.
    """

    engine: Engine
    project: str
    label: str
    model: Model

    @abstractmethod
    def members(self) -> list[Summary]:
        """Return all containers, including those that run the test."""

    @abstractmethod
    def service_in(self, summary: Summary) -> str:
        """Return the service of a member, or an empty string if it is not a service."""

    @property
    def run_label(self) -> str:
        """The label value of the containers and other resources that straybit adds."""
        return f"straybit-{self.project}"

    def summaries(self, *states: str) -> list[Summary]:
        """Return the containers of services. Filter by `states`, if given."""
        services = [summary for summary in self.members() if self.service_in(summary)]
        return [summary for summary in services if not states or summary["State"] in states]

    def by_name(self) -> dict[str, Summary]:
        """Return the containers of services. Those of `web` are `web`, `web#2`, and so on."""
        named: dict[str, Summary] = {}
        replicas: dict[str, int] = {}
        for summary in sorted(self.summaries(), key=_replica_order):
            service = self.service_in(summary)
            count = replicas[service] = replicas.get(service, 0) + 1
            named[service if count == 1 else f"{service}#{count}"] = summary
        return named

    def inspect(self, summary: Summary) -> Details | None:
        """Return the details of a container, or None if it was removed."""
        try:
            details: Details = self.engine.ask(
                lambda api: api.inspect_container(summary["Id"]), "a container cannot be inspected"
            )
        except EngineError as error:
            if error.reason == "not found":
                return None
            raise
        return details

    def has_tmpfs(self, details: Details) -> bool:
        """Return whether a container has files in memory, which are lost when it stops."""
        if details["HostConfig"].get("Tmpfs"):
            return True
        return any(self._is_in_memory(mount) for mount in details.get("Mounts") or ())

    def _is_in_memory(self, mount: dict[str, Any]) -> bool:
        if mount["Type"] != "volume":
            return bool(mount["Type"] == "tmpfs")
        volume = self.engine.ask(
            lambda api: api.inspect_volume(mount["Name"]), "a volume cannot be inspected"
        )
        return (volume.get("Options") or {}).get("type") in ("tmpfs", "ramfs")

    def exposed_ports(self) -> dict[str, list[int]]:
        """Return the TCP ports that each running service exposes."""
        exposed = {}
        for summary in self.summaries("running"):
            ports = {port["PrivatePort"] for port in summary["Ports"] if port["Type"] == "tcp"}
            exposed[self.service_in(summary)] = sorted(ports)
        return exposed

    def volumes(self) -> dict[str, list[str]]:
        """Return the names of the volumes of each running service."""
        volumes = {}
        for summary in self.summaries("running"):
            names = [mount["Name"] for mount in summary["Mounts"] if mount["Type"] == "volume"]
            volumes[self.service_in(summary)] = names
        return volumes

    def guess_links(self) -> dict[ComposeLink, str]:
        """Return the links that the settings of the services suggest, each with the reason."""
        return find_links(self.model, self.exposed_ports())

    def await_health(self) -> None:
        """Wait until no service is starting. Raises EngineError unless all are healthy then."""
        LIVE.wait_until(lambda: not self._with_status("starting"), READY_S, every_s=0.1)
        if unhealthy := self._with_status("starting", "unhealthy", "Paused"):
            service = self.service_in(unhealthy[0])
            name = container_name(unhealthy[0])
            raise EngineError(f"{service} did not become healthy. See `docker logs {name}`.")

    def _with_status(self, *words: str) -> list[Summary]:
        """Return the started containers whose status has one of these words."""
        started = self.summaries(*STARTED)
        return [summary for summary in started if any(word in summary["Status"] for word in words)]


def container_name(summary: Summary) -> str:
    """Return the name of a container. Its other names come from `links`, and have two parts."""
    return str(min(summary["Names"], key=lambda name: name.count("/")).lstrip("/"))


def addresses_of(container: Summary | Details) -> set[str]:
    """Return the IP addresses of a container."""
    networks = (container.get("NetworkSettings") or {}).get("Networks") or {}
    addresses = set()
    for network in networks.values():
        addresses |= {(network or {}).get(key) for key in ("IPAddress", "GlobalIPv6Address")}
    return {address for address in addresses if address}


def _replica_order(summary: Summary) -> tuple[int, str]:
    return int(summary["Labels"].get(NUMBER) or 0), container_name(summary)
