"""The clients of the fixture `straybit_clients`."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from functools import partial
from typing import TypeVar

from straybit.backends.clock import LIVE
from straybit.chaos.errors import TargetError
from straybit.chaos.trial.guard import call_guarded
from straybit.chaos.workload.session import WorkloadClock
from straybit.chaos.workload.stores import OPERATION_TIMEOUT_S, Client, ClientAccess, DataStore
from straybit.chaos.workload.survey import survey
from straybit.chaos.workload.tap import not_the_tests_own

T = TypeVar("T")


def users_store(clients: Mapping[str, Client], clock: WorkloadClock) -> DataStore:
    """Return the store behind a user's clients. Raises TargetError if they do not work."""
    if not isinstance(clients, Mapping) or not clients:
        raise TargetError("straybit_clients must give a dictionary of clients by node")
    guarded = {node: ClientAccess(_UsersClient(client, clock)) for node, client in clients.items()}
    store = DataStore("straybit_clients", guarded, outlives_test=False)
    if problem := survey(store, clock):
        raise TargetError(problem)
    return store


class _UsersClient:
    """Adds time limits to a user's client, and accepts text and None as values."""

    def __init__(self, client: Client, clock: WorkloadClock) -> None:
        self._client = client
        self._has_threads = clock is LIVE

    def write(self, key: str, value: bytes) -> None:
        self._call("write", partial(self._client.write, key, value))

    def read(self, keys: Collection[str]) -> dict[str, bytes]:
        values: Mapping[str, bytes | str | None] = self._call(
            "read", lambda: dict(self._client.read(keys))
        )
        return {
            key: value.encode() if isinstance(value, str) else value
            for key, value in values.items()
            if value is not None
        }

    def _call(self, method: str, call: Callable[[], T]) -> T:
        call = not_the_tests_own()(call)
        if not self._has_threads:
            return call()
        try:
            return call_guarded(type(self._client).__name__, method, call, OPERATION_TIMEOUT_S)
        except TargetError as error:
            if isinstance(error.__cause__, TimeoutError | None):
                raise TimeoutError(str(error)) from None
            raise
