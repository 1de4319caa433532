"""Determines which storage nodes hold a key, and how many of them must answer.

Holders are the first `REPLICAS` storage nodes of the region
by rendezvous hashing (Thaler and Ravishankar, 1998).
All nodes in the topology are considered, even if gossip does not show them as up:
a node that is down, cleared or misreported keeps its keys. So any two holders that answer a read
include at least one of the two that acknowledged a write.
If other nodes took over instead, an acknowledged write could seem absent.
Gossip only decides which holders are contacted, at which address, and in which order.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Sized

REPLICAS = 3


def holders(nodes: Iterable[str], bucket: str, key: str) -> tuple[str, ...]:
    """Return the names of the three holders of `key`, best first.

    There are fewer if there are fewer nodes.
    """
    what = f"{bucket}/{key}".encode()
    return tuple(
        sorted(nodes, key=lambda node: (_score(node, what), node), reverse=True)[:REPLICAS]
    )


def quorum(holding: Sized) -> int:
    """Return how many holders must acknowledge a write or answer a read: the majority."""
    return len(holding) // 2 + 1


def _score(node: str, what: bytes) -> bytes:
    return hashlib.blake2b(what, digest_size=8, key=node.encode()).digest()
