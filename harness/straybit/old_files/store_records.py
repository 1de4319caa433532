"""The workload's part of a history in version 0.6, where a read stored its verdict."""

from __future__ import annotations

from enum import StrEnum

import msgspec


class WriteResult(StrEnum):
    """How a write ended. Only an acknowledged one must be there; any other one may be."""

    ACKNOWLEDGED = "acknowledged"
    FAILED = "failed"
    UNKNOWN = "unknown"


class DataWrite(msgspec.Struct, frozen=True, array_like=True):
    """The one write of a key, through `node`."""

    key: str
    node: str
    began: float
    ended: float
    result: WriteResult = WriteResult.ACKNOWLEDGED
    error: str = ""

    @property
    def is_acknowledged(self) -> bool:
        """Whether the system has promised to keep it."""
        return self.result is WriteResult.ACKNOWLEDGED


class DataRead(msgspec.Struct, frozen=True, omit_defaults=True):
    """A read through `node` of keys whose writes were acknowledged before it began.

    It lists the keys that did not have their value. `error` says why some are `unread`.
    """

    node: str
    began: float
    ended: float
    missing: tuple[str, ...] = ()
    changed: tuple[str, ...] = ()
    unread: tuple[str, ...] = ()
    error: str = ""


class StoreHistory(msgspec.Struct, kw_only=True):
    """The operations on one store during one trial."""

    name: str = ""
    writers: tuple[str, ...] = ()
    """The nodes that were written through."""
    readers: tuple[str, ...] = ()
    """The nodes that could be read before the fault."""
    replicas: tuple[str, ...] = ()
    """The nodes that showed all writes before the fault, and so must show all later ones."""
    holders: dict[str, tuple[str, ...]] = {}
    copies: int = 1
    """The smallest number of nodes that showed a write before the fault."""
    older_writes: list[DataWrite] = []
    """Acknowledged writes from before this trial that were still there when it began."""
    writes: list[DataWrite] = []
    """In the order of their ends."""
    reads: list[DataRead] = []
    """The reads since the fault began. Their lists of keys are only examples."""
    audit: dict[str, DataRead] = {}
    """The last reading of all acknowledged writes through each node, after the recovery."""
    left_down: tuple[str, ...] = ()
    """The nodes that the audit skipped, because the test had left them down."""
    deleted: tuple[str, ...] = ()
    """The keys that straybit has deleted to make room."""
    why_stopped: str = ""
    """Why the steady writes ended early, at the time `stopped_at`."""
    stopped_at: float = 0.0
