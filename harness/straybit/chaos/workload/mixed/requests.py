"""Send the requests of one client of the mixed workload, and log them."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from functools import partial

from straybit.chaos.history.operations import Delete, Origin, Put, PutIf, TrialStage
from straybit.chaos.workload.connections.connection import Kind
from straybit.chaos.workload.connections.keys import (
    ConditionalWriter,
    Deleter,
    KeyConnection,
    Lister,
    StagedWriter,
)
from straybit.chaos.workload.connections.room import Room
from straybit.chaos.workload.connections.store import OPERATION_TIMEOUT_S, Store
from straybit.chaos.workload.mixed.keys import HotKey, KeyPool
from straybit.chaos.workload.pacer import WorkloadClock
from straybit.chaos.workload.protocol import on_each, read_each
from straybit.chaos.workload.recorder import OperationLog, Recorder

SMALL_BYTES = 100
READERS_PER_NODE = 8
"""How many clients read back at once, if the store takes a load."""


@dataclass(frozen=True)
class KeyRequests:
    """Sends and logs the requests of one client of the mixed workload.

    Methods refer to values by their labels, such as `v7`, and raise the errors of the client.
    """

    connection: KeyConnection
    recorder: Recorder
    has_objects: bool
    room: Room

    def write(
        self, kind: Kind, key: HotKey, *, size: int = SMALL_BYTES, expected: str | None = None
    ) -> str | None:
        """Write or delete a hot key, and return the label of its new value, or None.

        `expected` is only for a conditional write with If-Match.
        """
        connection, call = self.connection, self.recorder.call
        self.room.take(1, size if self.has_objects else SMALL_BYTES)
        if kind is Kind.DELETE:
            call(Delete(key.name), partial(Deleter.of(connection).delete, key.name))
            return None
        value, body = key.new_value(size if self.has_objects else 0)
        if kind is Kind.PUT:
            call(Put(key.name, value), partial(connection.put, key.name, body))
        elif kind in (Kind.IF_MATCH, Kind.IF_NONE_MATCH):
            old_body = None if expected is None else key.body_of(expected)
            call(
                PutIf(key.name, value, expected),
                partial(ConditionalWriter.of(connection).put_if, key.name, body, old_body),
            )
        else:
            with StagedWriter.of(connection).staged(kind, key.name, body) as finish:
                call(Put(key.name, value, how=str(kind)), finish)
        key.last_value = value
        return value

    def get(self, key: HotKey) -> str | None:
        """Read a hot key, and return the label of its value, such as `v7`, or None if absent."""
        value = self.recorder.get(key.name, lambda: key.name_of(self.connection.get(key.name)))
        if key.has_value(value):
            key.last_value = value
        return value

    def list(self, neighbours: Sequence[HotKey]) -> Mapping[str, str | None]:
        """List hot keys in the store by their prefix, and return the label of each one's value."""

        def send() -> dict[str, str | None]:
            sizes = Lister.of(self.connection).list_sizes(neighbours[0].name[:-1])
            listed = (key for key in neighbours if key.name in sizes)
            return {key.name: key.name_of_size(sizes[key.name]) for key in listed}

        return self.recorder.list_whole((key.name for key in neighbours), send)


class LoggedKeys:
    """The hot keys that a workload uses in one store, and the log of its requests for them."""

    def __init__(self, store: Store, name: str, clock: WorkloadClock) -> None:
        self.store = store
        self.clock = clock
        self.log = OperationLog()
        self.pool = KeyPool(store.new_run(), clock.now)
        self._name = name

    @contextmanager
    def requests(
        self, node: str, stage: TrialStage, timeout_s: float = OPERATION_TIMEOUT_S
    ) -> Iterator[KeyRequests]:
        """Yield a client that sends and logs the mixed workload's requests through one node."""
        recorder = Recorder(
            self.log, self.clock.now, Origin.MIXED, node=node, store=self._name, stage=stage
        )
        with self.store.connection(node, timeout_s) as connection:
            client = KeyConnection.of(connection)
            yield KeyRequests(client, recorder, self.store.stores_objects, self.store.room)

    def read_back(
        self, names: Mapping[str, Sequence[str]], read: Callable[[KeyRequests, str], object]
    ) -> None:
        """Read hot keys back after a recovery, by calling `read` for each node and key.

        Errors are logged, and not raised.
        """

        def read_share(share: tuple[str, Sequence[str]]) -> None:
            node, own_names = share
            with suppress(Exception), self.requests(node, TrialStage.RECOVERY) as requests:
                read_each(own_names, partial(read, requests))

        count = 1 if self.store.load is None else READERS_PER_NODE
        shares = [
            (node, own_names[first::count])
            for node, own_names in names.items()
            for first in range(min(count, len(own_names)))
        ]
        on_each(read_share, shares, self.clock, in_turn=self.store.has_rotation)
