"""The stores that the workload writes to, and the clients through which it reaches them."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from typing import Protocol

from straybit.chaos.history.operations import List, Operation
from straybit.chaos.workload.quota import Quota
from straybit.chaos.workload.recorder import Recorder
from straybit.chaos.workload.values import value_of

OPERATION_TIMEOUT_S = 10.0
"""Time limit for one write or read by a user's command or client."""


class Client(Protocol):
    """One way to store data in the system, through one node.

    Both methods raise any exception if they fail, and are called from several threads.
    """

    def write(self, key: str, value: bytes) -> None:
        """Store a value under a new key. Return only once the system has acknowledged it."""

    def read(self, keys: Collection[str]) -> Mapping[str, bytes]:
        """Return the value of each key that the node has. Other keys may be included."""


class NodeAccess(Protocol):
    """Turns the workload's keys into the requests of one node. Methods raise if those fail."""

    def write(self, recorder: Recorder, key: str) -> None:
        """Store the value of a new key."""

    def read(self, recorder: Recorder, keys: Sequence[str], *, is_all: bool) -> Mapping[str, bytes]:
        """Read some of the acknowledged keys, or all of them. Return whatever was listed."""


@dataclass(frozen=True)
class ClientAccess:
    """The `NodeAccess` for a `Client`, which reads any number of keys with one List."""

    client: Client

    def write(self, recorder: Recorder, key: str) -> None:
        """See NodeAccess."""
        recorder.write(key, value_of(key), self.client.write)

    def read(self, recorder: Recorder, keys: Sequence[str], *, is_all: bool) -> Mapping[str, bytes]:
        """See NodeAccess."""
        return recorder.read(List(None if is_all else tuple(keys)), keys, self.client.read)


@dataclass(eq=False)
class DataStore:
    """The clients of one store by node, and what is known about where it keeps its data."""

    name: str
    clients: Mapping[str, NodeAccess]
    _: KW_ONLY
    only_read: frozenset[str] = frozenset()
    only_written: frozenset[str] = frozenset()
    reads_singly: bool = False
    """Whether each key takes a request, which can fail by itself."""
    has_rotation: bool = False
    """Whether reads in a row must meet servers that take turns, so that none may overlap."""
    has_own_probe: bool = False
    """Whether a trial probes the store's health anyway."""
    outlives_test: bool = True
    """False if its clients come from a test's fixtures."""
    clients_with: Callable[[str], Mapping[str, NodeAccess]] | None = None
    """Returns clients that send the checksum of this name, if there is a choice."""
    new_run: Callable[[], int] = lambda: secrets.randbits(32)
    """Returns a number that no earlier key of this store has."""

    quota: Quota = field(default_factory=lambda: Quota(""))
    """What was deleted to make room. Only clients of S3 can do that."""
    keeps_data_s: float | None = None
    """The age at which data may expire."""

    holders: dict[str, tuple[str, ...]] = field(default_factory=dict)
    """For a writer, the nodes that are known to get every write through it."""
    replicas: set[str] = field(default_factory=set)
    """The nodes that are known to get every write."""
    shards: set[str] = field(default_factory=set)
    """The nodes that are known to get only some writes."""
    oldest_writes: list[Operation] = field(default_factory=list)
    """Some writes from before the current trial, which may have reached other files by now."""

    @property
    def writers(self) -> tuple[str, ...]:
        """The nodes to write through."""
        return tuple(node for node in self.clients if node not in self.only_read)

    @property
    def readers(self) -> tuple[str, ...]:
        """The nodes to read through."""
        return tuple(node for node in self.clients if node not in self.only_written)
