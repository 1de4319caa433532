"""`entry-digest` and `value-bounds`: decide which entries and rows of a message to accept."""

from __future__ import annotations

from collections.abc import Sequence

from straybit_nodes.gossip.bounds import Bounds, V
from straybit_nodes.gossip.effects import Outbox
from straybit_nodes.gossip.messages import GossipEntry
from straybit_nodes.gossip.seal import Seals


class Checks:
    """The enabled checks. Refused entries and rows are counted and logged."""

    def __init__(self, seals: Seals | None, bounds: Bounds | None, out: Outbox) -> None:
        self.are_on = seals is not None or bounds is not None
        self._seals = seals
        self._bounds = bounds
        self._out = out

    def seal(self, entry: GossipEntry) -> GossipEntry:
        """Return this member's own entry with its digest, if `entry-digest` is enabled."""
        return entry if self._seals is None else self._seals.seal(entry)

    def filter_state(
        self, entries: Sequence[GossipEntry], sender: str, now: float, crc: int
    ) -> Sequence[GossipEntry]:
        """Return the entries of a message that pass all checks.

        `crc` is the checksum of its frame, for the log.
        """
        if self._seals is not None:
            intact = []
            reasons = []
            for entry in entries:
                if why := self._seals.check(entry):
                    reasons.append(f"{entry.owner}: {why}")
                else:
                    intact.append(entry)
            self._out.refused("entry-digest", sender, "state", crc, reasons)
            entries = intact
        return self.filter_values(entries, sender, "state", now, crc)

    def filter_values(
        self, values: Sequence[V], sender: str, kind: str, now: float, crc: int
    ) -> Sequence[V]:
        """Return the values whose generation and version a correct owner can have reached."""
        found = list(self._bounds.sift(values, now)) if self._bounds is not None else []
        if not found:
            return values
        self._out.refused(
            "value-bounds", sender, kind, crc, [f"{value.owner}: {why}" for value, why in found]
        )
        bad = {value.owner for value, _ in found}
        return [value for value in values if value.owner not in bad]
