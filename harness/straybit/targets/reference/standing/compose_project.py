"""Connect to a cluster that plain `docker compose up` started.

Unlike `straybit cluster up`, compose starts no supervisor process and writes no `cluster.json`.
The cluster's settings and addresses are therefore read from the Docker engine.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from straybit.backends import BackendError
from straybit.backends.containers.containers import SERVICE, Containers
from straybit.backends.containers.engine import (
    Engine,
    EngineError,
    find_engine,
)
from straybit.backends.containers.owner import RUN
from straybit.backends.containers.reach import open_route
from straybit.backends.containers.route import HOST
from straybit.backends.readiness import await_call, await_proxy
from straybit.targets.reference.cluster import ReferenceCluster, Spec
from straybit.targets.reference.containers import RESTART_TIMEOUT_S
from straybit.targets.reference.control import Control, NodeSilentError
from straybit.targets.reference.on_containers import (
    POLL_INTERVAL_S,
    DockerBackend,
    connect_cluster,
)
from straybit.targets.reference.service_names import service_names
from straybit.targets.reference.standing.cluster_file import NoClusterError
from straybit.targets.reference.system import ClusterSystem
from straybit_faults.client import ProxyServer
from straybit_nodes.contained import API, BACK, CONTROL, DATA, FRONT, layout_from, node_config

DEFAULT_PROJECT = "straybit"
"""The `name` in compose.yaml."""
PROJECT_LABEL = "com.docker.compose.project"
NO_PORT = 0
"""Placeholder for the control port of a stopped container."""


def project_name() -> str:
    """Return the project name that `docker compose up` uses for straybit's compose.yaml."""
    return os.environ.get("COMPOSE_PROJECT_NAME") or DEFAULT_PROJECT


@contextmanager
def attach_project(project: str) -> Iterator[ReferenceCluster]:
    """Connect to the cluster of a compose project for the duration of the block.

    The cluster keeps running afterwards.
    Only the last lines of its logs are copied.
    That is enough to show its status or restore it, but not to run trials.
    Raises NoClusterError if Docker is unreachable or the project has no running cluster,
    and BackendError if the cluster is unusable.
    """
    with ExitStack() as stack:
        engine = stack.enter_context(closing(_find_engine_of(project)))
        containers = stack.enter_context(closing(ProjectContainers(engine, project)))
        containers.find()
        containers.use_route(open_route(engine, containers.inspect(BACK).image))
        proxy = ProxyServer(HOST, containers.port(BACK, API))
        await_proxy(proxy, BACK, containers, budget_s=DockerBackend.start_s)
        proxy.follow_clock()
        containers.clock = proxy.clock
        containers.watch()
        folder = Path(stack.enter_context(TemporaryDirectory(prefix="straybit-")))
        yield stack.enter_context(_connect(containers, folder))


def _find_engine_of(project: str) -> Engine:
    """Return the Docker engine that hosts the project. The caller must close it.

    Raises NoClusterError if the project has no running cluster.
    """
    try:
        engine = find_engine()
    except EngineError:
        raise NoClusterError("no Docker engine answers") from None
    with ExitStack() as on_error:
        on_error.callback(engine.close)
        states = {}
        for container in engine.containers(f"{PROJECT_LABEL}={project}"):
            labels = container.labels
            if RUN in labels:
                states[labels.get(SERVICE)] = container.state
        has_proxies = FRONT in states and BACK in states
        any_running = "running" in states.values()
        if not (has_proxies and any_running):
            raise NoClusterError(f"the compose project {project} runs no cluster")
        for proxy in (FRONT, BACK):
            if states[proxy] != "running":
                problem = f"{proxy} of the compose project {project} is {states[proxy]}"
                raise BackendError(f"{problem}; run `docker compose restart {proxy}`")
        on_error.pop_all()
    return engine


class ProjectContainers(Containers):
    """Implements Services for containers that belong to the user's compose project."""

    def __init__(self, engine: Engine, project: str) -> None:
        super().__init__(engine, f"{PROJECT_LABEL}={project}", harness=(FRONT, BACK))
        self.project = project
        self.controls: dict[str, Control] = {}

    def find(self) -> None:
        """Find the containers, and which of them are paused. Raises EngineError."""
        super().find()
        for name in self:
            self.set_paused(name, self.inspect(name).state.paused)

    def environment(self) -> dict[str, str]:
        """Return the variables that describe the cluster.

        All nodes have the same values, so they are read from the container of straybit's proxy.
        """
        return self.inspect(BACK).config.environment

    def control_address(self, name: str) -> tuple[str, int]:
        """Return the address of a node's control port."""
        if CONTROL not in self._ports[name]:
            return HOST, NO_PORT
        return HOST, self.port(name, CONTROL)

    def start(self, name: str, *, wait: bool = False) -> None:
        """See Services.start.

        By default, these nodes start running immediately, so wait for any reply, not for `held`.
        Then resume the node, in case the project was configured to start nodes as `held`.
        """
        super().start(name)
        control = self.controls[name]
        control.move(self.control_address(name))
        await_call(
            control.healthz,
            name,
            self,
            budget_s=RESTART_TIMEOUT_S,
            every_s=POLL_INTERVAL_S,
            error=NodeSilentError,
        )
        control.resume()

    def end(self) -> None:
        """Do nothing: the user owns the cluster."""

    def clean(self, keep: bool) -> None:
        """Do nothing: the user owns the cluster."""


def _connect(containers: ProjectContainers, folder: Path) -> ReferenceCluster:
    environment = containers.environment()
    spec = _read_spec(environment)
    names = service_names(spec.topology)
    if missing := [name for name in names if name not in set(containers)]:
        problem = (
            f"the compose project {containers.project} has no container for {', '.join(missing)}"
        )
        raise BackendError(f"{problem}; run `docker compose up --wait`")
    token = environment.get("STRAYBIT_TOKEN") or _read_shared_token(containers, names)
    containers.controls = {
        name: Control(name, containers.control_address(name), token) for name in names
    }
    _copy_logs(containers, names, folder / "logs")
    published = layout_from(environment).published
    cluster = connect_cluster(
        spec,
        folder,
        services=containers,
        controls=containers.controls,
        port=lambda container, listener: containers.port(container, published[listener]),
    )
    cluster.proxy.follow_clock()
    cluster.system = ClusterSystem(cluster)
    return cluster


def _read_spec(environment: Mapping[str, str]) -> Spec:
    try:
        topology = layout_from(environment).topology
        node = node_config(topology.services()[0].name, environment, token="")
    except ValueError as error:
        raise BackendError(f"the settings of the cluster cannot be read: {error}") from None
    return Spec(
        topology=topology,
        defences=frozenset(node.defences),
        rules=node.rules,
        seed=node.seed,
        ticks=node.ticks,
        keys=(node.access_key, node.secret_key),
    )


def _read_shared_token(containers: ProjectContainers, names: list[str]) -> str:
    """Read the control token from the nodes' shared volume."""
    running = [name for name in names if containers.running(name)]
    if not running:
        problem = f"no node of the compose project {containers.project} is running"
        raise BackendError(f"{problem}; run `docker compose up --wait`")
    return containers.execute(running[0], ["cat", f"{DATA}/token"])


def _copy_logs(containers: ProjectContainers, names: list[str], logs: Path) -> None:
    logs.mkdir()
    for name in names:
        events = [f"{line}\n" for _, line in containers.log(name) if line.startswith("{")]
        (logs / f"{name}.ndjson").write_text("".join(events))
