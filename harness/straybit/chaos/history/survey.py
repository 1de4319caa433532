"""What the nodes of a store have said about themselves before a trial."""

from __future__ import annotations

from enum import StrEnum

import msgspec

SINGLE_COPY = "is on only one node"
"""A flaw of a dataset, in the same form as its `volatility`."""


class NodeRole(StrEnum):
    """A node's part in the replication of straybit's data."""

    LEADER = "leader"
    FOLLOWER = "follower"
    UNKNOWN = "unknown"


class Dataset(msgspec.Struct, frozen=True, omit_defaults=True):
    """One of the user's tables, topics or the like, as `kind` says. It has no contents."""

    kind: str
    name: str
    volatility: str = ""
    """Why a restart or a crash empties it, as in `is unlogged`."""
    copies: int | None = None
    """How many nodes keep it, in a store where each dataset chooses that."""
    settings: dict[str, str] = {}
    """Its own settings for durability."""
    path: tuple[str, ...] = ()
    """The parts of a `name` that has several, such as a database and a table."""
    fragility: str = ""
    """Why a crash can damage it, in the same form as `volatility`."""

    def __str__(self) -> str:
        return f"the {self.kind} {self.name}"


class NodeSurvey(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The answers of one node. The `settings` are those in force for straybit's data."""

    version: str = ""
    role: NodeRole = NodeRole.UNKNOWN
    follows: str = ""
    """A node of the store, or else the host that it names."""
    settings: dict[str, str] = {}
    is_sharded: bool | None = None
    """Whether it may rightly show only some of straybit's writes."""
    filters: tuple[str, ...] = ()
    """The settings with which it leaves data out of the replication."""
    unseen: dict[str, str] = {}
    """The error for each member that it has not told, or only in part."""


class StoreSurvey(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The answers of all `nodes`. `described` has the description's settings for durability."""

    name: str
    nodes: dict[str, NodeSurvey]
    described: dict[str, str] = {}
    origins: dict[str, str] = {}
    """For each of those that was `auto`, the user's dataset that it follows, if there is one."""
    only_leaders_write: bool = False
    """Whether each shard has one writer, so that a node which acknowledges a write leads it."""
    checks_own_data: bool = False
    can_read_own_data: bool = True
    """False for a driver of another package that reads only straybit's data."""
    datasets: tuple[Dataset, ...] = ()
    """The user's data, weakest first."""
    has_more_datasets: bool = False
    exempt_count: int = 0
    """How many others the description exempts."""
    new_dataset: Dataset | None = None
    """If there are none, what an application gets that chooses no settings. It has no name."""
    why_no_datasets: str = ""
    """The error that has kept some of them from being listed."""

    @property
    def is_unsharded(self) -> bool:
        """Whether every node is known to owe every write."""
        return all(node.is_sharded is False for node in self.nodes.values())
