"""Parse `may_call` in x-straybit. This module does no I/O."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable
from typing import NamedTuple

from straybit.targets.compose.description.errors import DescriptionError, shown

EXAMPLE = "[api.example.com:443]"
DEFAULT_PORTS = (80, 443)

_ENTRY = re.compile(r"([\w-]+(?:\.[\w-]+)*)(?::(\d{1,5}))?", re.ASCII)
_ADDRESS = re.compile(r"[\d.]+")


class AllowedHost(NamedTuple):
    """A host outside a copy, and the TCP ports to which the copy may connect."""

    name: str
    ports: tuple[int, ...]


def parse_hosts(entries: Iterable[str]) -> list[AllowedHost]:
    """Parse the outside hosts that a copy may call (`may_call`), and merge the ports of each.

    Raises DescriptionError.
    """
    ports: dict[str, set[int]] = defaultdict(set)
    for entry in entries:
        match = _ENTRY.fullmatch(entry.strip().lower())
        if match is None or not 0 < int(match[2] or 1) < 2**16:
            message = f"may_call: write {shown(entry)!r} as a name and a port, as in {EXAMPLE}."
            raise DescriptionError(message, ["may_call", entry])
        if _ADDRESS.fullmatch(match[1]):
            raise DescriptionError(
                f"may_call: a copy reaches hosts only by name. Give {match[1]} one with "
                "`extra_hosts`, and use that in the service's settings.",
                ["may_call", entry],
            )
        ports[match[1]].update([int(match[2])] if match[2] else DEFAULT_PORTS)
    return [AllowedHost(name, tuple(sorted(own))) for name, own in ports.items()]


def describe_reach(entries: Iterable[str]) -> str:
    """Return the warning that a copy may reach the outside hosts which the user has allowed."""
    return (
        f"The copy may reach {', '.join(entries)}, with your real credentials. "
        "What it does there is real, also under a fault, and is not undone."
    )
