"""`entry-digest`: the owner's digest of its entry.

It is passed on with the entry, and each member verifies it.
A checksum of a message is computed again on every hop,
so it only proves that the sender sent these bytes:
data that was damaged in the sender's memory gets a correct checksum (ARPANET's routing updates of
1980, RFC 789).
This digest is computed only once, by the owner, when it creates the entry;
no other member computes it again.

It is BLAKE2b over all other fields,
keyed with the cluster's key and personalised with the owner's name,
so a digest of another member or another cluster does not match.
The key is derived from the seed with which every member was started:
it detects damage, but gives no security.
"""

from __future__ import annotations

from hashlib import blake2b

import msgspec

from straybit_nodes.gossip.messages import GossipEntry

SIZE = 8
"""Size of a digest in bytes: one in 2**64 damaged entries would be accepted."""


def key_of(seed: int) -> bytes:
    """Return the key of a cluster that was started with this seed."""
    return blake2b(f"straybit entry-digest {seed}".encode(), digest_size=32).digest()


class Seals:
    """Creates and verifies digests with one key of at most 64 bytes."""

    def __init__(self, key: bytes) -> None:
        self._key = key

    def seal(self, entry: GossipEntry) -> GossipEntry:
        """Return the entry with its owner's digest; only the owner may call this."""
        return msgspec.structs.replace(entry, digest=self._right(entry))

    def check(self, entry: GossipEntry) -> str | None:
        """Return why an entry's digest is wrong, or None if it is correct."""
        right = self._right(entry)
        return (
            None
            if entry.digest == right
            else f"digest {entry.digest:016x}, the entry has {right:016x}"
        )

    def _right(self, entry: GossipEntry) -> int:
        made = blake2b(entry.packed, digest_size=SIZE, key=self._key, person=entry.owner.encode())
        return int.from_bytes(made.digest())
