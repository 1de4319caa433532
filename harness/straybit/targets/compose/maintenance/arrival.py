"""Start a service that was not running, on volumes of its own."""

from __future__ import annotations

import json
import math
from collections.abc import Iterator
from contextlib import contextmanager

from typing_extensions import override

from straybit.backends.clock import LIVE
from straybit.backends.containers.containers import service_of
from straybit.backends.threads import DeferredSignals
from straybit.chaos.errors import InvalidTrial
from straybit.targets.compose.containers.engine_volumes import list_volumes
from straybit.targets.compose.containers.services import ComposeServices
from straybit.targets.compose.description.links import Model
from straybit.targets.compose.disks.agent import VolumeRefusedError
from straybit.targets.compose.disks.volumes import volumes_in
from straybit.targets.compose.maintenance import descriptions
from straybit.targets.compose.maintenance.change import ClusterChange
from straybit.targets.compose.maintenance.settings import MountChanges
from straybit.targets.compose.maintenance.substitutes import create_substitute
from straybit.targets.compose.network.node_names import container_of
from straybit.targets.compose.network.traffic import TEST
from straybit.targets.compose.system.readiness import START_POLL_S
from straybit.targets.compose.system.system import ComposeSystem
from straybit.waiting import waiting_for
from straybit_faults.names import suggest_alternatives

OTHER_PORTS_S = 15.0
"""How long a new node may listen only on ports that its peer lacks, as for its first sync."""


class NewNode(ClusterChange):
    """An operation that adds a node to a copy's cluster. This implements `Arrival`."""

    def __init__(
        self, system: ComposeSystem, service: str, fault: str, *, like: str | None, port: int | None
    ) -> None:
        super().__init__(system, fault)
        host = system.backend
        self._name = service
        self._port = port
        self._id = ""
        self._elsewhere_since = math.inf
        with self._explaining():
            self._model = self._copy.model_with_profiles()
            _require_absent(host.services, service, self._model)
            self._service = self._model["services"][service]
            like = like or _choose_peer(host.services, self._service)
            self.peer = host.node_of(host.containers_of(like)[-1])
            self._emptied, self._shared = self._sort_mounts()
        self._peers_ports = self._ports_of(self.peer)
        self._peers_state = host.services.baseline_states.get(container_of(self.peer))

    def _sort_mounts(self) -> tuple[list[str], list[str]]:
        """Return which mount points of a newly added node start empty, and which are shared.

        The shared ones keep their present content, such as settings or another node's data.
        """
        disks = self._system.disks
        of_nodes = volumes_in(*disks.nodes().values())
        peers_mounts = disks.nodes().get(container_of(self.peer), {})
        emptied, shared = [], []
        for mount in self._writable_mounts():
            point = mount["target"].rstrip("/")
            volume = self._model.get("volumes", {}).get(mount.get("source"), {}).get("name")
            has_settings = volume in disks.volumes.folders and not peers_mounts.get(point)
            if mount["type"] != "volume" or volume in of_nodes or has_settings:
                shared.append(point)
            else:
                emptied.append(point)
        return emptied, shared

    def _writable_mounts(self) -> Iterator[Model]:
        if self._service.get("volumes_from"):
            raise VolumeRefusedError(f"{self._name} has `volumes_from`. Name its volumes instead")
        for mount in self._service.get("volumes") or ():
            if not mount.get("read_only") and mount["type"] != "tmpfs":
                yield mount

    # -- before the workload -----------------------------------------------------------------------

    @override
    def prepare(self) -> None:
        """Create the container of the node that joins the cluster.

        Compose may have to build or pull the image.
        """
        super().prepare()
        with self._explaining(), waiting_for(f"a container of {self._name}"), DeferredSignals():
            existing = self._copy.by_name().get(self._name)
            self._id = self._create_like(existing.id) if existing else self._create()

    def _create_like(self, id: str) -> str:
        """Create a container like a service's stopped one, but with empty volumes."""
        mounts = self._engine.inspect(id, f"{self._name} cannot be inspected").mounts
        points = {mount.destination.rstrip("/") for mount in mounts if mount.is_writable}
        return create_substitute(
            self._engine,
            id,
            service=self._service,
            disks=self._system.disks,
            changes=MountChanges(emptied=points.difference(self._shared)),
        )

    def _create(self) -> str:
        name, disks = self._name, self._system.disks
        store = self._services.known_store(container_of(self.peer))
        offline = store.offline if store else {}
        unset = offline.keys() - self._service.get("environment", {}).keys()
        additions = {
            "labels": disks.labels,
            "volumes": [{"type": "volume", "target": point} for point in self._emptied],
            "environment": {variable: offline[variable] for variable in unset},
        }
        options = ["--no-start", "--no-deps", "--no-recreate", f"--scale={name}=1"]
        volumes = {key: {"labels": disks.labels} for key in self._missing_volumes()}
        override = json.dumps({"services": {name: additions}, "volumes": volumes})
        disks.guardian.do(self._copy.compose("up", *options, name, added=override))
        return self._copy.by_name()[name].id

    def _missing_volumes(self) -> Iterator[str]:
        """Yield the compose file's named volumes that do not exist in Docker yet.

        An example is one that only a newly added node mounts, for reading.
        """
        existing = list_volumes(self._engine)
        for key, volume in self._model.get("volumes", {}).items():
            if not volume.get("external") and volume["name"] not in existing:
                yield key

    # -- during it ---------------------------------------------------------------------------------

    def perform(self) -> None:
        """Start the node that joins the cluster, and add it to the description and its store."""
        name, services = self._name, self._services
        with self._explaining(), DeferredSignals():
            services.admit(name, self._id)
            self._describe()
            services.start(name)

    def _describe(self) -> None:
        name, services, model = self._name, self._services, self._copy.model
        self._copy.model = {**model, "services": {**model["services"], name: self._service}}
        services.description = descriptions.with_service(
            services.description, name, like=service_of(self.peer), port=self._port
        )
        services.processes[name] = services.processes.get(container_of(self.peer), [])
        if self._peers_state is not None:
            services.baseline_states[name] = self._peers_state
        for store in self._host.driven:
            if name in (settings := services.description.stores[store.name]).nodes:
                store.use([*store.containers, name], settings)

    def is_starting(self) -> bool:
        """Return whether a node that joins the cluster runs, but does not listen on a port yet.

        Raises InvalidTrial if it only listens on ports that its driver does not use.
        """
        name, services = self._name, self._services
        if not services.running(name):
            return False
        ports = self._ports_of(name)
        store = services.description.driven.get(name)
        if store is None or store.host:  # the loopback's ports are not seen
            return bool(self._peers_ports) and not ports
        if store.port_of(name) in ports:
            return False
        if ports and ports.isdisjoint(self._peers_ports):
            self._elsewhere_since = min(self._elsewhere_since, LIVE.now())
            if LIVE.now() > self._elsewhere_since + OTHER_PORTS_S:
                raise InvalidTrial(
                    f'{name} listens on other ports than {self.peer}. Write Join("{name}", '
                    f"port={min(ports)}), if that is the one for clients"
                )
        return True

    def await_start(self) -> None:
        """Wait until a node that joins the cluster listens, or its time to start is up."""
        timeout_s = self._services.start_timeout_s
        with waiting_for(f"{self._name} to listen", timeout_s):
            LIVE.wait_until(lambda: not self.is_starting(), timeout_s, every_s=START_POLL_S)

    @contextmanager
    def cut_off(self, *, from_test: bool) -> Iterator[None]:
        """Cut a newly added node off from all other nodes during a `with` block.

        With `from_test`, it is also cut off from the test, and so from all published ports.
        """
        node = self._host.node_of(self._name)
        with self._explaining():
            others = set(self._host.require_attachment().sidecars.book.services) - {node}
            if from_test:  # a published port may lead to a peer
                others.add(TEST)
            pairs = [pair for other in others for pair in ((node, other), (other, node))]
            with self._host.cut(pairs):
                yield

    def search_volumes(self, pattern: str, *, shared: bool) -> set[str]:
        """Search the volumes of a newly added node for a regex, and return the matches.

        `shared` selects the volumes that it shares with other nodes, instead of its own.
        """
        details = self._services.details
        others = (details[name] for name in self._services.names if name != self._name)
        in_common = {volume for container in others for volume in container.volumes}
        names = {one for one in details[self._name].volumes if (one in in_common) == shared}
        with self._explaining():
            return self._system.disks.matches_in(names, pattern)

    def _ports_of(self, node: str) -> set[int]:
        sidecars = self._host.require_attachment().sidecars
        with sidecars.lock:  # a new one answers only once it is attached
            own = [sidecar for sidecar in sidecars if sidecar.node == node]
            return {port for sidecar in own for port in sidecars.listening(sidecar)}


def _require_absent(services: ComposeServices, service: str, model: Model) -> None:
    absent = [name for name in model["services"] if not services.replicas_of(name)]
    if service not in model["services"]:
        suggestion = suggest_alternatives(service, absent, "these are not running:")
        raise VolumeRefusedError(f"the compose file has no such service; {suggestion}")
    if service not in absent or service in services.leaving:
        raise VolumeRefusedError(
            f"{service} has been running. Add a service with `profiles: [spare]`, "
            "which compose does not start by itself"
        )
    if model["services"][service].get("network_mode", "bridge") != "bridge":
        raise VolumeRefusedError(f"{service} has a `network_mode`. Give it a network of its own")


def _choose_peer(services: ComposeServices, service: Model) -> str:
    """Choose the existing node whose description settings a newly added service should inherit.

    It must hold data and have the same image. Raise VolumeRefusedError if there is none, or if such
    nodes belong to different stores or groups.
    """
    description, models = services.description, services.application.model["services"]
    with_data = [
        name for name in services.names if name in {*description.driven, *description.read}
    ]
    source = "image" if "image" in service else "build"
    alike = [name for name in with_data if models[name].get(source) == service.get(source)]
    if len({tuple(descriptions.role_of(description, name)) for name in alike}) != 1:
        example = [*services.names, *with_data, *alike][-1]
        raise VolumeRefusedError(
            f'straybit cannot tell which node it is like. Add one, as in like="{example}"'
        )
    return alike[-1]
