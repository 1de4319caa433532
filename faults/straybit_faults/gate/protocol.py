"""The requests that the gate of a copy takes. Each is one line of JSON."""

from __future__ import annotations

import msgspec

HOME = "/tmp"
"""The folder in which the visitor's commands run."""


class Lookup(msgspec.Struct, frozen=True, order=True):
    """A name that a container has asked for, and that no container of the copy has."""

    container: str
    name: str


class _Request(msgspec.Struct, frozen=True, tag=True):
    pass


class ServeNames(_Request, frozen=True):
    """Answer from now on that no name exists."""


class ListLookups(_Request, frozen=True):
    """Return each different `Lookup` so far."""


class Knock(_Request, frozen=True):
    """Return whether any of these TCP ports accepts a connection."""

    address: str
    ports: tuple[int, ...]


class Relay(_Request, frozen=True):
    """Look a host up now, and pass all connections to these ports on to it."""

    host: str
    ports: tuple[int, ...]


class Forward(_Request, frozen=True):
    """Pass all connections to a port of the loopback on to a service, wherever that is by then."""

    port: int
    service: str
    service_port: int


class StoreFile(_Request, frozen=True):
    """Write an executable file. Its `path` is relative to `HOME`."""

    path: str
    content: bytes


class NoteCallers(_Request, frozen=True):
    """From now on, close each connection to these TCP ports, and remember its caller."""

    ports: tuple[int, ...]


class ListCallers(_Request, frozen=True):
    """Return the names of the containers that have called lately."""

    within_s: float


GateRequest = (
    ServeNames | ListLookups | Knock | Relay | Forward | StoreFile | NoteCallers | ListCallers
)
