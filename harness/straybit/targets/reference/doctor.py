"""Find out whether a backend works, by starting the smallest cluster on it."""

from __future__ import annotations

from straybit.backends import BackendError
from straybit.backends.doctor import Finding
from straybit.targets.reference.backends import open_backend
from straybit_nodes.topology import Topology

CLUSTER_CHECK = "a small cluster"


def check_cluster(backend_name: str) -> Finding:
    """Return the doctor's finding on the model. The start is the same as that of any run."""
    try:
        with open_backend(backend_name) as backend:
            cluster = backend.start(Topology.gossip_only(2))
            seen = "two nodes started, and they answer"
            if backend_name == "docker":
                seen += f"; {_describe_clock(cluster.proxy.clock.offset_s)}"
    except (BackendError, OSError) as error:
        return Finding(backend_name, CLUSTER_CHECK, False, str(error))
    return Finding(backend_name, CLUSTER_CHECK, True, seen)


def _describe_clock(offset_s: float) -> str:
    if offset_s:
        return f"the engine has its own clock, at an offset of {offset_s:+.3f} s"
    return "the engine shares this machine's clock"
