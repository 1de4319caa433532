"""Decide which of the errors that a system reported (notices) is about which flipped message.

A defence names the message that it rejected:
a gossip frame by the CRC32C of its bytes, a request by its target.
A receipt contains the same name, so most notices are matched by name.
Two kinds of flips cannot be matched by name:

- a flip by offset, whose receipt does not identify a message;
- a flip in a frame that was rejected before all of it had arrived.

These are matched by elimination. A checksum rejects only changed bytes, and the proxy keeps
a receipt for every change. So if a notice matches no receipt, it belongs to a flip
that went to the same service and has no notice yet.

In a user's system, a checksum may also be verified further on, and one line in its log may be
all that shows it. Such a rejection counts for one message, and never for all of them.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence

from straybit.target import Answer, Notice
from straybit_faults.attach.link_set import PORT_SEPARATOR
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction


def names_of(receipt: Receipt) -> frozenset[str]:
    """Return the strings by which a logged error may identify a corrupted network message.

    Those are the URL path of the request and the checksum of the message.
    """
    names: set[str] = set()
    if target := Answer(request=receipt.identity or "").about:
        names.update((target, object_of(receipt)))
    if receipt.crc is not None:
        names.add(f"crc {receipt.crc}")
    return frozenset(names)


def object_of(receipt: Receipt) -> str:
    """Return the URL path and query of the HTTP request that a receipt is about.

    For a part of a multipart upload, return the path of the whole object.
    """
    target = Answer(request=receipt.identity or "").about
    path, _, query = target.partition("?")
    return path if "uploadId=" in query else target


def _is_copy(receipt: Receipt, path: str) -> bool:
    """Return whether a corrupted request was a server replicating the S3 object at `path`.

    The path of such a request contains the object's bucket and key.
    A gateway may send such a request to each replica, and its own answer then covers them all.
    """
    bucket, _, key = path.removeprefix("/").partition("/")
    if not (path.startswith("/") and bucket and key):
        return False
    prefix, _, after_bucket = object_of(receipt).partition(f"/{bucket}")
    return bool(prefix) and f"/{key}/" in f"{after_bucket}/"


def receiver_of(receipt: Receipt) -> str:
    """Return the service that received the message which a fault changed."""
    caller, _, callee = receipt.proxy.partition(":")
    return callee if receipt.direction == Direction.UP else caller


def receiving_node(receipt: Receipt) -> str:
    """Return the node that received the message which a fault changed, without any port."""
    return receiver_of(receipt).partition(PORT_SEPARATOR)[0]


def is_by_receiver(notice: Notice, receipt: Receipt) -> bool:
    """Return whether an error report comes from the service that got a changed message.

    Any port or replica of that service counts.
    """
    node = receiving_node(receipt)
    return notice.service in (node, node.partition("#")[0])


def attribute(
    names: Mapping[int, Collection[str]],
    receipts: Sequence[Receipt],
    notices: Iterable[Notice],
    *,
    changed_names: Collection[str],
    recognized: Collection[int],
) -> dict[int, list[Notice]]:
    """Match the errors that a system reported to the corrupted messages that caused them.

    Return the reports for each receipt, by its sequence number `seq` and in order of time.
    Reports from before a message was sent are ignored.

    `names` maps the `seq` of each receipt to the names by which a report can refer to its message.
    `changed_names` are the names of all changed messages, including those of other trials.
    `recognized` has the `seq` of each message that its receiver read under the same name.
    """
    in_order = sorted(notices, key=lambda notice: notice.at)
    attributed: dict[int, list[Notice]] = {receipt.seq: [] for receipt in receipts}

    # First, by name.
    for receipt in receipts:
        for notice in in_order:
            is_match = notice.is_sure or notice.about in names[receipt.seq]
            if is_match and _was_sent_before(receipt, notice):
                attributed[receipt.seq].append(notice)

    # Then, by elimination.
    matched = set[Notice]().union(*attributed.values())
    for notice in in_order:
        if notice.is_single and notice not in matched:
            for receipt in _rejected_by(notice, receipts, attributed):
                attributed[receipt.seq].append(notice)
    unexplained = [
        notice for notice in in_order if notice.is_damage and notice.about not in changed_names
    ]
    for receipt in receipts:
        if attributed[receipt.seq] or receipt.seq in recognized:
            continue
        for notice in unexplained:
            if is_by_receiver(notice, receipt) and _was_sent_before(receipt, notice):
                unexplained.remove(notice)
                attributed[receipt.seq].append(notice)
                break
    return attributed


def _rejected_by(
    notice: Notice, receipts: Sequence[Receipt], attributed: Mapping[int, Sequence[Notice]]
) -> list[Receipt]:
    """Return the receipts of the corrupted message that most likely made a service log an error."""
    earlier = [receipt for receipt in receipts if _was_sent_before(receipt, notice)]
    if copies := [receipt for receipt in earlier if _is_copy(receipt, notice.about)]:
        return copies
    received = [receipt for receipt in earlier if is_by_receiver(notice, receipt)]
    candidates = received or earlier
    if not candidates:
        return []
    chosen = candidates[-1]
    for receipt in candidates:
        if not any(known.by == notice.by for known in attributed[receipt.seq]):
            chosen = receipt
            break
    if chosen.crc is None:
        return [chosen]
    return [one for one in candidates if (one.proxy, one.crc) == (chosen.proxy, chosen.crc)]


def _was_sent_before(receipt: Receipt, notice: Notice) -> bool:
    return receipt.sent is not None and receipt.sent <= notice.at
