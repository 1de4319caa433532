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


class Launcher:
    """Starts reference clusters. Backends stay open, so that later clusters can reuse them."""

    def __init__(self) -> None:
        self._backends: dict[object, ClusterBackend] = {}
        self._stack = ExitStack()

    def launch(self, config: ClusterConfig) -> ReferenceCluster:
        """Start a cluster that the caller closes. Raises BackendError."""
        name, spec = config
        key = config if name == "sim" else name  # each simulated backend has only one cluster
        if key not in self._backends:
            self._backends[key] = self._stack.enter_context(open_backend(name))
            self._backends[key].reuses_containers = True
        return self._backends[key].launch(spec)

    def close(self) -> None:
        """Stop every backend."""
        self._stack.close()


def cluster_in(pool: Pool, config: ClusterConfig) -> ReferenceCluster:
    """Return the pool's cluster with this configuration if it is clean, or start a new one.

    Raises BackendError.
    """
    return pool.get(config, lambda: pool.shared(Launcher).launch(config))


class Clusters(Pool):
    """A pool for reference clusters."""

    def cluster(self, config: ClusterConfig) -> ReferenceCluster:
        """See `cluster_in`."""
        return self.get(config, lambda: self.launch(config))

    def launch(self, config: ClusterConfig) -> ReferenceCluster:
        """See Launcher."""
        return self.shared(Launcher).launch(config)
