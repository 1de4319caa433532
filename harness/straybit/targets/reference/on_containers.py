"""Run services as containers: `docker compose` starts them, and the Docker SDK controls and watches them."""

from __future__ import annotations

import ipaddress
import logging
import random
import secrets
import shutil
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path

import msgspec
from tenacity import Retrying, retry_if_exception, stop_after_attempt, wait_fixed

from straybit.backends import BackendError
from straybit.backends.clock import LIVE
from straybit.backends.containers.engine import Engine, EngineError, ask_compose, compose_version, find_engine
from straybit.backends.containers.images import require_images
from straybit.backends.containers.owner import RUN, this_owner
from straybit.backends.folders import cluster_folder
from straybit.backends.logs import Follower
from straybit.backends.observers import Observers
from straybit.backends.readiness import await_proxy
from straybit.backends.threads import HeldBack
from straybit.targets.reference.backends import ClusterBackend
from straybit.targets.reference.cluster import Cluster, Spec
from straybit.targets.reference.compose_file import compose_yaml
from straybit.targets.reference.containers import ClusterContainers
from straybit.targets.reference.control import Control, ControlError
from straybit.targets.reference.readiness import make_ready
from straybit_faults.client import ProxyError, ProxyServer
from straybit_nodes.contained import API, BACK, CONTROL, FRONT, Layout
from straybit_nodes.topology import CLIENT

ATTEMPTS = 5
"""Maximum number of attempts to find a free network, and to remove everything."""
AGAIN_S = 0.5
_LOG = logging.getLogger(__name__)
RESTART_S = 5.0
"""Time to restart one server (two containers at once) on two cores, while the July scenario's load is running."""
LOOK_EVERY_S = 0.2
"""Polling interval during the start. Polling a container costs more than polling a process."""
HOST = "127.0.0.1"
ROUTES = Path("/proc/net/route")
"""The host's routing table. Networks that the host already reaches, such as a VPN, must stay reachable."""


class DockerBackend(ClusterBackend):
    """Runs each cluster as its own compose project; containers, networks and volumes carry the run's label.

    If this process is killed, they are left behind; `straybit sweep` removes them.
    """

    name = "docker"
    clock = LIVE
    start_s = 60.0

    def __init__(self) -> None:
        super().__init__()
        self._lock = threading.Lock()
        self._engine: Engine | None = None

    @property
    def engine(self) -> Engine:
        """The engine, which is looked up on first use. Raises EngineError."""
        with self._lock:
            if self._engine is None:
                compose_version()
                engine = find_engine()
                require_images(engine)
                self._engine = engine
            return self._engine

    def _launch(self, spec: Spec, folder: Path | None) -> Cluster:
        engine = self.engine
        with ExitStack() as taken:
            home = cluster_folder(folder)
            if folder is None:
                taken.callback(shutil.rmtree, home, ignore_errors=True)
            project = _Project(spec, home, temporary=folder is None)
            cluster = project.start(engine, self.start_s)
            taken.pop_all()
        return cluster

    def _release(self) -> None:
        with self._lock:
            if self._engine is not None:
                self._engine.close()
                self._engine = None


class _Project:
    """Builds one cluster, from a specification to a healthy compose project."""

    def __init__(self, spec: Spec, home: Path, *, temporary: bool) -> None:
        self.spec = spec
        self.home = home
        self.temporary = temporary
        self.run = f"straybit-{secrets.token_hex(4)}"
        self.token = secrets.token_hex(16)
        self.file = home / "compose.yaml"

    def start(self, engine: Engine, budget_s: float) -> Cluster:
        """Start the cluster. Raises BackendError after removing everything again."""
        try:
            layout = Layout(self.spec.topology)
            self.file.write_text(compose_yaml(self.spec.topology))
        except (ValueError, OSError) as error:
            raise BackendError(f"the cluster's compose.yaml cannot be written: {error}") from None
        containers = ClusterContainers(engine, self.run, logs=self.home / "logs", down=partial(self._down, engine))
        with _or_down(containers.end, partial(containers.clean, keep=False)):
            self._up(engine)
            cluster = self._cluster(layout, containers)
        with _or_down(cluster.close):
            patience = {"budget_s": budget_s, "every_s": LOOK_EVERY_S}
            await_proxy(cluster.network, FRONT, containers, **patience)
            await_proxy(cluster.proxy, BACK, containers, **patience)
            make_ready(cluster, containers, **patience)
        return cluster

    def environment(self, net: str) -> dict[str, str]:
        """Return the environment variables for compose.yaml."""
        spec = self.spec
        return {
            RUN.replace(".", "_").upper(): self.run,
            "STRAYBIT_OWNER": this_owner(),
            "STRAYBIT_NET": net,
            "STRAYBIT_S3_PORT": "0",
            "STRAYBIT_TOKEN": self.token,
            "STRAYBIT_DEFENCES": ",".join(sorted(spec.defences)) or "none",
            "STRAYBIT_RULES": msgspec.json.encode(spec.rules).decode(),
            "STRAYBIT_SEED": str(spec.seed),
            "STRAYBIT_HELD": "true",
            "STRAYBIT_NO_HEALTHCHECK": "true",
            "STRAYBIT_TICKS": "true" if spec.ticks else "false",
            "STRAYBIT_ACCESS_KEY": spec.keys[0],
            "STRAYBIT_SECRET_KEY": spec.keys[1],
        }

    def _up(self, engine: Engine) -> None:
        for net in _free_nets(engine):
            try:
                ask_compose(self.run, self.file, ["up", "--detach", "--no-build"], env=self.environment(net))
            except EngineError as error:
                if "overlaps" not in error.said:  # another process took the addresses after the check
                    raise
            else:
                return
        raise EngineError(f"no free network of 256 addresses was found in {ATTEMPTS} attempts; remove unused networks")

    def _down(self, engine: Engine) -> None:
        """Remove everything, and try again while the engine reports that a network is still in use.

        Engine 20.10 can miscount the users of a network, and then keeps it until the engine is restarted.
        In that case, only an empty network remains. This is logged as a warning, and the run does not fail.
        """
        arguments = ["down", "--volumes", "--remove-orphans", "--timeout", "0"]
        retrying = Retrying(
            retry=retry_if_exception(_in_use), stop=stop_after_attempt(ATTEMPTS), wait=wait_fixed(AGAIN_S), reraise=True
        )
        try:
            retrying(ask_compose, self.run, self.file, arguments, env=self.environment("10.208.0"))
        except EngineError as error:
            if not _in_use(error) or engine.containers(f"{RUN}={self.run}"):
                raise
            _LOG.warning(
                "straybit: the engine keeps an empty network of the run %s, of which it says %s; "
                "start the engine again, and `straybit sweep` removes it",
                self.run,
                error.said.rpartition(": ")[2],
            )

    def _cluster(self, layout: Layout, containers: ClusterContainers) -> Cluster:
        containers.find()
        names = [service.name for service in self.spec.topology.services()]
        controls = {name: Control(name, (HOST, containers.port(name, CONTROL)), self.token) for name in names}
        containers.steer(controls)
        observers = Observers(Follower({name: self.home / "logs" / f"{name}.ndjson" for name in names}))
        cluster = Cluster(
            self.spec,
            self.home,
            backend=DockerBackend.name,
            services=containers,
            controls=controls,
            proxy=ProxyServer(HOST, containers.port(BACK, API)),
            network=ProxyServer(HOST, containers.port(FRONT, API)),
            run=self.run,
            endpoints={
                link.callee: f"http://{HOST}:{containers.port(FRONT, layout.ports[link.name])}"
                for link in self.spec.topology.links()
                if link.caller == CLIENT
            },
            observers=observers,
        )
        cluster.restart_s = RESTART_S
        containers.follow(observers.exited)
        if self.temporary:
            containers.temporary = self.home
        return cluster


@contextmanager
def _or_down(*steps: Callable[[], None]) -> Iterator[None]:
    """Run the cleanup `steps` if the block fails. Their errors are reported after the original one."""
    try:
        yield
    except BaseException as error:
        with HeldBack():  # defer a second Ctrl-C until cleanup has finished
            failed = [more for step in steps if (more := _failure(step)) is not None]
            if isinstance(error, BackendError | ControlError | ProxyError | OSError):
                what = str(error) if isinstance(error, BackendError) else f"the cluster did not start: {error}"
                both = BackendError("; ".join([what, *map(str, failed)]))
                both.left = next((more.left for more in failed if more.left), "")
                raise both from error
            if failed:
                raise failed[0] from error
            raise


def _failure(step: Callable[[], None]) -> BackendError | None:
    """Run one cleanup step and return its error, so that the other steps still run."""
    try:
        step()
    except BackendError as error:
        return error
    except Exception as error:
        return BackendError(f"{type(error).__name__}: {error}")
    return None


def _free_nets(engine: Engine) -> list[str]:
    """Return free networks of 256 addresses; those that do not overlap the host's own routes come first."""
    networks = engine.ask(lambda api: api.networks(), "networks cannot be listed")
    taken = [
        ipaddress.IPv4Network(config["Subnet"], strict=False)
        for network in networks
        for config in (network.get("IPAM") or {}).get("Config") or []
        if "." in config.get("Subnet", "")
    ]
    tried = random.SystemRandom().sample(range(1 << 12), ATTEMPTS * 4)
    nets = [f"10.{209 + number // 256 % 16}.{number % 256}" for number in tried]
    free = [net for net in nets if not _overlaps(net, taken)]
    routes = _routes(ROUTES.read_text() if ROUTES.is_file() else "")
    return sorted(free, key=lambda net: _overlaps(net, routes))[:ATTEMPTS]


def _overlaps(net: str, others: Iterable[ipaddress.IPv4Network]) -> bool:
    return any(ipaddress.IPv4Network(f"{net}.0/24").overlaps(other) for other in others)


def _routes(table: str) -> list[ipaddress.IPv4Network]:
    """Return the networks in /proc/net/route that the host does not reach through its default route."""
    rows = [line.split() for line in table.splitlines()[1:]]
    words = [(int(row[1], 16).to_bytes(4, "little"), int(row[7], 16).to_bytes(4, "little")) for row in rows]
    return [
        ipaddress.IPv4Network((to, str(ipaddress.IPv4Address(mask))), strict=False) for to, mask in words if any(mask)
    ]


def _in_use(error: BaseException) -> bool:
    return isinstance(error, EngineError) and "has active endpoints" in error.said
