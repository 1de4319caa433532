"""The base of TCP and UDP proxies: a listener, an upstream and toxics."""

from __future__ import annotations

import os
import socket
from abc import ABC, abstractmethod
from collections.abc import Iterator
from math import inf
from typing import Any, ClassVar, Protocol

from straybit_faults.draw import draw
from straybit_faults.proxy.address import format_address, known_addresses, parse_address
from straybit_faults.proxy.errors import ApiError
from straybit_faults.proxy.events import Event
from straybit_faults.proxy.shared import Shared
from straybit_faults.toxics import Armed, Content, Matcher, Toxic
from straybit_faults.wire import BaseWire, Direction
from straybit_faults.wires import find_wire


class Caller(Protocol):
    """The client of a proxy, as far as toxics distinguish clients."""

    number: int
    source: str


class Proxy(ABC):
    """The base class.

    `listen` and `upstream` are as the client wrote them;
    once enabled, `listen` is the real address.
    `wire` is the protocol of all connections, which is read from their first byte;
    None if it was not declared.
    If `recognises` is set, the protocol is chosen by the first bytes of each connection.

    Must only be used in the data thread.
    """

    protocol: ClassVar[str]

    def __init__(self, server: Shared, name: str, listen: str, upstream: str) -> None:
        self.server = server
        self.name = name
        self.listen = listen
        self.set_upstream(upstream)
        self.wire: BaseWire | None = None
        self.recognises = False
        self.recognised: set[str] = set()
        """The wires that were chosen for its connections."""
        self.armed: dict[str, Armed[Any]] = {}
        self.number = 0  # number of the next connection
        self.listener: socket.socket | None = None
        self.lease_s: float | None = None
        self.expires = inf
        self.past = {
            direction: [0, 0] for direction in Direction
        }  # bytes received and sent on closed connections

    def set_upstream(self, upstream: str) -> None:
        """Set the upstream. Raises ValueError."""
        self.upstream = upstream
        self.target = parse_address(upstream)
        self.addresses = known_addresses(upstream)

    @property
    def enabled(self) -> bool:
        """Return whether the proxy is listening."""
        return self.listener is not None

    # -- the listener ------------------------------------------------------------------------------

    def start(self) -> None:
        """Start listening. Raises ApiError if the address cannot be bound."""
        if self.listener is not None:
            return
        host, port = parse_address(self.listen)
        try:
            listener = self.open_listener(host, port)
        except OSError as error:
            reason = os.strerror(error.errno).lower() if error.errno else str(error)
            where = f"listen {self.protocol} {format_address(host, port)}"
            raise ApiError(500, f"{where}: bind: {reason}") from error
        self.listener = listener
        self.listen = format_address(*listener.getsockname()[:2])
        self.server.loop.add(listener.fileno(), lambda _: self.ready())

    def close_listener(self) -> None:
        """Stop listening; connections stay open."""
        if self.listener is not None:
            self.server.loop.remove(self.listener.fileno())
            self.listener.close()
            self.listener = None

    @abstractmethod
    def stop(self) -> None:
        """Close the listener and everything that was accepted by it."""

    @abstractmethod
    def open_listener(self, host: str, port: int) -> socket.socket:
        """Return the socket that clients connect to. Raises OSError."""

    @abstractmethod
    def ready(self) -> None:
        """Accept or receive from waiting clients."""

    @property
    @abstractmethod
    def is_busy(self) -> bool:
        """Return whether bytes are in transit."""

    def counts(self, direction: Direction) -> tuple[int, int]:
        """Return the bytes received and sent, including live connections."""
        received, sent = self.past[direction]
        return received, sent

    def rearm(self) -> None:  # noqa: B027 - nothing to do if toxics are looked up for each datagram
        """Apply the current toxics to live connections."""

    def check(self, kind: str, toxic: Toxic) -> None:
        """Raise ApiError for a toxic of type `kind` that can never act on this proxy."""
        wire = toxic.wire if isinstance(toxic, Content) else None
        if self.wire is None or wire in (None, self.wire.name) or find_wire(wire).anywhere:
            return
        raise ApiError.bad_body(
            f"{self.name} speaks {self.wire.name}, so no message of {wire} will ever come"
        )

    def unread(self, armed: Armed[Any]) -> dict[str, int]:
        """Return why the toxic may not find its message, with a connection count per reason."""
        return {}

    # -- toxics ------------------------------------------------------------------------------------

    def find_caller(self, number: int) -> int | None:
        """Return the process group that opened the connection with this number, if it is known."""
        return None

    def matchers_for(self, connection: Caller, direction: Direction) -> list[Matcher]:
        """Return the content toxics that act on one direction of a connection."""
        return [
            armed for armed in self._active(connection, direction) if isinstance(armed, Matcher)
        ]

    def timing_for(self, connection: Caller, direction: Direction) -> list[Armed[Any]]:
        """Return the other toxics that act on this direction, in the order they were added."""
        return [
            armed for armed in self._active(connection, direction) if not isinstance(armed, Matcher)
        ]

    def _active(self, connection: Caller, direction: Direction) -> Iterator[Armed[Any]]:
        for armed in self.armed.values():
            here = armed.direction is direction and armed.concerns(
                connection.number, connection.source
            )
            if here and self._chance(connection, armed):
                yield armed

    def _chance(self, connection: Caller, armed: Armed[Any]) -> bool:
        """Decide whether a toxic acts on a connection.

        The decision is made once; later updates to the toxic do not change it.
        """
        if armed.toxicity >= 1:
            return True
        one = draw(
            self.server.seed, armed.direction, f"{self.name}/{armed.name}/{connection.number}"
        )
        return one.verdict(armed.toxicity) == "hit"

    def event(
        self, event: str, *, connection: int | None = None, reason: str | None = None
    ) -> None:
        """Log an event."""
        self.server.events.add(
            Event(event=event, proxy=self.name, connection=connection, reason=reason)
        )
