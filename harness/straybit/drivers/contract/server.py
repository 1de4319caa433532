"""What a store's folder tells the contract: how to start its server, and how to look into it.

Every look goes through a client of the store itself, and never through the driver.
"""

import shutil
import socket
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import ClassVar, NamedTuple, Self

import pytest

from straybit.drivers.contract.checks import PATIENCE_S, retry
from straybit.drivers.contract.process import Process

HOST = "127.0.0.1"
NAMES = ("a", "b")
START_S = 480.0
"""How long the nodes may take to work together. On a busy machine, RabbitMQ needs minutes."""


@dataclass(frozen=True, eq=False)
class Node:
    """One of the two nodes. Clients connect to its `port`."""

    name: str
    port: int
    process: Process

    def address(self) -> tuple[str, int]:
        """Return its host and its port."""
        return HOST, self.port


class Server(ABC):
    """A store with two nodes on loopback. Both keep a copy of all data."""

    kind: ClassVar[str]
    settings: ClassVar[Mapping[str, object]] = {}
    """The driver's settings, as in a description."""
    other_places: ClassVar[Sequence[Mapping[str, object]]] = ()
    """Further settings that move a run's data, such as into a database of the user."""
    misses_peer_s: ClassVar[float] = PATIENCE_S
    """How long a node may take to notice that its peer was killed."""
    user: ClassVar[str | None] = None
    """Who owns the folders of the nodes, if not the user of the tests."""

    def __init__(self, folder: Path, cleanup: ExitStack) -> None:
        self.folder = folder
        self.cleanup = cleanup
        self.nodes: list[Node] = []

    @classmethod
    @contextmanager
    def running(cls) -> Iterator[Self]:
        """Yield a new server whose nodes work together."""
        with ExitStack() as cleanup:
            # pytest's own folders are closed to other users.
            folder = Path(cleanup.enter_context(TemporaryDirectory(prefix="straybit-")))
            server = cls(folder, cleanup)
            for path in (folder, *(folder / name for name in NAMES)):
                path.mkdir(exist_ok=True)
                if cls.user:
                    shutil.chown(path, cls.user)
            server.start()
            server.await_ready()
            yield server

    def add_node(self, name: str, port: int, command: Sequence[str | Path], **env: str) -> Node:
        """Start one of `NAMES` in its folder."""
        process = Process(command, self.folder / name, env=env, user=self.user)
        self.cleanup.callback(process.kill)
        process.start()
        self.nodes.append(Node(name, port, process))
        return self.nodes[-1]

    def peer_of(self, node: Node) -> Node:
        """Return the other node."""
        (peer,) = (other for other in self.nodes if other is not node)
        return peer

    def await_ready(self) -> None:
        """Wait until `require_ready` passes."""
        self.await_success(self.require_ready)

    def await_success(self, step: Callable[[], object]) -> None:
        """Wait until the nodes listen, and a step raises nothing. Fail at once if a node exits."""

        def attempt() -> None:
            for node in self.nodes:
                if node.process.has_exited():
                    pytest.fail(f"{node.name} has exited:\n{node.process.last_output()}")
            for node in self.nodes:
                socket.create_connection((HOST, node.port)).close()
            step()

        retry(attempt, (Exception,), START_S)

    # -- what each store defines -------------------------------------------------------------------

    @abstractmethod
    def start(self) -> None:
        """Call `add_node` for each of `NAMES`, and join the nodes."""

    @abstractmethod
    def require_ready(self) -> None:
        """Raise any exception unless both nodes work, and work together."""

    @abstractmethod
    def leader(self, name: str) -> Node:
        """Return the node that leads the data of a run, or a topic. It may not exist yet."""

    @abstractmethod
    def add_users_data(self, name: str) -> None:
        """Store something under this name, wherever a removal could reach it."""

    @abstractmethod
    def inventory(self) -> Mapping[str, object]:
        """Return all keys, tables or topics by name, each with its contents or their number."""

    # -- what a store may change -------------------------------------------------------------------

    @contextmanager
    def reading_alone(self, node: Node) -> Iterator[None]:
        """Make sure that the peer does not serve the reads that this node gets during the block."""
        with self.peer_of(node).process.frozen():
            yield

    def execute(self, node: Node, command: str, timeout_s: float) -> str:
        """Run a driver's shell command as if it were in the node's container."""
        pytest.fail(f"The driver runs a command, so {type(self).__name__} must define `execute`.")


class KeyServer(Server):
    """A store of keys."""

    @abstractmethod
    def values(self, node: Node, run: str) -> Mapping[str, bytes]:
        """Return all that a run has in the node's own replica, by key."""


class TransactionServer(KeyServer):
    """A store of keys that has transactions, too."""

    @abstractmethod
    def lists(self, node: Node, run: str) -> Mapping[str, list[int]]:
        """Return all lists of a run in the node's own replica, by name."""


class Stored(NamedTuple):
    """A message as the broker keeps it. In a queue, it has no offset."""

    value: bytes
    offset: int | None


class MessageServer(Server):
    """A broker."""

    @abstractmethod
    def messages(self, topic: str) -> Sequence[Stored]:
        """Return all messages of a topic in their order. This may empty a queue."""

    @abstractmethod
    def backlog(self, topic: str) -> int:
        """Return how many messages the topic's group has not acknowledged. No consumer is open."""
