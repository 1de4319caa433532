"""The available defences: each has a name, an owner and a kind, and can be switched off."""

from __future__ import annotations

from difflib import get_close_matches
from enum import StrEnum

import msgspec


class DefenceKind(StrEnum):
    """What a defence does: reject data (outcome DETECTED), report a problem, or limit a rate."""

    REJECTS = "rejects"
    REPORTS = "reports"
    LIMITS = "limits"


class Defence(msgspec.Struct, frozen=True):
    """A mechanism that should detect a fault or limit its effect."""

    name: str
    of: str
    kind: DefenceKind
    what: str


DEFENCES: dict[str, Defence] = {
    d.name: d
    for d in (
        Defence(
            "content-checksum",
            "storage",
            DefenceKind.REJECTS,
            "uploads that do not match the client's checksum",
        ),
        Defence("read-verify", "storage", DefenceKind.REJECTS, "damaged files when they are read"),
        Defence(
            "scrub", "storage", DefenceKind.REJECTS, "damaged files that it finds in the background"
        ),
        Defence(
            "replica-compare",
            "coordinator",
            DefenceKind.REJECTS,
            "copies that differ between two storage nodes",
        ),
        Defence("gossip-crc", "gossip", DefenceKind.REJECTS, "gossip messages with a wrong CRC32C"),
        Defence(
            "entry-digest",
            "gossip",
            DefenceKind.REJECTS,
            "entries that do not match their owner's keyed digest",
        ),
        Defence(
            "value-bounds", "gossip", DefenceKind.REJECTS, "impossible generations and versions"
        ),
        Defence(
            "bad-digest-alarm",
            "cluster",
            DefenceKind.REPORTS,
            "a load balancer with too many rejected checksums",
        ),
        Defence("gossip-alarm", "gossip", DefenceKind.REPORTS, "too many failed gossip exchanges"),
        Defence("failed-peer-damping", "gossip", DefenceKind.LIMITS, "gossip about failed nodes"),
    )
}

GROUPS: dict[str, frozenset[str]] = {
    "none": frozenset(),
    "2008": frozenset(
        {
            "content-checksum",
            "bad-digest-alarm",
            "gossip-crc",
            "gossip-alarm",
            "failed-peer-damping",
        }
    ),
    "all": frozenset(DEFENCES),
}


def parse_defences(text: str) -> frozenset[str]:
    """Return the defences selected by `none`, `2008`, `all` or `NAME,NAME`.

    Raises ValueError, listing valid names.
    """
    if text in GROUPS:
        return GROUPS[text]
    names = frozenset(name for name in text.split(",") if name)
    unknown = sorted(names - DEFENCES.keys())
    if unknown or not names:
        known = [*GROUPS, *DEFENCES]
        near = "".join(
            f"did you mean {name!r}? "
            for name in get_close_matches("".join(unknown[:1]), known, n=1)
        )
        raise ValueError(
            f"unknown defence {', '.join(unknown) or repr(text)}; "
            f"{near}choose from {', '.join(known)}"
        )
    return names
