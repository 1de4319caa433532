"""Add a node to a store, or remove one, together with what is known about its data."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass

from straybit.chaos.workload.connections.connection import Kind
from straybit.chaos.workload.connections.store import KeyPath, Store


@dataclass(frozen=True)
class Role:
    """The kinds of request that a store's node accepts, and whether it holds all of the data.

    `replica_on` lists the ways of reading with which the node returns every write.
    """

    kinds: Collection[Kind]
    replica_on: Collection[KeyPath]

    @classmethod
    def of(cls, store: Store, node: str) -> Role:
        """Return which operations a store's node takes, and whether it is a full replica."""
        return cls(store.nodes[node], [path for path in _paths(store) if node in path.replicas])

    def give_to(self, store: Store, node: str) -> None:
        """Register a new node of a store, with the same abilities as an existing node.

        It accepts the same kinds of request, and holds all data if that node does.
        """
        _set_nodes(store, {**store.nodes, node: self.kinds})
        for path in _paths(store):
            if path in self.replica_on:
                path.replicas = path.replicas | {node}
            elif path.shards:
                path.shards = path.shards | {node}


def remove(store: Store, node: str) -> None:
    """Remove a node from straybit's model of a store.

    The other nodes of its shard must still have the writes that went through it.
    """
    _set_nodes(store, {name: kinds for name, kinds in store.nodes.items() if name != node})
    for path in _paths(store):
        path.replicas = path.replicas - {node}
        path.shards = path.shards - {node}
        path.holders = {writer: without(nodes, node) for writer, nodes in path.holders.items()}


def without(nodes: Iterable[str], node: str) -> tuple[str, ...]:
    """Return a tuple of node names with the given node left out."""
    return tuple(other for other in nodes if other != node)


def _paths(store: Store) -> set[KeyPath]:
    return {store.path, store.application_path}


def _set_nodes(store: Store, nodes: Mapping[str, Collection[Kind]]) -> None:
    store.nodes = nodes
    for path in _paths(store):
        path.writers = store.nodes_with(path.write)
        path.readers = store.nodes_with(path.read)
