"""Send the requests of one client of the mixed workload, and log them."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import partial

from straybit.chaos.history.operations import Delete, Put, PutIf
from straybit.chaos.workload.mixed.clients import KeyClient, Kind
from straybit.chaos.workload.mixed.keys import HotKey
from straybit.chaos.workload.recorder import Recorder

SMALL_BYTES = 100


@dataclass(frozen=True)
class KeyRequests:
    """Methods name values as the log does, and raise the errors of the client."""

    client: KeyClient
    recorder: Recorder

    def write(
        self, kind: Kind, key: HotKey, *, size: int = SMALL_BYTES, expected: str | None = None
    ) -> str | None:
        """Change a key, and return its new value. Only If-Match has an `expected` one."""
        client, call = self.client, self.recorder.call
        if kind is Kind.DELETE:
            call(Delete(key.name), partial(client.delete, key.name))
            return None
        value, body = key.new_value(size if client.stores_objects else 0)
        if kind is Kind.PUT:
            call(Put(key.name, value), partial(client.put, key.name, body))
        elif kind in (Kind.IF_MATCH, Kind.IF_NONE_MATCH):
            old_body = None if expected is None else key.body_of(expected)
            call(PutIf(key.name, value, expected), partial(client.put_if, key.name, body, old_body))
        else:
            with client.staged(kind, key.name, body) as finish:
                call(Put(key.name, value, how=str(kind)), finish)
        key.last_value = value
        return value

    def get(self, key: HotKey) -> str | None:
        """Return the value of a key."""
        value = self.recorder.get(key.name, lambda: key.name_of(self.client.get(key.name)))
        if key.has_value(value):
            key.last_value = value
        return value

    def list(self, neighbours: Sequence[HotKey]) -> Mapping[str, str | None]:
        """Return the values of those keys that exist."""

        def send() -> dict[str, str | None]:
            sizes = self.client.list_sizes(neighbours[0].name[:-1])
            listed = (key for key in neighbours if key.name in sizes)
            return {key.name: key.name_of_size(sizes[key.name]) for key in listed}

        return self.recorder.list_whole((key.name for key in neighbours), send)

    def close(self) -> None:
        """Close the client."""
        self.client.close()
