"""Whether the full resyncs that a trial forced on replicas took place, and were read back.

`ledger.py` judges the data of such a replica like that of any other.
"""

from __future__ import annotations

from collections.abc import Iterator

from straybit.chaos.checkers.ledger import store_logs
from straybit.chaos.checkers.readings import Reading
from straybit.chaos.history.full_copy import FullCopy
from straybit.chaos.history.records import TrialHistory


def doubts_about_copies(history: TrialHistory) -> Iterator[str]:
    """Yield each reason why a trial that forced a replica into a full resync has no verdict."""
    if history.why_not_outrun:
        yield history.why_not_outrun
    for copy in history.full_copies:
        if copy.receipt is None:
            yield (
                f"{copy}. The receipt is a line in its container's output, "
                "so it must log there, at the default level"
            )
        elif not _was_read(copy, history):
            yield f"{copy.node} got a full copy, but the writes that it had missed were not read"


def has_unread_copy(history: TrialHistory) -> bool:
    """Return whether straybit read a replica's data too early, before its full resync finished."""
    for copy in history.full_copies:
        reading = _audit_of(copy, history)
        if reading and copy.receipt and reading.began < copy.receipt.at:
            return True
    return False


def is_left_behind(copy: FullCopy, history: TrialHistory) -> bool:
    """Return whether a replica failed to get the full resync that it needs from its peers.

    Either it logged that, or it lacks all the writes that only a full resync could bring.
    """
    if copy.receipt:
        return False
    if copy.refusal:
        return True
    reading = _audit_of(copy, history)
    return reading is not None and bool(copy.keys) and set(copy.keys).issubset(reading.missing)


def _was_read(copy: FullCopy, history: TrialHistory) -> bool:
    reading = _audit_of(copy, history)
    if reading is None or copy.receipt is None or reading.began < copy.receipt.at:
        return False
    return {*reading.missing, *reading.unread, *reading.expired}.isdisjoint(copy.keys)


def _audit_of(copy: FullCopy, history: TrialHistory) -> Reading | None:
    log = next(log for log in store_logs(history) if log.layout.name == copy.store)
    return log.audit.get(copy.node)
