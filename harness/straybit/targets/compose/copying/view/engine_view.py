"""The container that imitates the Docker API for a copy, and the thread that keeps it current."""

from __future__ import annotations

import threading
from collections.abc import Collection, Iterable, Mapping
from contextlib import ExitStack, closing, suppress
from functools import partial

import docker.errors
import requests
from docker import APIClient

from straybit.backends.containers.engine import EngineError
from straybit.backends.containers.guardian import DockerCall, Guardian
from straybit.chaos.gaps import Gap, name_service_gap
from straybit.quoting.excerpts import one_line
from straybit.targets.compose.containers.application import PROJECT
from straybit.targets.compose.containers.engine_volumes import list_volumes
from straybit.targets.compose.copying.original import Original
from straybit.targets.compose.copying.view.appearance import (
    Appearance,
    describe_info,
    describe_version,
)
from straybit.targets.compose.disks.agent import AgentProcess
from straybit_faults.view import protocol
from straybit_faults.view.protocol import Json, Refusal

STOP_TIMEOUT_S = 5.0

_CONFINEMENT = (
    "--network=none",
    "--read-only",
    "--log-driver=none",
    "--security-opt=no-new-privileges",
    "--cap-drop=ALL",
    "--user=0",  # who owns a new volume
)
_CHANGES = (
    *("create", "start", "restart", "kill", "oom", "die", "stop", "destroy"),
    *("pause", "unpause", "health_status"),
)


class EngineView:
    """A read-only imitation of the Docker API, for services of a copy that use the Docker socket.

    Those are the `readers`, and they see only the copy's compose `project`. Without readers, it
    starts nothing. `guardian` must remove everything that has these `labels`.
    """

    def __init__(
        self,
        original: Original,
        guardian: Guardian,
        *,
        project: str,
        readers: Collection[str],
        image: str,
        labels: Mapping[str, str],
    ) -> None:
        self._original = original
        self._engine = original.application.engine
        self._guardian = guardian
        self._project = project
        self._socket_names = {name: f"{number}.sock" for number, name in enumerate(readers)}
        self._image = image
        self._labels = labels
        self._cleanup = ExitStack()
        self._agent: AgentProcess | None = None
        self._refusals: list[Refusal] = []
        self._failure = ""

    def open(self, networks: Mapping[str, str]) -> dict[str, str]:
        """Start a read-only imitation of the Docker API for a copy; return each service's socket.

        Call this before the copy has containers. `networks` maps each network's key in the compose
        file to its Docker name in the copy. Raises EngineError.
        """
        if not self._socket_names:
            return {}
        volume = f"{self._project}_straybit-view"
        labels = [f"--label={key}={value}" for key, value in self._labels.items()]
        self._guardian.do(DockerCall(("volume", "create", *labels, volume)))
        mount = f"--mount=src={volume},dst={protocol.SOCKETS},volume-nocopy"
        program = ["--entrypoint=python3", self._image, "-P", "-m", "straybit_faults.view.agent"]
        agent = AgentProcess([*_CONFINEMENT, mount, *program], self._labels)
        self._agent = self._cleanup.enter_context(closing(agent))

        appearance = Appearance(
            project=self._original.application.project,
            model=self._original.model,
            image_configs=self._original.image_configs,
            network_keys={name: key for key, name in networks.items()},
        )
        agent.do(self._describe_engine(appearance))
        self._start_following(agent, appearance)
        folder = list_volumes(self._engine)[volume]["Mountpoint"]
        return {service: f"{folder}/{name}" for service, name in self._socket_names.items()}

    def _describe_engine(self, appearance: Appearance) -> protocol.OpenView:
        networks = [
            self._engine.ask(partial(_inspect_network, name), "the copy has no network")
            for name in appearance.network_keys
        ]
        return protocol.OpenView(
            sockets=self._socket_names,
            version=describe_version(self._engine.version()),
            info=describe_info(self._engine.info()),
            networks=list(map(appearance.describe_network, networks)),
        )

    def _start_following(self, agent: AgentProcess, appearance: Appearance) -> None:
        filters = {"type": "container", "label": f"{PROJECT}={self._project}", "event": [*_CHANGES]}
        events = self._engine.ask(
            lambda api: api.events(decode=True, filters=filters), "the engine reports no events"
        )
        arguments = (events, agent, appearance)
        thread = threading.Thread(
            target=self._follow, args=arguments, name="straybit-view", daemon=True
        )
        thread.start()
        self._cleanup.callback(thread.join, STOP_TIMEOUT_S)
        self._cleanup.callback(_cancel, events)

    def _follow(self, events: Iterable[Json], agent: AgentProcess, appearance: Appearance) -> None:
        """Forward Docker's events to the imitation of the Docker API that a copy's services use.

        Only the events of the copy's own containers are passed on. However this ends, the imitation
        is out of date from then on.
        """
        reason = "the engine has stopped reporting events"
        try:
            for event in events:
                if self._agent is None:
                    return
                if appearance.shows(event["Actor"]["Attributes"]):
                    actual = self._inspect(event["Actor"]["ID"])
                    container = actual and appearance.describe_container(actual)
                    agent.do(protocol.ShowChange(appearance.describe_event(event), container))
        except (EngineError, requests.RequestException, OSError) as error:
            reason = str(error)
        finally:
            if self._agent is not None:
                self._failure = reason

    def _inspect(self, id: str) -> Json | None:
        try:
            return self._engine.ask(partial(_inspect_container, id), "a container is unread")
        except EngineError as error:
            if error.reason == "not found":
                return None
            raise

    def explain_refusals(self) -> dict[str, str]:
        """Return for each service of a copy which of its Docker API requests was refused, if any.

        This also works after `close`.
        """
        if self._agent is not None:
            try:
                self._refusals = self._agent.ask(protocol.ListRefusals(), list[Refusal])
            except EngineError as error:
                self._failure = str(error)
        return {
            one.service: f"it sent `{one_line(one.request)}` to the engine, which a copy refuses"
            for one in self._refusals
        }

    def find_gaps(self) -> list[Gap]:
        """Return a gap for each service that fails with a copy's imitation of the Docker API."""
        reasons = self.explain_refusals()
        if self._failure:
            outdated = f"its view of the engine has failed ({self._failure})"
            reasons = dict.fromkeys(self._socket_names, outdated) | reasons
        return [
            Gap(name_service_gap(service), f"{service} does not work in the copy: {reason}.")
            for service, reason in reasons.items()
        ]

    def close(self) -> None:
        """Stop the imitation of the Docker API that a copy's services use; safe to call twice."""
        self.explain_refusals()
        self._agent = None
        self._cleanup.close()


def _inspect_container(id: str, api: APIClient) -> Json:
    reply: Json = api.inspect_container(id)
    return reply


def _inspect_network(name: str, api: APIClient) -> Json:
    reply: Json = api.inspect_network(name)
    return reply


def _cancel(events: docker.types.CancellableStream[Json]) -> None:
    """Close a stream of Docker events, if possible.

    The Docker SDK cannot end a stream over SSH. The thread that reads it then ends at the next
    event.
    """
    with suppress(docker.errors.DockerException, OSError):
        events.close()
