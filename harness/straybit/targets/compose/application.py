"""A compose application: its model, its containers, and which service calls which."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import ONE_OFF, SERVICE, Containers, service_of
from straybit.backends.containers.engine import Engine, EngineError, ask_docker, compose_version
from straybit.backends.containers.guardian import ComposeCall
from straybit.quoting import gate
from straybit.targets.compose.env_files import read_env_file
from straybit.targets.compose.links import (
    ComposeLink,
    Model,
    connections_in,
    find_links,
    settings_of,
)
from straybit.targets.compose.override import Override

# Labels of the containers that compose creates.
PROJECT = "com.docker.compose.project"
CONFIG_FILES = f"{PROJECT}.config_files"
WORKING_DIR = f"{PROJECT}.working_dir"
ENV_FILES = f"{PROJECT}.environment_file"

READY_S = 120
"""Timeout for services to become healthy."""
COMPOSE_TIMEOUT_S = 900.0
"""Timeout for a compose command, which may have to download and build images."""

STARTED = ("running", "paused", "restarting")
"""The states of a container that was started and has not exited."""

Summary = dict[str, Any]
"""An entry in the Docker engine's list of containers."""


class Application:
    """A compose application, running or not. If `files` is empty, compose uses its defaults.

    Secrets in the application's settings are registered for redaction. Methods raise EngineError.
    """

    def __init__(self, engine: Engine, files: Sequence[str] = ()) -> None:
        compose_version()
        self.engine = engine
        self.added = Override("", (), ())
        """The compose override that `behind_proxies` has applied."""
        self._files = [str(Path(file).resolve()) for file in files]
        self._options = [f"--file={file}" for file in files]
        _learn_env_files([Path.cwd() / ".env", self._folder() / ".env"])
        self.model = self._read_model()
        self.project = str(self.model["name"])
        self.label = f"{PROJECT}={self.project}"
        self.adopt_running_files()

    # -- the model ---------------------------------------------------------------------------------

    def adopt_running_files(self) -> None:
        """Also use the files from which the running containers were created, if there are any."""
        all_labels = [summary["Labels"] for summary in self.summaries("running")]
        if not all_labels:
            return
        labels = max(all_labels, key=lambda labels: labels[CONFIG_FILES].count(","))
        config_files = [str(path.resolve()) for path in _existing_files(labels[CONFIG_FILES])]
        env_files = _existing_files(labels.get(ENV_FILES, ""))
        local_dir = self._folder()
        running_dir = Path(labels[WORKING_DIR]).resolve()
        is_same_tree = local_dir.is_relative_to(running_dir) or running_dir.is_relative_to(
            local_dir
        )
        if not config_files or not is_same_tree:
            raise EngineError(
                f"Another project named {self.project} is running, from {running_dir}. "
                "Stop it, or set COMPOSE_PROJECT_NAME."
            )
        _learn_env_files([running_dir / ".env", *env_files])
        self._options = ["--project-directory", labels[WORKING_DIR], "--project-name", self.project]
        self._options += [f"--file={name}" for name in dict.fromkeys(config_files + self._files)]
        self._options += [f"--env-file={path}" for path in env_files]
        self.model = self._read_model()

    def _folder(self) -> Path:
        return Path(self._files[0]).parent if self._files else Path.cwd()

    def _read_model(self) -> Model:
        words = ["compose", *self._options, "config", "--format", "json"]
        model: Model = json.loads(ask_docker(words, what="the compose file cannot be read"))
        if not model.get("services"):
            raise EngineError("The compose file has no services. Choose another one with --file.")
        gate.learn_public_names(model["services"])
        for service in model["services"].values():
            gate.learn_environment(settings_of(service).items())
        return model

    def compose(self, *arguments: str, added: str = "") -> ComposeCall:
        """Build a `docker compose` command. `added` is the content of an override file."""
        options = tuple(self._options)
        return ComposeCall(arguments, options=options, added=added, budget_s=COMPOSE_TIMEOUT_S)

    # -- containers --------------------------------------------------------------------------------

    def summaries(self, *states: str) -> list[Summary]:
        """Return the services' containers, excluding proxies. Filter by `states`, if given."""
        summaries = []
        for summary in self.engine.containers(self.label):
            labels = summary["Labels"]
            if labels.get(ONE_OFF) != "False" or labels[SERVICE] not in self.model["services"]:
                continue
            if not states or summary["State"] in states:
                summaries.append(summary)
        return summaries

    def containers(self) -> Containers:
        """Return all containers of the project, as they are now."""
        containers = Containers(self.engine, self.label)
        containers.find()
        return containers

    def exposed_ports(self) -> dict[str, list[int]]:
        """Return the TCP ports that each running service exposes."""
        exposed = {}
        for summary in self.summaries("running"):
            ports = {port["PrivatePort"] for port in summary["Ports"] if port["Type"] == "tcp"}
            exposed[service_in(summary)] = sorted(ports)
        return exposed

    def volumes(self) -> dict[str, list[str]]:
        """Return the names of the volumes of each running service."""
        volumes = {}
        for summary in self.summaries("running"):
            names = [mount["Name"] for mount in summary["Mounts"] if mount["Type"] == "volume"]
            volumes[service_in(summary)] = names
        return volumes

    def await_health(self) -> None:
        """Wait until no service is starting. Raises EngineError unless all are healthy then."""
        LIVE.wait_until(lambda: not self._with_status("starting"), READY_S, every_s=0.1)
        if unhealthy := self._with_status("starting", "unhealthy", "Paused"):
            name = unhealthy[0]
            raise EngineError(f"{name} did not become healthy. See `docker compose logs {name}`.")

    def _with_status(self, *words: str) -> list[str]:
        """Return the started services whose status has one of these words."""
        return [
            service_in(summary)
            for summary in self.summaries(*STARTED)
            if any(word in summary["Status"] for word in words)
        ]

    # -- who calls whom ----------------------------------------------------------------------------

    def links(self) -> dict[ComposeLink, str]:
        """Return the links between services, each with the reason why it was inferred."""
        return find_links(self.model, self.exposed_ports())

    def connections(self) -> Counter[ComposeLink]:
        """Count the connections that are open or were closed in the last minute.

        Connections to proxies are ignored. An external callee is identified by its address.
        """
        services = self._services_by_address()
        containers = self.containers()
        counts: Counter[ComposeLink] = Counter()
        for name in containers:
            caller = service_of(name)
            if caller not in self.model["services"]:
                continue
            tables = ""
            with suppress(EngineError):  # the container is not running
                words = ["cat", "/proc/net/tcp", "/proc/net/tcp6"]
                tables = containers.execute(name, words, check=False)
            for address, port in connections_in(tables):
                callee = services.get(address, address)
                if callee not in (caller, *self.added.proxies):
                    counts[ComposeLink(caller, callee, port)] += 1
        return counts

    def _services_by_address(self) -> dict[str, str]:
        services = {}
        for summary in self.engine.containers(self.label):
            for network in summary["NetworkSettings"]["Networks"].values():
                for key in ("IPAddress", "GlobalIPv6Address"):
                    services[network.get(key)] = summary["Labels"].get(SERVICE)
        return services


def service_in(summary: Summary) -> str:
    """Return the service that a container belongs to."""
    return str(summary["Labels"][SERVICE])


def _existing_files(paths: str) -> list[Path]:
    """Return the files in a comma-separated list that still exist."""
    return [Path(name) for name in paths.split(",") if Path(name).is_file()]


def _learn_env_files(paths: Sequence[Path]) -> None:
    """Register the secrets in `.env` files for redaction.

    A compose file may pass a secret to a service under a name that does not look sensitive.
    """
    for path in paths:
        gate.learn_environment(read_env_file(path))
