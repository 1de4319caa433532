"""Whether each fault reached the system, and each receiver read its changed message."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import msgspec

from straybit.chaos.checkers.attribution import is_by_receiver, receiver_of
from straybit.chaos.checkers.clients import driven_answers
from straybit.chaos.history.records import FaultPeriod, TrialHistory
from straybit.target import Answer, Notice
from straybit_faults.receipt import Receipt


class Delivery(msgspec.Struct, frozen=True, kw_only=True):
    """The evidence that the faults of one trial reached the system."""

    receipts: tuple[Receipt, ...]
    """The proxy's receipts, with the time at which each message was read in `felt`."""
    missed: tuple[FaultPeriod, ...]
    """The faults that should have a receipt by now, and have none."""
    denied_by: frozenset[str]
    """The receivers that report not having read their message."""

    @property
    def is_complete(self) -> bool:
        """Whether every fault took effect, and the receiver's TCP acknowledged each bad message."""
        return not self.missed and all(receipt.delivered is not None for receipt in self.receipts)

    @property
    def unconfirmed(self) -> tuple[str, ...]:
        """The services that were sent a changed message, and are not known to have read it."""
        unread = (receipt for receipt in self.receipts if receipt.felt is None)
        return tuple(sorted(set(map(receiver_of, unread))))


def check_delivery(history: TrialHistory, notices: Mapping[int, Sequence[Notice]]) -> Delivery:
    """Find out which faults of a trial took effect, and which corrupted messages were read.

    `notices` has the system's error reports about each receipt's message, in order of time.
    """
    read_times = find_read_times(history)
    receipts = []
    denied_by = set()
    for receipt in history.receipts:
        receiver = receiver_of(receipt)
        # A receiver that noticed the message has evidently read it.
        noticed = (notice.at for notice in notices[receipt.seq] if is_by_receiver(notice, receipt))
        read_at = read_times.get(receipt.seq, next(noticed, None))
        if read_at is None and receipt.seq in history.reads:
            denied_by.add(receiver)
        # A receiver that closes the connection at once may never acknowledge what it has read.
        delivered = read_at if receipt.delivered is None else receipt.delivered
        receipts.append(msgspec.structs.replace(receipt, felt=read_at, delivered=delivered))

    # A fault that the trial sends no traffic for has time until it ends.
    due = [period for period in history.faults if period.links or period.ended is not None]
    missed = tuple(period for period in due if not period.receipts)
    return Delivery(receipts=tuple(receipts), missed=missed, denied_by=frozenset(denied_by))


def find_read_times(history: TrialHistory) -> dict[int, float]:
    """Return when the receiver read each message that a fault hit, by receipt sequence number."""
    answers = driven_answers(history)
    read_times = {}
    for period in history.faults:
        for receipt in period.receipts:
            if not isinstance(receipt, Receipt) or is_in_proxy(receipt):
                continue
            read_at = history.reads.get(receipt.seq)
            if read_at is None:
                read_at = _answered_at(receipt, answers)
            if read_at is None and not needs_reading(receipt, period):
                read_at = receipt.sent
            if read_at is not None:
                read_times[receipt.seq] = read_at
    return read_times


def is_in_proxy(receipt: Receipt) -> bool:
    """Return whether straybit's proxy still holds a changed message, so nobody has read it."""
    return bool(receipt.bytes) and receipt.sent is None


def needs_reading(receipt: Receipt, period: FaultPeriod) -> bool:
    """Return whether a fault on a network message has no effect until the receiver reads it.

    That is true of corruption.
    Delaying or dropping a message takes effect at once.
    """
    return receipt.is_about_content and not receipt.dropped and not period.only_delays


def _answered_at(receipt: Receipt, answers: Sequence[Answer]) -> float | None:
    for answer in answers:
        is_same_request = (answer.link, answer.request) == (receipt.proxy, receipt.identity)
        if not is_same_request or answer.lost or answer.at is None:
            continue
        if answer.at >= (receipt.sent or 0.0):
            return answer.at
    return None
