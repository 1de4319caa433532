"""Run services as containers.

`docker compose` starts them, and the Docker SDK controls and watches them.
"""

from __future__ import annotations

import os
import secrets
import threading
from collections.abc import Callable, Mapping
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import NamedTuple

import msgspec

from straybit.backends import BackendError, clean_up_on_error
from straybit.backends.containers.engine import Engine, EngineError, compose_version, find_engine
from straybit.backends.containers.guardian import Guardian
from straybit.backends.containers.images import images, require_images
from straybit.backends.containers.reach import open_route
from straybit.backends.containers.route import HOST
from straybit.backends.containers.toxiproxy_client import ToxiproxyServer
from straybit.backends.folders import cluster_folder
from straybit.backends.readiness import await_proxy
from straybit.backends.services import Services
from straybit.inputs.advice import backend_option
from straybit.targets.reference.backends import ClusterBackend
from straybit.targets.reference.cluster import ReferenceCluster, Spec
from straybit.targets.reference.compose_file import pod_yaml
from straybit.targets.reference.containers import ClusterContainers
from straybit.targets.reference.control import Control, ControlError
from straybit.targets.reference.readiness import make_ready
from straybit.targets.reference.renewal import RenewableContainers
from straybit.targets.reference.service_names import service_names
from straybit_faults.client import ProxyServer
from straybit_nodes.contained import BACK, FRONT, POD_NET, Layout
from straybit_nodes.topology import CLIENT

EXPECTED_RESTART_S = 5.0
"""Expected time to restart the two containers of one server.

The estimate is for two cores, under the load of the July scenario.
"""
POLL_INTERVAL_S = 0.1
"""Polling interval during the start. Polling a container costs more than polling a process."""


class _Idle(NamedTuple):
    """The containers of a closed cluster, and the text of their compose file."""

    containers: RenewableContainers
    text: str


class DockerBackend(ClusterBackend):
    """Runs each cluster as a compose project.

    Containers, networks and volumes carry the run's label.
    If this process dies, even by SIGKILL, a `Guardian` removes them.
    """

    name = "docker"
    start_s = 60.0
    has_few_cpus = (os.cpu_count() or 1) <= 2

    def __init__(self) -> None:
        super().__init__()
        self._lock = threading.Lock()
        self._engine: Engine | None = None
        self._idle: _Idle | None = None

    @property
    def engine(self) -> Engine:
        """The Docker engine, which is looked up on first use. Raises EngineError."""
        with self._lock:
            if self._engine is None:
                engine = _require_engine()
                require_images(engine)
                self._engine = engine
            return self._engine

    def _launch(self, spec: Spec, folder: Path | None) -> ReferenceCluster:
        token = secrets.token_hex(16)
        try:
            text = pod_yaml(spec.topology)
        except ValueError as error:
            raise BackendError(f"the cluster's compose.yaml cannot be written: {error}") from None
        variables = _environment(spec, token)
        renewed = self._renew_idle(text, variables, folder)
        containers = renewed or self._create(text, variables, folder)
        with clean_up_on_error(partial(containers.clean, keep=False)):
            cluster = _connect(spec, containers, token)
            if renewed is None:
                containers.clock = cluster.proxy.clock
                containers.follow(cluster.observers.exited)
            else:
                containers.on_exit = cluster.observers.exited
        with clean_up_on_error(cluster.close):
            polling = {"budget_s": self.start_s, "every_s": POLL_INTERVAL_S}
            await_proxy(cluster.network, FRONT, containers, **polling)
            await_proxy(cluster.proxy, BACK, containers, **polling)
            cluster.proxy.follow_clock()
            containers.clock = cluster.proxy.clock
            make_ready(cluster, containers, **polling)
        if self.reuses_containers:
            containers.on_idle = partial(self._replace_idle, _Idle(containers, text))
        return cluster

    def _create(
        self, text: str, variables: Mapping[str, str], folder: Path | None
    ) -> RenewableContainers:
        engine = self.engine
        containers = RenewableContainers(
            engine, cluster_folder(folder), Guardian(), is_temporary=folder is None
        )
        with clean_up_on_error(partial(containers.clean, keep=False)):
            containers.up(text, variables)
            containers.use_route(open_route(engine, images()["STRAYBIT_IMAGE"]))
        return containers

    def _renew_idle(
        self, text: str, variables: Mapping[str, str], folder: Path | None
    ) -> RenewableContainers | None:
        """Return the idle containers with new nodes in them. If that fails, remove them."""
        with self._lock:
            idle, self._idle = self._idle, None
        if idle is None:
            return None
        with ExitStack() as unless_renewed:
            unless_renewed.callback(idle.containers.remove)
            if idle.text != text:
                return None
            home = cluster_folder(folder)
            try:
                idle.containers.renew(variables, home, is_temporary=folder is None)
            except (BackendError, ControlError):
                return None
            (home / "compose.yaml").write_text(text)
            unless_renewed.pop_all()
        return idle.containers

    def _replace_idle(self, idle: _Idle | None) -> None:
        with self._lock:
            previous, self._idle = self._idle, idle
        if previous is not None:
            previous.containers.remove()

    def _release(self) -> None:
        try:
            self._replace_idle(None)
        finally:
            with self._lock:
                if self._engine is not None:
                    self._engine.close()
                    self._engine = None


def _require_engine() -> Engine:
    try:
        compose_version()
        return find_engine()
    except EngineError as error:
        message = f"{error}. To run without containers, use {backend_option('process')}"
        raise EngineError(message, error.reason) from None


def _environment(spec: Spec, token: str) -> dict[str, str]:
    """Return the variables of compose.yaml that describe the cluster."""
    return {
        "STRAYBIT_S3_PORT": "0",
        "STRAYBIT_TOKEN": token,
        "STRAYBIT_DEFENCES": ",".join(sorted(spec.defences)) or "none",
        "STRAYBIT_RULES": msgspec.json.encode(spec.rules).decode(),
        "STRAYBIT_SEED": str(spec.seed),
        "STRAYBIT_HELD": "true",
        "STRAYBIT_NO_HEALTHCHECK": "true",
        "STRAYBIT_TICKS": "true" if spec.ticks else "false",
        "STRAYBIT_ACCESS_KEY": spec.keys[0],
        "STRAYBIT_SECRET_KEY": spec.keys[1],
    }


def _connect(spec: Spec, containers: ClusterContainers, token: str) -> ReferenceCluster:
    """Connect to started containers."""
    layout = Layout(spec.topology, POD_NET)
    containers.controls = {
        name: Control(name, (HOST, containers.port(name, layout.published[name])), token)
        for name in service_names(spec.topology)
    }
    cluster = connect_cluster(
        spec,
        containers.home,
        services=containers,
        controls=containers.controls,
        port=lambda container, listener: containers.port(container, layout.published[listener]),
    )
    cluster.run = containers.run
    return cluster


def connect_cluster(
    spec: Spec,
    folder: Path,
    *,
    services: Services,
    controls: Mapping[str, Control],
    port: Callable[[str, str], int],
) -> ReferenceCluster:
    """Return a cluster that runs in containers.

    `port(container, listener)` returns the host's port for a key of `Layout.published`.
    """
    cluster = ReferenceCluster(
        spec,
        folder,
        backend=DockerBackend.name,
        services=services,
        controls=controls,
        proxy=ProxyServer(HOST, port(BACK, BACK)),
        network=ToxiproxyServer(HOST, port(FRONT, FRONT)),
        endpoints={
            link.callee: f"http://{HOST}:{port(FRONT, link.name)}"
            for link in spec.topology.links(CLIENT)
        },
    )
    cluster.restart_s = EXPECTED_RESTART_S
    return cluster
