"""What was seen of a node that has not come back, and may not be to blame for that."""

from __future__ import annotations

from enum import StrEnum

import msgspec


class HindranceKind(StrEnum):
    """What may have held a node up."""

    STARTING = "starting"
    """Its process began during the trial, and still used or wanted a processor all the time."""
    NEW_BLOCKED_CALL = "new blocked call"
    """A new container has called hosts behind the seal, which its service had never called."""
    OLD_BLOCKED_CALL = "old blocked call"
    """It has a new container, and its service had worked in spite of calls to these hosts."""


class Hindrance(msgspec.Struct, frozen=True, omit_defaults=True):
    """The `caller` of the `hosts` is the node's service, or one for which compose let it wait."""

    node: str
    kind: HindranceKind
    caller: str = ""
    hosts: tuple[str, ...] = ()
