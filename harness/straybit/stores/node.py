"""What a driver is given: one node of a store, and the way to it."""

from __future__ import annotations

import hashlib
import re
import secrets
import socket
import ssl
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import KW_ONLY, dataclass, field
from functools import cached_property
from typing import Generic, TypeVar

from straybit.backends.temporary import temporary_folder
from straybit.chaos.workload.connections.broker import Topics
from straybit.chaos.workload.values import KEY_OR_VALUE_PATTERN
from straybit.stores.own_data.weakest import Copied, without_auto
from straybit.stores.settings import StoreSettings

S = TypeVar("S", bound=StoreSettings)


@dataclass(eq=False)
class StoreRun(Generic[S]):
    """What all connections to one store share during one run."""

    name: str = field(default_factory=lambda: f"straybit_{secrets.token_hex(4)}")
    """The prefix, table or collection of everything that the run writes."""
    nodes: list[StoreNode[S]] = field(default_factory=list)
    partitions: set[int] = field(default_factory=set)
    """The parts of a sharded store that have got writes."""
    stops_all: bool = False
    """Whether the current trial stops every node, and so tests no failover."""
    copied: Mapping[str, Copied] = field(default_factory=dict)
    """The settings that the current topic has from the user's."""
    has_two_tables: bool = False
    """Whether about half of the new keys go to a second table or collection, if the store has such.

    A backup that reads one table after the other, without a snapshot, then has holes.
    A key of `make_key` that was written before this was set can be read, but not changed.
    """

    def __post_init__(self) -> None:
        self.topics = Topics(self.name)

    @property
    def tables(self) -> tuple[str, ...]:
        """The names of its tables or collections, the oldest first."""
        return (self.name, f"{self.name}_2") if self.has_two_tables else (self.name,)

    @property
    def table_of_lists(self) -> str:
        """The name of its table for transactions."""
        return f"{self.name}_lists"

    def table_of(self, key: str) -> str:
        """Return the table or collection to which a key is written. Hot keys stay in the first."""
        if not self.has_two_tables or not re.fullmatch(KEY_OR_VALUE_PATTERN, key):
            return self.name
        # The number in a key would not do: a client may get only the even ones.
        (number,) = hashlib.blake2b(key.encode(), digest_size=1).digest()
        return self.tables[number % 2]


def _refuse_command(_command: str, _timeout_s: float) -> str:
    raise OSError("this node is in no container")


@dataclass(eq=False)
class StoreNode(Generic[S]):
    """One server. `address` returns where it is right now, and raises OSError if it is down."""

    name: str
    settings: S
    address: Callable[[], tuple[str, int]]
    run: StoreRun[S] = field(default_factory=StoreRun)
    _: KW_ONLY
    is_proxy: bool = False
    """Whether it only passes connections on, whose sessions other clients may get later."""
    incarnation: Callable[[], object] = int
    """Returns a value that changes with each exit and start."""
    hosts: Callable[[], Collection[str]] = tuple
    """Returns the names and addresses by which its peers may know it."""
    address_of: Callable[[int], tuple[str, int]] = lambda port: ("127.0.0.1", port)
    """Like `address`, for another port of its host."""
    identity: bytes = field(default=b"", repr=False)
    """The certificate and key of a client, as PEM."""
    execute: Callable[[str, float], str] = _refuse_command
    """Runs a shell command beside the server, with a timeout in seconds. Raises OSError."""

    @property
    def settings_in_force(self) -> S:
        """Its settings, with a value for each of the `followers`."""
        return without_auto(self.settings, self.run.copied, max(1, len(self.run.nodes)))

    def open_socket(self, timeout_s: float) -> socket.socket:
        """Return a new connection without TLS. Raises OSError."""
        sock = socket.create_connection(self.address(), timeout_s)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        return sock

    @cached_property
    def tls_context(self) -> ssl.SSLContext:
        """A context that shows the `identity`, and verifies nothing. Raises OSError."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE
        if self.identity:
            with self.identity_file() as path:
                context.load_cert_chain(path, password=lambda: b"")  # never ask the terminal
        return context

    @contextmanager
    def identity_file(self) -> Iterator[str]:
        """Yield the path of a private file with the `identity`. OpenSSL takes nothing else."""
        with temporary_folder("identity") as folder:
            file = folder / "identity.pem"
            file.write_bytes(self.identity)
            yield str(file)
