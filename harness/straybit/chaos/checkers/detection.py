"""Who noticed each changed message, and how soon."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from straybit.chaos.checkers.attribution import attribute, names_of
from straybit.chaos.checkers.delivery import find_read_times
from straybit.chaos.history.records import TrialHistory
from straybit.journal.records import Detection
from straybit.target import Answer, Notice
from straybit_faults.receipt import Receipt


class DetectionFindings(msgspec.Struct, frozen=True, kw_only=True):
    """The error reports of one trial, matched to the flipped messages that they are about."""

    receipts: list[Receipt]
    by_receipt: dict[int, list[Notice]]
    """The notices about each message, by the `seq` of its receipt."""
    detections: tuple[Detection, ...]
    """The matched notices in order of time; `at_s` is on the system's clock."""
    unattributed: tuple[str, ...]
    """A line for each notice that no trial's flip explains."""

    def delays(self, by: str | None = None) -> tuple[float | None, ...]:
        """Return, for each flipped message, the seconds until a check noticed it, or None.

        `by` names a check or a checksum algorithm. By default, any check counts.
        """
        delays: list[float | None] = []
        for receipt in self.receipts:
            times = [notice.at for notice in self.by_receipt[receipt.seq] if _is_by(notice, by)]
            if times:
                delays.append(min(times) - (receipt.sent or 0.0))
            else:
                delays.append(None)
        return tuple(delays)


def check_detection(history: TrialHistory, answers: Iterable[Answer]) -> DetectionFindings:
    """Match the errors that the system and its clients reported to the flips that caused them."""
    receipts = history.receipts
    names = {receipt.seq: names_of(receipt) for receipt in receipts}
    own_names = set[str]().union(*names.values())
    notices = _gather_notices(history, answers, own_names)
    by_receipt = attribute(
        names,
        receipts,
        notices,
        changed_names=own_names.union(history.other_messages),
        recognized=find_read_times(history),
    )
    attributed = set[Notice]().union(*by_receipt.values())
    in_order = sorted(attributed, key=lambda notice: (notice.at, notice.service, notice.by))
    others = [notice for notice in notices if notice not in attributed]
    unexplained = [notice for notice in others if notice.about not in history.other_messages]
    of_files = {check for rot in history.rot for check in rot.checks}
    unexplained = [notice for notice in unexplained if notice.by not in of_files]
    return DetectionFindings(
        receipts=receipts,
        by_receipt=by_receipt,
        detections=tuple(map(_as_detection, in_order)),
        unattributed=tuple(map(_describe, unexplained)),
    )


def _gather_notices(
    history: TrialHistory, answers: Iterable[Answer], own_names: set[str]
) -> list[Notice]:
    """Return the errors that the system and its clients reported, as evidence of detected flips.

    If only this trial uses the client or system that reported an error, the error counts for this
    trial whichever message it names.
    The exception is an error about a message that a flip has changed.
    Trials never share clients, and rarely share a system.
    """
    notices = []
    exclusive = [_as_notice(answer) for answer in answers if answer.noticed_by]
    if history.traits.is_shared:
        notices += history.notices
    else:
        exclusive = history.notices + exclusive

    for notice in exclusive:
        was_changed = notice.about in own_names or history.other_messages.get(notice.about)
        is_about_one = notice.is_single or was_changed
        notices.append(msgspec.structs.replace(notice, is_sure=notice.is_sure or not is_about_one))
    return [notice for notice in notices if history.ended is None or notice.at <= history.ended]


def _is_by(notice: Notice, check: str | None) -> bool:
    """Return whether an error report comes from a given check or algorithm; None means any."""
    if check is None or check == notice.by:
        return True
    return bool(notice.algorithm) and check.lower() == notice.algorithm.lower()


def _describe(notice: Notice) -> str:
    line = f"{notice.by} at {notice.service} reported a problem"
    return f"{line} with {notice.about}" if notice.about else line


def _as_notice(answer: Answer) -> Notice:
    client = answer.link.partition(":")[0]
    return Notice(by=answer.noticed_by, service=client, at=answer.at or 0.0, about=answer.about)


def _as_detection(notice: Notice) -> Detection:
    return Detection(
        by=notice.by,
        service=notice.service,
        at_s=notice.at,
        detail=notice.about,
        algorithm=notice.algorithm,
    )
