"""The isolation level at which a store ran its transactions, and what its manual promises."""

from __future__ import annotations

from enum import StrEnum

import msgspec


class Guarantee(StrEnum):
    """What a transaction isolation level guarantees, whatever a store calls that level.

    Each guarantee includes those before it.
    """

    NO_DIRTY_WRITES = "no dirty writes"
    NO_DIRTY_READS = "no dirty reads"
    REPEATABLE_READS = "repeatable reads"
    """A second read has the same result, unless the transaction has written in between."""
    SNAPSHOT_ISOLATION = "snapshot isolation"
    SERIALIZABILITY = "serializability"

    def includes(self, other: Guarantee) -> bool:
        """Return whether this isolation guarantee is at least as strong as `other`."""
        members = list(Guarantee)
        return members.index(self) >= members.index(other)


STANDARD_LEVELS = {
    "read uncommitted": Guarantee.NO_DIRTY_WRITES,
    "read committed": Guarantee.NO_DIRTY_READS,
    "repeatable read": Guarantee.REPEATABLE_READS,
    "snapshot isolation": Guarantee.SNAPSHOT_ISOLATION,
    "serializable": Guarantee.SERIALIZABILITY,
}
"""The least that each standard isolation level guarantees.

A store may promise more under the same name.
"""


def parse_level(text: str) -> str:
    """Normalize the name of an isolation level: `REPEATABLE-READ` becomes `repeatable read`."""
    return " ".join(text.lower().replace("-", " ").replace("_", " ").split())


class Isolation(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A store's current transaction isolation level, and the levels that it offers.

    `levels` has the weakest first. `manual` refers to the documentation that describes them.
    """

    level: str
    levels: dict[str, Guarantee]
    manual: str = ""

    @property
    def guarantee(self) -> Guarantee:
        """What a store's current transaction isolation level guarantees."""
        return self.levels[self.level]

    def meaning_of(self, level: str) -> Guarantee:
        """Return what a named transaction isolation level must guarantee in this store.

        That is the standard's guarantee, or the store's own if it is stronger.
        """
        standard = STANDARD_LEVELS[level]
        own = self.levels.get(level, standard)
        return own if own.includes(standard) else standard

    def level_with(self, guarantee: Guarantee) -> str:
        """Return the store's weakest isolation level that gives a guarantee, or ""."""
        return next((name for name, own in self.levels.items() if own.includes(guarantee)), "")
