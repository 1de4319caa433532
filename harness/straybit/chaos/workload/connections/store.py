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
    """Remembers what the user's own data in a store was like before a trial."""

    @property
    def store(self) -> str:
        """The name of that store."""

    def keep_resting(self) -> None:
        """Read it again, and forget what has changed. From now on, only values are compared."""

    def inspect_empty(self) -> int:
        """Read it on the new nodes, before a restore. Return how many datasets lack something."""

    def compare(self, *, away: Collection[str], only: Collection[str] | None) -> OwnDataCheck:
        """Read it again, on the nodes that are not `away`.

        With `only`, it reads those datasets, and repeats its last answer about the others.
        """


class UpdateWatch(Protocol):
    """Remembers the values of the user's tables and files, which an update may move."""

    def keep_resting(self) -> None:
        """Read them again before the update, and expect only those that have stayed."""

    def compare(self, *, has_recovered: bool) -> Sequence[OwnDataCheck]:
        """Look for them everywhere. Return a check for each place that they came from."""


@dataclass(eq=False)
class UsersProxy:
    """A balancer or a pooler in front of a store."""

    name: str
    has_worked: bool = False
    why_left_out: str = ""
    """Why a trial has done without it, although it had worked earlier."""


@dataclass(eq=False)
class KeyPath:
    """One way to write keys and read them back, and what a survey has found out about it."""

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
    """Some writes from before the current trial, which may have reached other files by now."""
    early_loss: str = ""
    """How it has lost acknowledged writes without any fault."""

    @property
    def is_usable(self) -> bool:
        """Whether some node can be written, and some node can be read."""
        return bool(self.writers and self.readers)

    @property
    def reads_singly(self) -> bool:
        """Whether each key takes a request, which can fail by itself."""
        return self.read is Kind.GET


@dataclass(eq=False)
class Store:
    """A store, which trials judge apart from all others. Close it after its last use.

    `nodes` has the kinds of operation that each node takes.
    """

    name: str
    nodes: Mapping[str, Collection[Kind]]
    connect: Connect
    _: KW_ONLY
    timeout_s: float = OPERATION_TIMEOUT_S
    """The usual time limit for an operation."""
    server_count: int = 1
    """How many requests in a row meet every server behind a node."""
    keeps_data_s: float | None = None
    """The age at which data may expire."""
    stores_objects: bool = False
    """Whether values may be large, and need not be text."""
    takes_long_values: bool = False
    """Whether a value may be a text of several kilobytes, which reads return whole."""
    is_cache: bool = False
    replicates_one_log: bool = False
    """Whether its replicas apply the same writes, even those that were never acknowledged."""
    log: ReplicationLog | None = None
    """That log, if straybit can outrun it."""
    load: Load | None = None
    """How hard it is written, beyond a few writes a second through each node."""
    backlog: Backlog | None = None
    """Only if its one node stands for a whole application, which may use any other store."""
    may_lose_login: bool = True
    """Whether a fault may end the session of that node, whose reads then show nothing."""
    probed_kinds: Collection[Kind] = ()
    """The kinds that the system's own probes of health send through every node."""
    doubtful_kinds: Collection[Kind] = ()
    """The kinds that its clients may lack, although they have the method."""
    connect_with_checksum: Callable[[str, str], Connection] | None = None
    """Returns a connection to a node that sends the checksum of a name, if there is a choice."""
    topics: Topics = field(default_factory=Topics)
    reads_own_logs: bool = False
    """Whether a read of a topic's log shows the node's own replica."""
    quota: Quota = field(default_factory=Quota)
    room: Room = field(default_factory=Room)
    """Every write takes its part of this before it is sent."""
    advice: Mapping[Kind, str] = field(default_factory=dict)
    """What the user must check if a path does not work, by its kind of read."""
    survey: Callable[[Collection[str]], StoreSurvey | None] = lambda _: None
    """Asks its drivers about themselves, apart from the given nodes."""
    proxies: Sequence[UsersProxy] = ()
    """`connect` takes their names, too."""
    watch_own_data: Callable[[Collection[str]], DataWatch | None] = lambda _: None
    """Reads the datasets of the last survey, apart from the given nodes, if the user wants that."""
    has_values: bool = False
    """Whether an `UpdateWatch` takes the place of that watch in a trial with an update."""
    adapt: Callable[[Collection[str]], None] = lambda _: None
    """Gets the nodes that the next trial stops, and chooses the settings that are `auto`."""
    new_run: Callable[[], int] = lambda: secrets.randbits(32)
    """Returns a number that no earlier key of this store has."""

    def __post_init__(self) -> None:
        self._pool = ConnectionPool(self.connect)
        self.working_kinds: dict[str, set[Kind]] = {}
        """The kinds that have ever worked, by the name of a workload's layout."""
        read = next(filter(self.nodes_with, (Kind.SCAN, Kind.GET_MANY)), Kind.GET)
        write = Kind.ADD if self.nodes_with(Kind.ADD) else Kind.PUT
        self.path = self._new_path(write, read)
        """The quickest way to read many keys back."""
        self.application_path = self.path
        """The way that an application takes."""
        if read is Kind.SCAN:
            self.application_path = self._new_path(Kind.PUT, Kind.GET)

    def _new_path(self, write: Kind, read: Kind) -> KeyPath:
        return KeyPath(write, read, self.nodes_with(write), self.nodes_with(read))

    def nodes_with(self, kind: Kind) -> tuple[str, ...]:
        """Return the nodes that take a kind of operation."""
        return tuple(node for node, kinds in self.nodes.items() if kind in kinds)

    def part(self, name: str, nodes: Collection[str]) -> Store:
        """Return some of the nodes as a store of their own."""
        kinds = {node: kinds for node, kinds in self.nodes.items() if node in nodes}
        return replace(self, name=name, nodes=kinds)

    @property
    def is_single_server(self) -> bool:
        """Whether its only node keeps the data itself, so that nobody can send it a good copy."""
        return len(self.nodes) == 1 and self.replicates_one_log

    @property
    def has_rotation(self) -> bool:
        """Whether requests in a row must meet servers that take turns, so none may overlap."""
        return self.server_count > 1

    def connection(
        self, node: str, timeout_s: float | None = None
    ) -> AbstractContextManager[Connection]:
        """Return a context manager that lends a connection to a node.

        A proxy chooses a node for each connection, so only a new one shows its current choice.
        """
        if any(proxy.name == node for proxy in self.proxies):
            return closing(self.connect(node, timeout_s or self.timeout_s))
        return self._pool.lend(node, timeout_s or self.timeout_s)

    def review_room(self) -> str:
        """See `Room.review`. The idle connections of earlier trials must not crowd out this one."""
        if self.room.is_crowded:
            self._pool.close_idle()
        return self.room.review()

    def explain(self, path: KeyPath, problem: str, *, advice: str = "") -> str:
        """Return the message for a path that does not work before any fault."""
        message = f"{self.name}: without any fault, {problem}"
        return ". ".join(filter(None, [message, advice or self.advice.get(path.read)]))

    @property
    def is_closed(self) -> bool:
        """Whether it must no longer be used. A test's own clients end with that test."""
        return self._pool.is_closed

    def close(self) -> None:
        """Close all connections."""
        self._pool.close()
