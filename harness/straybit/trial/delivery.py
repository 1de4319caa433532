"""Track whether each flip of a trial was sent, acknowledged, and read by its receiver."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence

import msgspec

from straybit.target import Answer, System
from straybit.trial.attribution import names_of, receiver_of
from straybit.trial.flips import ToxicRequest
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction


class Delivery:
    """Keeps the receipts of one trial, and the time at which each flipped message was read.

    `toxics` are the trial's toxics by name. A name is used only once in the life of a system,
    so a receipt belongs to exactly one trial.
    """

    def __init__(self, system: System, toxics: Mapping[str, ToxicRequest]) -> None:
        self._system = system
        self._toxics = toxics
        self.receipts: tuple[Receipt, ...] = ()
        self.read_at: dict[int, float] = {}
        """When the receiver read each flipped message, by the `seq` of its receipt."""
        self.recognized: set[int] = set()
        """The `seq` of each message that its receiver read under the name in its receipt."""

    @property
    def links(self) -> list[str]:
        """The links on which the trial has a toxic."""
        return sorted({toxic.link for toxic in self._toxics.values()})

    @property
    def unsent(self) -> frozenset[str]:
        """The names of the toxics that have not matched a message."""
        return frozenset(self._toxics) - {receipt.toxic for receipt in self.receipts}

    @property
    def is_complete(self) -> bool:
        """Whether every flip was sent and acknowledged, as of the last `fetch_receipts`."""
        if self.unsent:
            return False
        return all(receipt.delivered is not None for receipt in self.receipts)

    @property
    def first_sent_at(self) -> float:
        """When the first flip was sent; infinity if none was."""
        times = (receipt.sent for receipt in self.receipts if receipt.sent is not None)
        return min(times, default=math.inf)

    @property
    def message_names(self) -> frozenset[str]:
        """The names by which notices can refer to the flipped messages."""
        return frozenset[str]().union(*map(names_of, self.receipts))

    def unconfirmed_receivers(self) -> tuple[str, ...]:
        """Return the receivers that are not known to have read their flipped message."""
        unread = (receipt for receipt in self.receipts if receipt.seq not in self.read_at)
        return tuple(sorted({receiver_of(receipt) for receipt in unread}))

    def fetch_receipts(self) -> None:
        """Fetch the receipts of this trial from the proxy. Raises ProxyError."""
        receipts = []
        for link in self.links:
            for receipt in self._system.backend.proxy.receipts(link):
                if receipt.toxic in self._toxics:
                    receipts.append(self._without_ack_of_front_proxy(receipt))
        self.receipts = tuple(sorted(receipts, key=lambda receipt: receipt.seq))

    def _without_ack_of_front_proxy(self, receipt: Receipt) -> Receipt:
        """Remove an acknowledgement that came from a second proxy in front of the caller.

        That acknowledgement does not prove that the reply reached the caller.
        """
        if not self._system.backend.fronted or receipt.direction == Direction.UP:
            return receipt
        return msgspec.structs.replace(receipt, delivered=None)

    def count_reads_as_delivered(self) -> None:
        """Mark every message that was read as delivered.

        A receiver that closes the connection at once may never acknowledge what it has read.
        """
        receipts = []
        for receipt in self.receipts:
            delivered = receipt.delivered or self.read_at.get(receipt.seq)
            receipts.append(msgspec.structs.replace(receipt, delivered=delivered))
        self.receipts = tuple(receipts)

    def check_reads(self, answers: Sequence[Answer]) -> set[str]:
        """Update `read_at`, and return the receivers that report not having read their message."""
        not_read_by = set()
        for receipt in self.receipts:
            if receipt.seq in self.recognized:
                continue
            read_at = self._find_read_time(receipt, answers)
            if read_at == math.inf:
                not_read_by.add(receiver_of(receipt))
            elif read_at is not None:
                self.read_at[receipt.seq] = read_at
                self.recognized.add(receipt.seq)
        return not_read_by

    def _find_read_time(self, receipt: Receipt, answers: Sequence[Answer]) -> float | None:
        """Return when the message was read: None if that is unknown, infinity if it was not."""
        if receipt.bytes and receipt.sent is None:
            # Not sent yet, so any answer belongs to another request with the same name.
            return None
        for answer in answers:
            is_same_request = (answer.link, answer.request) == (receipt.proxy, receipt.identity)
            if not is_same_request or answer.lost or answer.at is None:
                continue
            if answer.at >= (receipt.sent or 0.0):
                return answer.at
        is_delay = self._toxics[receipt.toxic].kind in ("stall", "hold")
        if receipt.is_about_content and not receipt.dropped and not is_delay:
            return self._system.felt(receipt)
        # A delay or a dropped message leaves nothing to read, and takes effect at once.
        return receipt.sent
