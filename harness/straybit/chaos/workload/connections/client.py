"""The client that a user writes in Python, and its adapter."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import partial
from typing import Any, Protocol

from typing_extensions import override

from straybit.chaos.errors import TargetError
from straybit.chaos.history.isolation import STANDARD_LEVELS, Isolation, parse_level
from straybit.chaos.workload.connections.calls import ClientCalls
from straybit.chaos.workload.connections.connection import Kind, RefusedError, UnmetError
from straybit.chaos.workload.connections.keys import (
    BatchReader,
    ConditionalWriter,
    CountedValues,
    Deleter,
    KeyConnection,
)
from straybit.chaos.workload.connections.load import Load
from straybit.chaos.workload.connections.transactions import (
    AbortedError,
    Committed,
    ListStep,
    ReadOnlyError,
    Transactor,
)

_Value = bytes | bytearray | memoryview | str | None


class Client(Protocol):
    """The interface of a client that a user writes for one node of a store. It must not retry.

    A method raises RefusedError if its request certainly had no effect, and any other exception
    if that is not known. Several threads call it, and each of them stays for the whole test,
    so a client can keep a connection for each in a `threading.local`.

    For the mixed workload, `write` must also replace a value. A client may then have `delete(key)`,
    and `write_if(key, value, expected)`, which returns whether the key had the `expected` value.
    There, None stands for an absent key.
    With the attribute `replaces_commands = True`, it takes the place of its node's commands.
    With the attribute `rate`, many threads together write that many keys a second.

    For the workload of transactions, it has `transact(steps)`, and the name of its level as
    `isolation`. A step is `("read", key)` or `("append", key, number)`. The method commits them as
    one transaction, and returns the list of numbers that each read found.
    With the attribute `is_replica = True`, it only gets reads, which must only show committed data.
    """

    def write(self, key: str, value: bytes) -> None:
        """Store a value under a new key. Return only once the system has acknowledged it."""

    def read(self, keys: Collection[str]) -> Mapping[str, bytes]:
        """Return the value of each key that the node has. Other keys may be included."""


def kinds_of(client: Client) -> set[Kind]:
    """Return the kinds of operation, such as delete, that a user's client has methods for."""
    kinds = {Kind.ADD, Kind.GET_MANY, Kind.PUT, Kind.GET}
    if hasattr(client, "delete"):
        kinds.add(Kind.DELETE)
    if hasattr(client, "write_if"):
        kinds |= {Kind.IF_MATCH, Kind.IF_NONE_MATCH}
    if hasattr(client, "transact"):
        kinds.add(Kind.TRANSACTION)
    return kinds


def load_of(clients: Iterable[object]) -> Load | None:
    """Return the load of extra writes that a user's store clients request, or None.

    A client requests it with its attribute `rate`, in writes a second. The lowest rate counts.
    Raises TargetError if a rate is not valid.
    """
    rates = [rate for client in clients if (rate := getattr(client, "rate", None)) is not None]
    for rate in rates:
        if not isinstance(rate, int | float) or not 0 <= rate < math.inf:
            raise TargetError(f"a client's `rate` must be its writes a second, and not {rate!r}")
    return Load(min(rates)) if rates else None


class ClientConnection(KeyConnection, BatchReader, Deleter, ConditionalWriter, Transactor):
    """Adapts a client that the user wrote to straybit's `Connection` interface.

    The client's reads may return text or None instead of bytes.
    """

    def __init__(self, client: Client, timeout_s: float | None) -> None:
        self._client: Any = client
        self._calls = ClientCalls(client, timeout_s)

    @override
    def put(self, key: str, value: bytes) -> None:
        self._calls.run("write", partial(self._client.write, key, value))

    @override
    def read(self, keys: Collection[str]) -> dict[str, bytes]:
        return self._calls.run("read", lambda: _as_values(self._client.read(keys)))

    @override
    def get(self, key: str) -> bytes | None:
        return self.read([key]).get(key)

    @override
    def delete(self, key: str) -> None:
        self._calls.run("delete", partial(self._client.delete, key))

    @override
    def put_if(self, key: str, value: bytes, expected: bytes | None) -> None:
        if not self._calls.run("write_if", partial(self._client.write_if, key, value, expected)):
            raise UnmetError("write_if did not return True")

    @override
    def isolation(self) -> Isolation:
        """Return the isolation level that the user's client declares. Raises TargetError."""
        level = parse_level(str(getattr(self._client, "isolation", "")))
        if level not in STANDARD_LEVELS:
            names = ", ".join(map(repr, STANDARD_LEVELS))
            raise TargetError(f"a client with `transact` needs an `isolation`, one of {names}")
        return Isolation(level=level, levels=STANDARD_LEVELS)

    @override
    def transact(self, steps: Sequence[ListStep], level: str) -> Committed:
        """Run a transaction with the user's client.

        The isolation `level` is ignored, since such a client has only one.
        """
        is_replica = bool(getattr(self._client, "is_replica", False))
        read_count = sum(value is None for _, value in steps)
        if is_replica and read_count < len(steps):
            raise ReadOnlyError("it is a replica")
        given = [("read", key) if value is None else ("append", key, value) for key, value in steps]
        try:
            results = self._calls.run("transact", lambda: list(self._client.transact(given) or ()))
        except RefusedError as error:
            raise AbortedError(str(error)) from None
        if len(results) != read_count:
            raise ValueError(f"transact returned {len(results)} lists for {read_count} reads")
        return Committed([list(map(int, values or ())) for values in results], is_replica)

    @override
    def read_lists(self, names: Sequence[str]) -> Committed:
        return self.transact([(name, None) for name in names], self.isolation().level)

    @override
    def close(self) -> None:
        self._calls.close()


def _as_values(result: Mapping[str, _Value] | Iterable[tuple[str, _Value]]) -> dict[str, bytes]:
    """Convert what the `read` method of a user's client returned into a dict of bytes.

    If it returned pairs instead of a mapping, the result also counts how often each key occurred.
    """
    pairs = result.items() if isinstance(result, Mapping) else result
    values = {}
    counts: Counter[str] = Counter()
    for key, value in pairs:
        if value is not None:
            values[key] = value.encode() if isinstance(value, str) else bytes(value)
            counts[key] += 1
    return values if isinstance(result, Mapping) else CountedValues(values, counts)
