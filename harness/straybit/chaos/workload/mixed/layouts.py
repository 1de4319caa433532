"""Find the nodes of a store that share their keys, as an application sees them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection

from straybit.chaos.errors import TargetError
from straybit.chaos.history.operations import DataModel, StoreLayout
from straybit.chaos.workload.connections.store import KeyPath, Store
from straybit.chaos.workload.once.survey import Survey
from straybit.chaos.workload.protocol import NotReadyError, Opening


def find_layouts(store: Store, opening: Opening) -> list[StoreLayout]:
    """Find out through which nodes the workload can write and read a store's hot keys.

    Return one record of such nodes for the store, or one for each of its shards.
    Raises NotReadyError if the store loses data without a fault, and TargetError for a wrong
    description.
    """
    path = store.application_path
    groups = _writers_by_readers(path, _find_replicas(store, opening))
    if not groups:
        problem = "no node finds every key; use a client that follows redirects"
        raise TargetError(store.explain(path, problem))
    unread = [node for node in path.readers if not any(node in readers for readers in groups)]
    return [
        StoreLayout(
            name=store.name if len(groups) == 1 else f"{store.name} of {', '.join(readers)}",
            model=DataModel.MIXED,
            writers=tuple(writers),
            readers=readers,
            server_count=store.server_count,
            keeps_data_s=store.keeps_data_s,
            is_cache=store.is_cache,
            left_out={f"reads through {node}": "it did not show every key" for node in unread},
        )
        for readers, writers in groups.items()
    ]


def _find_replicas(store: Store, opening: Opening) -> Collection[str]:
    """Return the nodes of a store through which an application can read every key.

    Finding them takes long, as it reads each key, so that is left to the first trial that needs it.
    """
    for layout in opening.layouts:
        if not layout.reads_own_copies:
            return layout.replicas
    path = store.application_path
    if not path.is_surveyed:
        Survey(store, path, opening.clock).conclude()
    if path.early_loss:
        raise NotReadyError(path.early_loss, is_loss=True)
    return path.replicas


def _writers_by_readers(
    path: KeyPath, replicas: Collection[str]
) -> dict[tuple[str, ...], list[str]]:
    if replicas:
        return {tuple(sorted(replicas)): list(path.writers)}
    groups = defaultdict(list)
    for writer, holders in path.holders.items():
        if holders and writer in path.writers:
            groups[holders].append(writer)
    return groups
