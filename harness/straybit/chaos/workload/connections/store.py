"""One store of a system: its nodes, the way to each, and what is known about its data."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import AbstractContextManager, closing
from dataclasses import KW_ONLY, dataclass, field, replace
from typing import Protocol

from straybit.chaos.history.operations import Operation
from straybit.chaos.history.own_data import OwnDataCheck
from straybit.chaos.history.survey import StoreSurvey
from straybit.chaos.workload.connections.backlog import Backlog
from straybit.chaos.workload.connections.broker import Topics
from straybit.chaos.workload.connections.connection import Connection, Kind
from straybit.chaos.workload.connections.load import Load
from straybit.chaos.workload.connections.pool import Connect, ConnectionPool
from straybit.chaos.workload.connections.quota import Quota
from straybit.chaos.workload.connections.replication import ReplicationLog
from straybit.chaos.workload.connections.room import Room

OPERATION_TIMEOUT_S = 10.0
"""Time limit for one write or read by a user's command or client."""


class DataWatch(Protocol):
    """A snapshot of the user's own data in a store, to compare it before and after a trial."""

    @property
    def store(self) -> str:
        """The name of the store whose user data is compared before and after a trial."""

    def keep_resting(self) -> None:
        """Read the user's data again, just before it is erased to test a backup.

        The restore only has to bring back the rows or files that have not changed.
        Later comparisons look only at their values.
        """

    def inspect_empty(self) -> int:
        """Read a store that has started on empty volumes, to see what a restore must bring back.

        Return how many of the user's tables or other datasets lack something there.
        """

    def compare(self, *, away: Collection[str], only: Collection[str] | None) -> OwnDataCheck:
        """Read the user's data again, and return how it differs from before the trial.

        The nodes in `away` are skipped.
        With `only`, it reads just those datasets, and repeats its last result for the others.
        """


class UpdateWatch(Protocol):
    """A snapshot of the user's rows and files, to check that an application update keeps them."""

    def keep_resting(self) -> None:
        """Read the user's data a second time before the application gets a new version.

        Values that have changed between the two readings need not survive the update.
        """

    def compare(self, *, has_recovered: bool) -> Sequence[OwnDataCheck]:
        """Check that the user's data is still there after the application got a new version.

        Return one result for each store or other storage that the old values came from.
        """


@dataclass(eq=False)
class UsersProxy:
    """One of the user's load balancers or connection poolers in front of a store."""

    name: str
    has_worked: bool = False
    why_left_out: str = ""
    """Why a trial has left this proxy out, although it had worked earlier."""


@dataclass(eq=False)
class KeyPath:
    """The requests with which a workload writes and reads a store's keys, such as PUT and GET.

    It lists the nodes that accept each of the two requests.
    It also records which nodes were found to return all keys, and which only a shard of them.
    """

    write: Kind
    read: Kind
    writers: tuple[str, ...]
    readers: tuple[str, ...]
    _: KW_ONLY
    is_surveyed: bool = False
    replicas: set[str] = field(default_factory=set)
    """The nodes that are known to show every write."""
    shards: set[str] = field(default_factory=set)
    """The nodes that are known to show only some writes."""
    holders: dict[str, tuple[str, ...]] = field(default_factory=dict)
    """For a writer, the nodes that are known to show every write through it."""
    required: set[str] = field(default_factory=set)
    """The replicas that must answer before each trial, because the store has no shards."""
    oldest_writes: list[Operation] = field(default_factory=list)
    """Some writes from earlier trials, which the store may have moved to other files by now."""
    early_loss: str = ""
    """How the store has lost acknowledged writes without any fault, if it has."""

    @property
    def is_usable(self) -> bool:
        """Whether some node of the store accepts the workload's writes, and some node its reads."""
        return bool(self.writers and self.readers)

    @property
    def reads_singly(self) -> bool:
        """Whether reading the store takes one request per key, each of which can fail alone."""
        return self.read is Kind.GET


@dataclass(eq=False)
class Store:
    """One store of the system under test: its nodes, and how to connect to them.

    Trials judge each store separately. `nodes` has the kinds of operation that each node takes.
    Close the store after its last use.
    """

    name: str
    nodes: Mapping[str, Collection[Kind]]
    connect: Connect
    _: KW_ONLY
    timeout_s: float = OPERATION_TIMEOUT_S
    """The usual time limit for an operation."""
    server_count: int = 1
    """How many requests in a row it takes to reach every server behind a node."""
    keeps_data_s: float | None = None
    """The age at which data may expire."""
    stores_objects: bool = False
    """Whether values may be large, and need not be text."""
    takes_long_values: bool = False
    """Whether a value may be a text of several kilobytes, which reads return whole."""
    is_cache: bool = False
    replicates_one_log: bool = False
    """Whether the replicas apply the same writes, even those that were never acknowledged."""
    log: ReplicationLog | None = None
    """The store's replication log, if straybit can make the store trim it to force a resync."""
    load: Load | None = None
    """The extra load on the store, beyond a few writes a second through each node."""
    backlog: Backlog | None = None
    """The pending work of an application, if the store's one node stands for one.

    Such an application may use any other store.
    """
    may_lose_login: bool = True
    """Whether a fault may end the login to an application, whose reads then return nothing."""
    probed_kinds: Collection[Kind] = ()
    """The kinds of operation that the system's own health probes send through every node."""
    doubtful_kinds: Collection[Kind] = ()
    """The kinds of operation that may not work, although the clients have the method."""
    connect_with_checksum: Callable[[str, str], Connection] | None = None
    """A function that connects to a node with a named checksum, if the store has a choice."""
    topics: Topics = field(default_factory=Topics)
    reads_own_logs: bool = False
    """Whether a read of a topic's log shows the node's own replica."""
    quota: Quota = field(default_factory=Quota)
    room: Room = field(default_factory=Room)
    """The store's free space and connections. Each write reserves its space before it is sent."""
    advice: Mapping[Kind, str] = field(default_factory=dict)
    """For each kind of read, advice on what the user must check if it does not work."""
    survey: Callable[[Collection[str]], StoreSurvey | None] = lambda _: None
    """Asks the store's nodes about themselves, except the given ones."""
    proxies: Sequence[UsersProxy] = ()
    """The user's balancers and poolers in front of the store. `connect` takes their names."""
    watch_own_data: Callable[[Collection[str]], DataWatch | None] = lambda _: None
    """A function that takes a snapshot of the user's data, or returns None if none is wanted.

    It skips the given nodes.
    """
    has_values: bool = False
    """Whether an `UpdateWatch` replaces the `DataWatch` when a trial updates the application."""
    adapt: Callable[[Collection[str]], None] = lambda _: None
    """A function that chooses the `auto` settings, given the nodes that the next trial stops."""
    new_run: Callable[[], int] = lambda: secrets.randbits(32)
    """Returns an id for a new series of keys, which no earlier key of this store has."""

    def __post_init__(self) -> None:
        self._pool = ConnectionPool(self.connect)
        self.working_kinds: dict[str, set[Kind]] = {}
        """The kinds of operation that have ever worked, by the name of a workload's layout."""
        read = next(filter(self.nodes_with, (Kind.SCAN, Kind.GET_MANY)), Kind.GET)
        write = Kind.ADD if self.nodes_with(Kind.ADD) else Kind.PUT
        self.path = self._new_path(write, read)
        """The quickest way to read many keys back."""
        self.application_path = self.path
        """The requests with which an application would write and read keys."""
        if read is Kind.SCAN:
            self.application_path = self._new_path(Kind.PUT, Kind.GET)

    def _new_path(self, write: Kind, read: Kind) -> KeyPath:
        return KeyPath(write, read, self.nodes_with(write), self.nodes_with(read))

    def nodes_with(self, kind: Kind) -> tuple[str, ...]:
        """Return the store's nodes that support a given kind of operation, such as GET."""
        return tuple(node for node, kinds in self.nodes.items() if kind in kinds)

    def part(self, name: str, nodes: Collection[str]) -> Store:
        """Return a new `Store` that has only the given nodes of this one."""
        kinds = {node: kinds for node, kinds in self.nodes.items() if node in nodes}
        return replace(self, name=name, nodes=kinds)

    @property
    def is_single_server(self) -> bool:
        """Whether the store is one server that keeps the data itself, with no peer to repair it."""
        return len(self.nodes) == 1 and self.replicates_one_log

    @property
    def has_rotation(self) -> bool:
        """Whether the store is reached through a load balancer that uses its servers in turn.

        Requests must then not overlap, or they could miss some server.
        """
        return self.server_count > 1

    def connection(
        self, node: str, timeout_s: float | None = None
    ) -> AbstractContextManager[Connection]:
        """Return a context manager that lends a connection to one of the store's nodes.

        A user's proxy always gets a new connection: it chooses a node for each connection, so only
        a new one shows its current choice.
        """
        if any(proxy.name == node for proxy in self.proxies):
            return closing(self.connect(node, timeout_s or self.timeout_s))
        return self._pool.lend(node, timeout_s or self.timeout_s)

    def review_room(self) -> str:
        """Ask the store's nodes how much space and how many connections they have left.

        Return the reason if workloads must not write to the store, or else an empty string.
        The idle connections of earlier trials are closed first if they would leave too few for
        this one.
        """
        if self.room.is_crowded:
            self._pool.close_idle()
        return self.room.review()

    def explain(self, path: KeyPath, problem: str, *, advice: str = "") -> str:
        """Return the error message for a store whose writes or reads fail without any fault."""
        message = f"{self.name}: without any fault, {problem}"
        return ". ".join(filter(None, [message, advice or self.advice.get(path.read)]))

    @property
    def is_closed(self) -> bool:
        """Whether the store's connections are closed, so that it must no longer be used.

        That happens to a store with a test's own clients when the test ends.
        """
        return self._pool.is_closed

    def close(self) -> None:
        """Close all of straybit's connections to the store."""
        self._pool.close()
