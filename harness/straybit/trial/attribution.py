"""Decide which notice belongs to which flipped message. Pure.

A defence names the message that it rejected:
a gossip frame by the CRC32C of its bytes, a request by its target.
A receipt contains the same name, so most notices are matched by name.
This fails for two kinds of flips: a flip by offset, whose receipt does not identify a message,
and a flip in a frame that was rejected before all of it had arrived.
These are matched by elimination.
A check of bytes in transit rejects only changed bytes, and the proxy keeps
a receipt for every change.
So a notice that matches no receipt belongs to the receiver's flip that has no notice.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence

from straybit.target import Answer, Notice
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction


def names_of(receipt: Receipt) -> frozenset[str]:
    """Return the names of this message in notices:
    what a request is about, and the checksum of its bytes.
    """
    about = Answer(request=receipt.identity or "").about
    return frozenset({about, "" if receipt.crc is None else f"crc {receipt.crc}"} - {""})


def receiver_of(receipt: Receipt) -> str:
    """Return the service at the end of the link that the changed message was sent to."""
    caller, _, callee = receipt.proxy.partition(":")
    return callee if receipt.direction == Direction.UP else caller


def attribute(
    names: Mapping[int, Collection[str]],
    receipts: Sequence[Receipt],
    notices: Iterable[Notice],
    *,
    known: Collection[str],
    whole: Collection[int],
) -> dict[int, list[Notice]]:
    """Return the notices for each receipt, by its `seq` and in order of time.

    `names` maps the `seq` of each receipt to its names.
    `known` contains the names of all changed messages.
    `whole` contains the `seq` of each receipt whose message the receiver read under the same name.
    Notices from before a message was sent are ignored.
    """
    left = sorted(notices, key=lambda notice: notice.at)
    found: dict[int, list[Notice]] = {}
    for receipt in receipts:
        after = (
            [] if receipt.sent is None else [notice for notice in left if notice.at >= receipt.sent]
        )
        found[receipt.seq] = [n for n in after if n.is_sure or n.about in names[receipt.seq]]
    unexplained = [n for n in left if n.is_damage and n.about not in known]
    for receipt in receipts:
        if found[receipt.seq] or receipt.sent is None or receipt.seq in whole:
            continue
        here = (
            n for n in unexplained if n.service == receiver_of(receipt) and n.at >= receipt.sent
        )
        first = next(here, None)
        if first is not None:
            unexplained.remove(first)
            found[receipt.seq] = [first]
    return found
