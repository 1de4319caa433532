"""Reference clusters that keep running between trials."""

from __future__ import annotations

from contextlib import ExitStack

from straybit.targets.pool import Pool
from straybit.targets.reference.backends import ClusterBackend, open_backend
from straybit.targets.reference.cluster import ReferenceCluster, Spec
from straybit_nodes.defences import parse_defences
from straybit_nodes.gossip.rules import Rules
from straybit_nodes.topology import Topology

ClusterConfig = tuple[str, Spec]
"""The name of a backend, and the specification of a cluster on it."""


def cluster_config(
    backend: str, topology: Topology, defences: str, seed: int, *, slow_motion: int = 1
) -> ClusterConfig:
    """Return the argument for `Clusters.cluster`. Raises ValueError for an unknown defence."""
    return backend, Spec(
        topology=topology,
        defences=parse_defences(defences),
        rules=Rules().slowed(slow_motion),
        seed=seed,
        slow_motion=slow_motion,
    )


class Clusters(Pool):
    """A pool that can start reference clusters.

    Backends stay open, so that later clusters can reuse them.
    """

    def __init__(self, size: int = 1) -> None:
        super().__init__(size)
        self._backends: dict[object, ClusterBackend] = {}
        self._stack = ExitStack()

    def close(self) -> None:
        """Stop every system, and then every backend."""
        with self._stack:
            self._backends.clear()
            super().close()

    def cluster(self, config: ClusterConfig) -> ReferenceCluster:
        """Return the running cluster with this configuration if it is clean, or start a new one.

        Raises BackendError.
        """
        return self.get(config, lambda: self.launch(config))

    def launch(self, config: ClusterConfig) -> ReferenceCluster:
        """Start a cluster that the caller closes. Raises BackendError."""
        name, spec = config
        key = config if name == "sim" else name  # each simulated backend has only one cluster
        if key not in self._backends:
            self._backends[key] = self._stack.enter_context(open_backend(name))
            self._backends[key].reuses_containers = True
        return self._backends[key].launch(spec)
