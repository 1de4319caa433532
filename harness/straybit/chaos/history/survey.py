"""What the nodes of a store have said about themselves before a trial."""

from __future__ import annotations

from enum import StrEnum

import msgspec

SINGLE_COPY = "is on only one node"
"""The phrase for a dataset that has only one copy, in the same form as `volatility`."""


class NodeRole(StrEnum):
    """A node's role in replicating the data that straybit writes, such as leader."""

    LEADER = "leader"
    FOLLOWER = "follower"
    UNKNOWN = "unknown"


class Dataset(msgspec.Struct, frozen=True, omit_defaults=True):
    """A description of one of the user's tables, topics or the like, without its contents."""

    kind: str
    name: str
    volatility: str = ""
    """Why a restart or a crash empties the dataset, as in `is unlogged`."""
    copies: int | None = None
    """How many nodes keep the dataset, in a store where each dataset chooses that."""
    settings: dict[str, str] = {}
    """The dataset's own settings for durability."""
    path: tuple[str, ...] = ()
    """The parts of the dataset's `name` if it has several, such as a database and a table."""
    fragility: str = ""
    """Why a crash can damage the dataset, in the same form as `volatility`."""

    def __str__(self) -> str:
        return f"the {self.kind} {self.name}"


class NodeSurvey(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What one node of a store reported about its version, role and settings.

    The `settings` are those in force for straybit's data.
    """

    version: str = ""
    role: NodeRole = NodeRole.UNKNOWN
    follows: str = ""
    """The node that this one replicates from, or the host it names if that is no known node."""
    settings: dict[str, str] = {}
    is_sharded: bool | None = None
    """Whether the node may rightly hold only some of straybit's writes."""
    filters: tuple[str, ...] = ()
    """The settings with which the node leaves data out of the replication."""
    unseen: dict[str, str] = {}
    """The error for each field that the node did not report, or only in part."""


class StoreSurvey(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """What all nodes of a store reported about their versions, roles and settings.

    `described` has the durability settings that the description gives for the store.
    """

    name: str
    nodes: dict[str, NodeSurvey]
    described: dict[str, str] = {}
    origins: dict[str, str] = {}
    """For each setting that was `auto`, the user's dataset that it follows, if any."""
    only_leaders_write: bool = False
    """Whether each shard has one writer, so that a node which acknowledges a write leads it."""
    checks_own_data: bool = False
    can_read_own_data: bool = True
    """Whether the driver can read the user's data.

    A driver from another package may read only straybit's data.
    """
    datasets: tuple[Dataset, ...] = ()
    """The user's data, weakest first."""
    has_more_datasets: bool = False
    exempt_count: int = 0
    """How many further datasets the description exempts."""
    new_dataset: Dataset | None = None
    """For a store without datasets, a nameless one with the default settings."""
    why_no_datasets: str = ""
    """The error that kept some datasets from being listed."""

    @property
    def is_unsharded(self) -> bool:
        """Whether every node of a store is known to keep all data, and not just a shard."""
        return all(node.is_sharded is False for node in self.nodes.values())
