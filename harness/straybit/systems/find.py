"""Find a ready-made system by its name."""

from __future__ import annotations

from straybit.systems.replicated import Replicated
from straybit.targets.find import find_target
from straybit_faults.names import what_there_is

S3 = "s3"
SYSTEMS = {
    "etcd": "straybit.systems.etcd:Etcd",
    "nats": "straybit.systems.nats:Nats",
    "postgres-replication": "straybit.systems.postgres:PostgresReplication",
    "valkey-cluster": "straybit.systems.valkey:ValkeyCluster",
}


def find_system(name: str) -> type[Replicated]:
    """Return the system with this name, or at `MODULE:CLASS`. Raises ValueError and TargetError."""
    if name not in SYSTEMS and ":" not in name:
        raise ValueError(
            "name the server: --to HOST:PORT, or --through VARIABLE if COMMAND reads it from there. "
            f"Or name a system; {what_there_is(name, sorted([*SYSTEMS, S3]), 'there are')}"
        )
    found = type(find_target(SYSTEMS.get(name, name)))
    if issubclass(found, Replicated):
        return found
    raise ValueError(f"{name} is no subclass of Replicated; for other targets, use straybit campaign")
