"""Evidence that a node which did not come back may have been held up from outside."""

from __future__ import annotations

from enum import StrEnum

import msgspec


class HindranceKind(StrEnum):
    """A way in which the test setup, such as a blocked host, may have delayed a node's recovery."""

    STARTING = "starting"
    """The node started during the trial, and used or waited for a processor all the time."""
    NEW_BLOCKED_CALL = "new blocked call"
    """A new container called blocked hosts that its service had never called before."""
    OLD_BLOCKED_CALL = "old blocked call"
    """A new container called blocked hosts, but its service had worked despite such calls."""


class Hindrance(msgspec.Struct, frozen=True, omit_defaults=True):
    """Evidence that the test setup, such as a blocked host, may have kept a node from recovering.

    `caller` is the service that called the blocked `hosts`:
    the node's own service, or one for which compose made it wait.
    """

    node: str
    kind: HindranceKind
    caller: str = ""
    hosts: tuple[str, ...] = ()
