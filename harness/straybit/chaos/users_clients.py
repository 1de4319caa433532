"""The clients of the fixture `straybit_clients`."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping
from functools import partial
from typing import Any, TypeVar

from straybit.backends.clock import LIVE
from straybit.chaos.errors import TargetError
from straybit.chaos.trial.guard import call_guarded
from straybit.chaos.workload.mixed.clients import KeyClient, Kind
from straybit.chaos.workload.recorder import CountedValues, UnmetError
from straybit.chaos.workload.session import WorkloadClock
from straybit.chaos.workload.stores import OPERATION_TIMEOUT_S, Client, ClientAccess, DataStore
from straybit.chaos.workload.survey import survey
from straybit.chaos.workload.tap import not_the_tests_own

T = TypeVar("T")
_Value = bytes | bytearray | memoryview | str | None


def users_store(clients: Mapping[str, Client], clock: WorkloadClock) -> DataStore:
    """Return the store behind a user's clients. Raises TargetError if they do not work."""
    if not isinstance(clients, Mapping) or not clients:
        raise TargetError("straybit_clients must give a dictionary of clients by node")

    def connect(node: str, timeout_s: float = OPERATION_TIMEOUT_S) -> _UsersClient:
        return _UsersClient(clients[node], clock, timeout_s)

    guarded = {node: ClientAccess(connect(node)) for node in clients}
    store = DataStore("straybit_clients", guarded, outlives_test=False, connect=connect)
    if problem := survey(store, clock):
        raise TargetError(problem)
    return store


class _UsersClient(KeyClient):
    """Adds time limits to a user's client, and accepts text and None as values."""

    def __init__(self, client: Client, clock: WorkloadClock, timeout_s: float) -> None:
        self._client: Any = client
        self._has_threads = clock is LIVE
        self._timeout_s = timeout_s
        if hasattr(client, "delete"):
            self.kinds |= {Kind.DELETE}
        if hasattr(client, "write_if"):
            self.kinds |= {Kind.IF_MATCH, Kind.IF_NONE_MATCH}

    def write(self, key: str, value: bytes) -> None:
        self._call("write", partial(self._client.write, key, value))

    put = write

    def read(self, keys: Collection[str]) -> dict[str, bytes]:
        return self._call("read", lambda: _as_values(self._client.read(keys)))

    def get(self, key: str) -> bytes | None:
        return self.read([key]).get(key)

    def delete(self, key: str) -> None:
        self._call("delete", partial(self._client.delete, key))

    def put_if(self, key: str, value: bytes, expected: bytes | None) -> None:
        if not self._call("write_if", partial(self._client.write_if, key, value, expected)):
            raise UnmetError("write_if did not return True")

    def _call(self, method: str, call: Callable[[], T]) -> T:
        call = not_the_tests_own()(call)
        if not self._has_threads:
            return call()
        try:
            return call_guarded(type(self._client).__name__, method, call, self._timeout_s)
        except TargetError as error:
            if isinstance(error.__cause__, TimeoutError | None):
                raise TimeoutError(str(error)) from None
            raise


def _as_values(result: Mapping[str, _Value] | Iterable[tuple[str, _Value]]) -> dict[str, bytes]:
    """Convert what a client has read. Only pairs can show a key twice."""
    pairs = result.items() if isinstance(result, Mapping) else result
    values = {}
    counts: Counter[str] = Counter()
    for key, value in pairs:
        if value is not None:
            values[key] = value.encode() if isinstance(value, str) else bytes(value)
            counts[key] += 1
    return values if isinstance(result, Mapping) else CountedValues(values, counts)
