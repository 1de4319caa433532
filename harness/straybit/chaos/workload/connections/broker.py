"""The capabilities of a `Connection` to a broker. A *topic* is a log or a queue."""

from __future__ import annotations

import secrets
import threading
from abc import abstractmethod
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from straybit.chaos.workload.connections.connection import Connection, Kind

QUEUE_KINDS = frozenset({Kind.SEND, Kind.RECEIVE})
LOG_KINDS = QUEUE_KINDS | {Kind.READ_LOG}
POLL_S = 0.2
"""How long `receive` waits for a first message."""


class Position(NamedTuple):
    """The partition and offset of a message in a broker's log. Offsets grow, and may have gaps."""

    partition: int
    offset: int


class Message(NamedTuple):
    """A message that a broker has delivered. One from a queue has no partition or offset."""

    value: bytes
    position: Position | None = None


class LogPage(NamedTuple):
    """One page of messages from a broker's log, in the order of their offsets.

    `is_last` is true only if the broker says that no more follow. An empty reply is not enough.
    """

    messages: Sequence[Message]
    is_last: bool


class ChecksumError(OSError):
    """The client has rejected a message, because the broker's own checksum does not fit it."""


class BrokerConnection(Connection):
    """A connection to a broker, which can send and receive messages.

    A connection that has called `receive` is a consumer, and is used for nothing else.
    """

    @abstractmethod
    def create_topic(self, topic: str) -> None:
        """Create a topic and its consumer group in the broker, unless the topic exists."""

    @abstractmethod
    def remove_topic(self, topic: str) -> None:
        """Remove a topic and its consumer group from the broker, if the topic exists."""

    @abstractmethod
    def send(self, topic: str, values: Sequence[bytes]) -> Sequence[Position | None]:
        """Send up to `max_batch` messages, and wait until the broker has acknowledged all.

        If the broker refuses the request, none of them arrives.
        After any other error, each may or may not arrive.
        """

    @abstractmethod
    def receive(self, topic: str) -> Sequence[Message]:
        """Consume the next messages of a topic, or return none after `POLL_S` seconds.

        The connection acts as a member of the topic's consumer group.
        This method is called again after any error, and must then resume as an application would.
        """

    @abstractmethod
    def acknowledge(self, topic: str) -> None:
        """Tell the broker that the messages from the last call of `receive` are processed."""

    @abstractmethod
    def is_drained(self, topic: str) -> bool:
        """Return whether the broker says that a topic has no messages left for its consumers.

        A message that awaits its acknowledgement or a redelivery is still left.
        A topic that no longer exists is drained.
        """

    def lacks_topic(self, topic: str) -> bool:
        """Return whether a broker node has finished starting, and says the topic is unknown."""
        return False


class LogReader(Connection):
    """A connection that can read a broker's stored messages by offset, which a queue cannot."""

    @abstractmethod
    def read_log(self, topic: str, start: Mapping[int, int]) -> LogPage | None:
        """Read one page of a topic's log, starting at the given offset in each partition.

        Other partitions are read from their start. A topic that no longer exists is empty.
        Returns None if the node is not meant to keep a replica. Raises ChecksumError.
        """


class Topics:
    """The topics that straybit creates in one broker during a pytest run. Thread-safe.

    Each test has its own topic, so that it inherits no damage.
    All trials of a test share its topic, because the test may ask which node leads the topic
    before a trial begins.
    """

    def __init__(self, prefix: str = "") -> None:
        self._prefix = prefix or f"straybit_{secrets.token_hex(4)}"
        self._lock = threading.Lock()
        self._is_retired = True
        self.names: list[str] = []
        """The names of all topics that may exist.

        A rollback of volumes brings back one that was removed.
        """
        self.current: str | None = None
        """The topic of this test, once it has been created."""
        self.runs: set[str] = set()
        """The run id of each trial on the current topic, as the digits that begin its keys."""
        self.strays: set[bytes] = set()
        """The values that trials on the current topic have received, although nobody sent them."""

    def ensure(self, connection: BrokerConnection) -> str:
        """Return the name of the current test's broker topic, and create it if necessary.

        Raises the client's errors.
        """
        with self._lock:
            if self._is_retired:
                self._is_retired = False
                self.names.append(f"{self._prefix}_{len(self.names) + 1}")
            if self.current is None:
                connection.create_topic(self.names[-1])
                self.current = self.names[-1]
            return self.current

    def retire(self) -> None:
        """Stop using the current broker topic, so that the next test creates a new one."""
        self.current = None
        self._is_retired = True
        self.runs, self.strays = set(), set()
