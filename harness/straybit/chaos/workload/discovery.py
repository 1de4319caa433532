"""Find the stores behind some clients, before any fault."""

from __future__ import annotations

from collections.abc import Callable, Collection
from contextlib import suppress

from straybit.chaos.errors import TargetError
from straybit.chaos.workload.connections.grouping import Groups, divide, group_around
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.endpoints import S3Endpoints
from straybit.chaos.workload.once.survey import Survey
from straybit.chaos.workload.pacer import WorkloadClock


def find_stores(
    clients: Store, groups: Groups, clock: WorkloadClock, *, rename: Callable[[str], str] = str
) -> list[Store]:
    """Write test data to find out which nodes form a store, and which are replicas or shards.

    Return those stores. Raises TargetError if one does not work.

    A store is named after its group or its only node, passed through `rename`.
    Otherwise it keeps the name of `clients`.
    """

    def store_of(nodes: Collection[str]) -> Store:
        name = next(iter(nodes)) if len(nodes) == 1 else group_around(nodes, groups)
        return clients.part(clients.name if name is None else rename(name), nodes)

    whole = store_of(clients.nodes)
    if not whole.path.is_usable:
        return [whole]
    survey = Survey(whole, whole.path, clock)
    parts = list(map(store_of, divide(list(whole.nodes), survey.reach(), groups)))
    if len(parts) == 1 or survey.early_loss or not all(map(_is_complete, parts)):
        survey.conclude()
        return [whole]

    whole.close()
    for part in parts:
        Survey(part, part.path, clock).conclude()
    return parts


def find_object_store(endpoints: S3Endpoints, clock: WorkloadClock) -> list[Store]:
    """Return a list with the store behind the S3 endpoints, or [] if none takes uploads."""
    if (store := endpoints.store()) is None:
        return []
    if len(store.nodes) > 1 and not store.path.is_surveyed:
        store.path.is_surveyed = True
        with suppress(TargetError):  # if it finds a problem, so will each trial
            Survey(store, store.path, clock).conclude()
    return [store]


def _is_complete(store: Store) -> bool:
    """Return whether a store has both nodes that accept writes and nodes that serve reads.

    This must hold for each way to use its keys, unless it has neither kind of node for that way.
    Otherwise, some of its writes could only be read through another store's nodes.
    """
    paths = (store.path, store.application_path)
    return all(bool(path.writers) == bool(path.readers) for path in paths)
