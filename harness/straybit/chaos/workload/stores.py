"""The stores that the workload writes to, and the clients through which it reaches them."""

from __future__ import annotations

import secrets
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from functools import partial
from typing import Protocol

from straybit.chaos.history.operations import List, Operation, digest_of
from straybit.chaos.workload.mixed.clients import KeyClient, Kind
from straybit.chaos.workload.quota import Quota
from straybit.chaos.workload.recorder import Recorder
from straybit.chaos.workload.values import value_of

OPERATION_TIMEOUT_S = 10.0
"""Time limit for one write or read by a user's command or client."""
MAX_FAILURES_IN_A_ROW = 3
"""After this many keys that cannot be read, a reading gives up on its node."""


class Client(Protocol):
    """One way to store data in the system, through one node.

    Both methods raise any exception if they fail, and are called from several threads.
    For the mixed workload, `write` must also replace a value. A client may then have `delete(key)`,
    and `write_if(key, value, expected)`, which returns whether the key had the `expected` value.
    There, None stands for an absent key.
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


@dataclass(frozen=True)
class KeyAccess:
    """The `NodeAccess` for a thread-safe `KeyClient`, which reads each key with a Get."""

    client: KeyClient

    def write(self, recorder: Recorder, key: str) -> None:
        """See NodeAccess."""
        recorder.write(key, value_of(key), self.client.put)

    def read(self, recorder: Recorder, keys: Sequence[str], *, is_all: bool) -> Mapping[str, bytes]:
        """See NodeAccess."""
        read_each(keys, lambda key: recorder.get(key, partial(self._digest, key)))
        return {}

    def _digest(self, key: str) -> str | None:
        value = self.client.get(key)
        return None if value is None else digest_of(value)


def read_each(keys: Iterable[str], read: Callable[[str], object]) -> None:
    """Read keys one by one, until too many fail in a row. Then raise the last error, if any."""
    last_error = None
    failures = 0
    for key in keys:
        try:
            read(key)
            failures = 0
        except Exception as error:
            last_error = error
            failures += 1
        if failures == MAX_FAILURES_IN_A_ROW:
            break
    if last_error is not None:
        raise last_error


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
    prints_all: bool = False
    """Whether a read returns every key anyway, so that asking for more costs nothing."""
    has_own_probe: bool = False
    """Whether a trial probes the store's health anyway."""
    outlives_test: bool = True
    """False if its clients come from a test's fixtures."""
    clients_with: Callable[[str], Mapping[str, NodeAccess]] | None = None
    """Returns clients that send the checksum of this name, if there is a choice."""
    connect: Callable[[str, float], KeyClient] | None = None
    """Returns a new client of the mixed workload for a node, with a timeout in seconds."""
    is_only_mixed: bool = False
    """Whether the keys that are written once are left to another store of the same nodes."""
    server_count: int = 1
    """How many reads in a row meet every server behind a node."""
    advice: str = ""
    """What the user must check if it does not work."""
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
    working_kinds: dict[str, set[Kind]] = field(default_factory=dict)
    """The operations of the mixed workload that have ever worked, by the name of its layout."""
    oldest_writes: list[Operation] = field(default_factory=list)
    """Some writes from before the current trial, which may have reached other files by now."""

    def explain(self, problem: str) -> str:
        """Return the message for a problem that the store has before any fault."""
        message = f"{self.name}: without any fault, {problem}"
        return f"{message}. {self.advice}" if self.advice else message

    @property
    def has_rotation(self) -> bool:
        """Whether reads in a row must meet servers that take turns, so that none may overlap."""
        return self.server_count > 1

    @property
    def writers(self) -> tuple[str, ...]:
        """The nodes to write through."""
        return tuple(node for node in self.clients if node not in self.only_read)

    @property
    def readers(self) -> tuple[str, ...]:
        """The nodes to read through."""
        return tuple(node for node in self.clients if node not in self.only_written)
