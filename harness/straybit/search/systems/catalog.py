"""The names of the systems that `straybit check` can start."""

from __future__ import annotations

from straybit.search.systems.replicated import Replicated
from straybit.targets.start import find_target
from straybit_faults.names import suggest_alternatives

S3 = "s3"
SYSTEMS = {
    "etcd": "straybit.search.systems.etcd:Etcd",
    "nats": "straybit.search.systems.nats:Nats",
    "postgres-replication": "straybit.search.systems.postgres:PostgresReplication",
    "valkey-cluster": "straybit.search.systems.valkey:ValkeyCluster",
}


def find_system(name: str) -> type[Replicated]:
    """Return the system with this name, or at `MODULE:CLASS`. Raises ValueError and TargetError."""
    if name not in SYSTEMS and ":" not in name:
        alternatives = suggest_alternatives(name, sorted([*SYSTEMS, S3]), "there are")
        raise ValueError(
            "name the server: --to HOST:PORT, "
            "or --through VARIABLE if COMMAND reads it from there. "
            f"Or name a system; {alternatives}"
        )
    system = type(find_target(SYSTEMS.get(name, name)))
    if not issubclass(system, Replicated):
        raise ValueError(  # noqa: TRY004 - user's input
            f"{name} is not a subclass of Replicated; for other targets, use straybit campaign"
        )
    return system
