"""What clients got: wrong data, no answer, or damage that an earlier trial had left."""

from __future__ import annotations

import math

import msgspec

from straybit.chaos.checkers.attribution import names_of
from straybit.chaos.checkers.objects import all_answers
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.records import DamagedAnswer, TrialHistory
from straybit.target import Answer


class ClientFindings(msgspec.Struct, frozen=True, kw_only=True):
    """The system's replies to clients in one trial, grouped by the damage that they reveal."""

    driven: tuple[Answer, ...]
    """The replies to the requests that were sent while the faults were active."""
    reread: tuple[Answer, ...]
    """The answers when the written data was read back, except for those in `inherited`."""
    inherited: tuple[Answer, ...]
    """The answers whose damage an earlier trial had already found."""
    is_ambiguous: bool
    """Whether this trial may have caused some of the inherited damage again."""
    stored: tuple[DamagedAnswer, ...]
    """The damage that was read back after the recovery."""
    after_aftershock: tuple[DamagedAnswer, ...]
    lost: tuple[Answer, ...]
    """The requests that got no answer: the test's own, and others after the first flip."""
    hung: tuple[Answer, ...]
    """The requests whose client had to be killed after the first flip was sent."""

    @property
    def answers(self) -> tuple[Answer, ...]:
        """All replies that clients got in a trial, except those about an earlier trial's damage."""
        return self.driven + self.reread

    @property
    def misled(self) -> list[Answer]:
        """The replies in which the system gave a client wrong data, and the client accepted it."""
        return [answer for answer in self.answers if answer.wrong and not answer.noticed_by]


def describe_damage(answer: Answer) -> str:
    """Describe the damage that a client found when it read its data back, or return ""."""
    if answer.wrong:
        return answer.wrong
    if answer.noticed_by:
        return f"is rejected by {answer.noticed_by}"
    return ""


def first_sent_at(history: TrialHistory) -> float:
    """Return when a trial's first message with a flipped bit was sent; infinity if none was."""
    times = (receipt.sent for receipt in history.receipts if receipt.sent is not None)
    return min(times, default=math.inf)


def driven_answers(history: TrialHistory) -> list[Answer]:
    """Return the replies that clients got while the trial's faults were active.

    A test may provoke errors on purpose, so an error in reply to one of its own requests counts as
    a detection only if a fault changed that request.
    """
    changed = set[str]().union(*map(names_of, history.receipts))
    answers = []
    for operation in all_answers(history):
        answer = operation.answer
        if operation.is_tests_own and answer.about not in changed:
            answer = msgspec.structs.replace(answer, noticed_by="")
        if operation.stage is TrialStage.FAULT:
            answers.append(answer)
    return answers


def check_clients(history: TrialHistory) -> ClientFindings:
    """Group the system's replies to clients in a trial by the damage that they reveal.

    Damage that an earlier trial found is ignored,
    unless this trial has sent a request for the same object or URL.
    """
    driven = driven_answers(history)
    used = {answer.about for answer in driven}.union(*map(names_of, history.receipts))
    earlier = {(known.request, known.damage): known for known in history.earlier_damage}

    judged = all_answers(history)
    reread = []
    inherited = []
    is_ambiguous = False
    damaged: dict[TrialStage, list[DamagedAnswer]] = {}
    for operation in judged:
        if operation.stage is TrialStage.FAULT:
            continue
        answer = operation.answer
        damage = describe_damage(answer)
        known = earlier.get((answer.request, damage))
        if known is not None and answer.about not in used:
            inherited.append(answer)
            is_ambiguous |= not known.was_written
            continue
        reread.append(answer)
        if damage:
            new_damage = DamagedAnswer(answer.request, damage, was_written=answer.about in used)
            damaged.setdefault(operation.stage, []).append(new_damage)

    sent_at = first_sent_at(history)
    after_flip = [answer for answer in (*driven, *reread) if (answer.at or 0.0) >= sent_at]
    own = [operation.answer for operation in judged if operation.is_tests_own]
    lost = dict.fromkeys(answer for answer in (*own, *after_flip) if answer.lost)
    return ClientFindings(
        driven=tuple(driven),
        reread=tuple(reread),
        inherited=tuple(inherited),
        is_ambiguous=is_ambiguous,
        stored=tuple(damaged.get(TrialStage.RECOVERY, ())),
        after_aftershock=tuple(damaged.get(TrialStage.AFTERSHOCK, ())),
        lost=tuple(lost),
        hung=tuple(answer for answer in after_flip if answer.hung),
    )
