"""The stores behind the fixture `straybit_clients`."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import ExitStack
from dataclasses import replace

from straybit.backends.clock import LIVE
from straybit.chaos.errors import TargetError
from straybit.chaos.history.visitor import VISITOR, name_store, names_visitor
from straybit.chaos.site import Site
from straybit.chaos.workload.catalog import rehearsal_for
from straybit.chaos.workload.connections.broker_client import UsersBroker, handles_messages
from straybit.chaos.workload.connections.client import Client, ClientConnection, kinds_of, load_of
from straybit.chaos.workload.connections.connection import Connection, Kind
from straybit.chaos.workload.connections.keys import KEY_KINDS
from straybit.chaos.workload.connections.store import Store
from straybit.chaos.workload.discovery import find_stores
from straybit.chaos.workload.once.survey import Survey

FIXTURE = "straybit_clients"


class UsersStores:
    """The stores that a test reaches through the user's own clients in `straybit_clients`.

    Raises TargetError if these clients do not work.
    """

    def __init__(self, clients: Mapping[str, Client], site: Site) -> None:
        if not isinstance(clients, Mapping) or not clients:
            raise TargetError(f"{FIXTURE} must give a dictionary of clients by node")
        self._of_brokers = {node: one for node, one in clients.items() if handles_messages(one)}
        self._clients = {node: one for node, one in clients.items() if node not in self._of_brokers}
        self._cleanup = ExitStack()
        self._site = site
        self._replacements: dict[Store, Store] = {}
        self._added: list[Store] = []

    def open(self) -> None:
        """Verify that the clients from `straybit_clients` work, and make the workload use them."""
        site = self._site
        unused = dict(self._clients)
        for store in site.stores():
            if nodes := self._replaced_nodes(store):
                replacement = self._replacements[store] = self._with_clients(store, nodes)
                Survey(replacement, replacement.path, site.clock).conclude()
                unused = {node: client for node, client in unused.items() if node not in nodes}
        if site.learn_application and VISITOR not in site.nodes():
            for node in list(filter(names_visitor, unused)):
                self._add_application(node, site.learn_application)
                del unused[node]
        if unused:
            kinds = {node: kinds_of(client) for node, client in unused.items()}
            together = Store(
                FIXTURE,
                kinds,
                self._connect,
                doubtful_kinds=(Kind.PUT,),
                load=load_of(unused.values()),
            )
            self._added += find_stores(together, site.groups, site.clock, rename=_name_of_part)
        if self._of_brokers:
            self._add_broker()
        for store in self._own():
            site.admit(store)

    def _add_application(self, node: str, learn: Callable[[Store], None]) -> None:
        if any(node in store.nodes for store in self._site.stores()):
            raise TargetError(f"{FIXTURE} and `write` both have {node}; rename one of them")
        store = Store(name_store(node), {node: {Kind.ADD, Kind.GET_MANY}}, self._connect)
        self._added.append(store)
        learn(store)

    def _add_broker(self) -> None:
        clock = self._site.clock
        broker = UsersBroker(
            f"the broker of {FIXTURE}", self._of_brokers, has_threads=clock is LIVE
        )
        self._cleanup.callback(broker.close)
        rehearsal_for(broker.store, clock).survey()
        self._added.append(broker.store)

    def all(self) -> list[Store]:
        """Return all stores that the workload writes to, with the user's clients where given.

        The target's stores come first, and then those that only the user's clients reach.
        """
        described = [self._replacements.get(store, store) for store in self._site.stores()]
        return [*described, *self._added]

    def close(self) -> None:
        """End the threads that call the user's own clients of the stores."""
        self._cleanup.close()
        for store in self._own():
            store.close()

    def _own(self) -> Sequence[Store]:
        return [*self._replacements.values(), *self._added]

    def _connect(self, node: str, timeout_s: float) -> Connection:
        has_threads = self._site.clock is LIVE
        return ClientConnection(self._clients[node], timeout_s if has_threads else None)

    def _replaced_nodes(self, store: Store) -> list[str]:
        """Return the nodes of a store for which a user's Python client replaces the commands.

        Those are the description's commands for reading and writing.
        So a node is left out if it is reached by S3, or has no such commands.
        """
        with_keys = [node for node, kinds in store.nodes.items() if KEY_KINDS.intersection(kinds)]
        return [
            node
            for node in ([] if store.stores_objects else with_keys)
            if getattr(self._clients.get(node), "replaces_commands", False)
        ]

    def _with_clients(self, store: Store, nodes: Collection[str]) -> Store:
        """Return a store's definition, changed to reach the given nodes through the user's clients.

        If other nodes keep their commands, the clients use only the kinds of request that those
        offer, so that the nodes can be compared.
        """

        def connect(node: str, timeout_s: float) -> Connection:
            return (self._connect if node in nodes else store.connect)(node, timeout_s)

        store = replace(store, load=load_of(self._clients[node] for node in nodes))
        kinds = {node: {*kinds} - _NO_DATA for node, kinds in store.nodes.items()}
        if all(node in nodes for node in kinds if kinds[node]):
            kinds = {node: kinds_of(self._clients[node]) for node in nodes}
            return replace(
                store,
                nodes=kinds,
                connect=connect,
                advice={},
                doubtful_kinds=(Kind.PUT,),
                takes_long_values=False,
                replicates_one_log=False,
            )
        offered = set[Kind]().union(*kinds.values())
        for node in nodes:
            kinds[node] = (kinds_of(self._clients[node]) | {Kind.SCAN}) & offered
        return replace(store, nodes=kinds, connect=connect)


_NO_DATA = {Kind.LEADER}


def _name_of_part(group: str) -> str:
    return f"{FIXTURE} of {group}"
