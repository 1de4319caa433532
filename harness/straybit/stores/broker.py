"""What the drivers of brokers share."""

from __future__ import annotations

from abc import abstractmethod

from straybit.chaos.history.survey import NodeRole
from straybit.chaos.workload.connections.broker import BrokerConnection
from straybit.stores.driver import C, Driver
from straybit.stores.node import S

MAX_COPIES = 3
"""By default, a topic has a copy on each node, up to this many."""


class BrokerDriver(Driver[S, C], BrokerConnection):
    """Uses only the topics of its own run. As a `LogReader`, it reads its own node's copy."""

    max_batch = 200
    always_has_leader = True
    removes_through_any_node = True

    @abstractmethod
    def require_login(self) -> None:
        """See Driver. It needs no topic."""

    @abstractmethod
    def require_leader_of(self, topic: str) -> None:
        """Raise FollowerError if another node leads a topic, and OSError if that is not known."""

    def require_leader(self) -> None:
        """See LeaderQuery. Each topic has its own leader, so this is about that of the test."""
        self._connected()  # a node that is down must not keep the others from creating it
        self.require_leader_of(self.run.topics.ensure(self))

    def role(self) -> NodeRole:
        """See Driver. Without a topic, no node has one."""
        return NodeRole.UNKNOWN if self.run.topics.current is None else super().role()

    def remove_data(self) -> None:
        """See Driver."""
        for topic in self.run.topics.names:
            self.remove_topic(topic)
