"""The backends that can run a reference cluster. To add one, write a module and add a line here."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterable, Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from pkgutil import resolve_name
from typing import Any, Self

from straybit.backends import BackendError
from straybit.backends.clock import LIVE, Clock
from straybit.backends.threads import DeferredSignals
from straybit.targets.reference.cluster import ReferenceCluster, Spec
from straybit.targets.reference.control import ControlError, NodeSilentError
from straybit.targets.reference.system import ClusterSystem
from straybit_faults.client import ProxyError
from straybit_nodes.topology import Topology

BACKENDS = {
    "process": "straybit.targets.reference.on_processes:ProcessBackend",
    "sim": "straybit.targets.reference.virtual.backend:SimBackend",
    "docker": "straybit.targets.reference.on_containers:DockerBackend",
}


class ClusterBackend(ABC):
    """Base class for backends that run reference clusters. Can be used as a context manager."""

    name: str
    """The name for the option `--backend`."""
    clock: Clock = LIVE
    """The source of time, clients and concurrency for its clusters."""
    start_s = 30.0
    """Time limit for a whole cluster to start.

    The limit is generous, because a busy machine is many times slower than an idle one.
    """
    has_few_cpus = False
    """Whether this machine is too small to run a heavy scenario at full speed."""
    reuses_containers = False
    """Whether a closed cluster's containers may wait for the next one, until the backend closes."""

    def __init__(self) -> None:
        self._clusters: list[ReferenceCluster] = []

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def start(
        self,
        topology: Topology,
        *,
        defences: Iterable[str] = (),
        folder: Path | None = None,
        **options: Any,  # noqa: ANN401 - passed on to Spec
    ) -> ReferenceCluster:
        """Launch a cluster with this topology; `options` are the other fields of `Spec`."""
        return self.launch(Spec(topology=topology, defences=frozenset(defences), **options), folder)

    def launch(self, spec: Spec, folder: Path | None = None) -> ReferenceCluster:
        """Start every service.

        Return when all control ports answer and every view lists all members.
        `folder` is for logs and data.
        The data is removed on close, unless the spec says to keep it.
        If `folder` is None, a temporary folder is used and removed on close.
        Raises BackendError after stopping everything that was started.
        """
        try:
            cluster = self._launch(spec, folder)
        except (ControlError, ProxyError, OSError) as error:
            failure = BackendError(f"the cluster did not start: {error}")
            failure.slow = isinstance(error, NodeSilentError)
            raise failure from error
        cluster.system = ClusterSystem(cluster)
        self._clusters = [earlier for earlier in self._clusters if not earlier.closed]
        self._clusters.append(cluster)
        return cluster

    def close(self) -> None:
        """Stop every cluster that this backend started; safe to call twice.

        KeyboardInterrupt is deferred until this has finished.
        """
        with DeferredSignals(), ExitStack() as stack:  # all are closed, even if one of them raises
            stack.callback(self._release)
            for cluster in self._clusters:
                stack.callback(cluster.close)

    @abstractmethod
    def _launch(self, spec: Spec, folder: Path | None) -> ReferenceCluster:
        """See `launch`."""

    @abstractmethod
    def _release(self) -> None:
        """Release shared resources. Called after all clusters have been closed."""


@contextmanager
def open_backend(name: str) -> Iterator[ClusterBackend]:
    """Open the named backend, and stop its clusters at the end.

    Raises BackendError for an unknown name.
    """
    if name not in BACKENDS:
        raise BackendError(f"there is no backend {name!r}; choose from {', '.join(BACKENDS)}")
    backend_class = resolve_name(BACKENDS[name])
    with backend_class() as backend:
        yield backend
