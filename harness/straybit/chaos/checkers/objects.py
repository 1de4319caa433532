"""Judge the S3 requests of a trial's traffic and of its test, and return them as answers.

Unlike straybit's keys, a test's may be in use already. So a read is only judged once the test has
written or deleted the object, or has found it missing. Until then, only a body with the very bytes
that a fault has changed is wrong.

A read *lags* if it returns an earlier value, or none. That is harm if it lasts to the end of the
recovery, or if a changed message may have caused it. Two endpoints may lead to two stores,
so a read may always lag through one that has not taken the writes.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from functools import cached_property, partial

import msgspec

from straybit.chaos.checkers.register import ReadVerdict, Register
from straybit.chaos.history.operations import (
    READ_BACK_STAGES,
    Delete,
    Get,
    Operation,
    Origin,
    Put,
    TrialStage,
)
from straybit.chaos.history.records import ClientAnswer, TrialHistory
from straybit.chaos.workload.s3_clients import UNPROCESSED_CODES, Reply
from straybit.target import Answer

WRONG = {
    "wrong": "was answered with other bytes than were written",
    "lost": "was answered as if it were not there",
}
"""Descriptions of wrong answers that a client accepted, by the verdict."""
ROTTEN = "returned a byte that was corrupted on disk"


@dataclass
class _Object:
    """The recorded writes to one S3 object, which tell what a read of it should return.

    The list starts anew after a write whose value is unknown, such as a probe's.
    """

    writes: list[Operation] = field(default_factory=list)
    stores: dict[str, int] = field(default_factory=dict)
    """The event of this object's first write to each store."""
    known_from: float = math.inf

    def add(self, operation: Operation) -> None:
        is_write = not isinstance(operation.request, Get)
        if is_write:
            self.writes.append(operation)
            self.stores.setdefault(operation.store, operation.invoked)
        if is_write and operation.origin is Origin.TRAFFIC:
            self.known_from = 0
        elif operation.is_ok and (is_write or operation.result is None):
            self.known_from = min(self.known_from, operation.completed)

    def stores_before(self, read: Operation) -> set[str]:
        """Return the stores that should have an S3 object, as it was written before a given read.

        Return none if the object's right content was not known by then, since the read cannot be
        judged.
        """
        if read.invoked < self.known_from:
            return set()
        return {store for store, first in self.stores.items() if first < read.invoked}

    @cached_property
    def register(self) -> Register:
        return Register.of(self.writes)


class _Judged(msgspec.Struct, frozen=True):
    operation: Operation
    answer: Answer
    lags: bool = False


class ObjectFindings:
    """The verdicts on whether each S3 request of a trial got the right reply."""

    def __init__(self, history: TrialHistory) -> None:
        self._history = history
        receipts = history.receipts
        self._has_changed_messages = any(receipt.is_about_content for receipt in receipts)
        self._changes = {(sent, read) for receipt in receipts for _, sent, read in receipt.bytes}
        self._judged = self._judge_all()

    @property
    def answers(self) -> list[ClientAnswer]:
        """The replies to a trial's S3 requests, each marked as right, wrong or failed.

        They cover the requests during the faults,
        and the reads that verified the objects afterwards.
        """
        answers = []
        for judged in self._judged:
            stage = judged.operation.stage
            is_tests_own = judged.operation.origin is Origin.TEST and stage is TrialStage.FAULT
            answers.append(ClientAnswer(stage, judged.answer, is_tests_own))
        return answers

    def lagging(self, stage: TrialStage) -> set[str]:
        """Return the paths of the S3 objects that were outdated when they were read back.

        Return none if any reply was wrong in another way.
        """
        wrong = [judged for judged in self._judged if judged.answer.wrong]
        if all(judged.lags and judged.operation.stage is stage for judged in wrong):
            return {judged.operation.path for judged in wrong}
        return set()

    def _judge_all(self) -> list[_Judged]:
        readings: dict[int, list[_Judged]] = defaultdict(list)
        for operation, stored in _with_objects(self._history.log):
            if not operation.completed or operation.stage is TrialStage.BASELINE:
                continue
            judged = self._judge(operation, stored)
            is_telling = operation.stage is TrialStage.FAULT or _is_damage(judged.answer)
            if is_telling or operation.store in stored.stores_before(operation):
                readings[operation.reading or operation.invoked].append(judged)
        return _without_overtaken([_worst_of(reads) for reads in readings.values()])

    def _judge(self, operation: Operation, stored: _Object) -> _Judged:
        stores = stored.stores_before(operation)
        is_read = isinstance(operation.request, Get)
        answer = _as_answer(operation, is_other_store=is_read and operation.store not in stores)
        if not (is_read and operation.is_ok):
            return _Judged(operation, answer)
        if not stores:
            wrong = self._describe_known_damage(operation)
            return _Judged(operation, msgspec.structs.replace(answer, wrong=wrong))

        judge = partial(stored.register.judge, operation.result, ended=operation.completed)
        verdict = judge(began=operation.invoked)
        lags = verdict is not ReadVerdict.RIGHT and judge(began=0) is ReadVerdict.RIGHT
        if lags and (stores != {operation.store} or self._may_lag(operation)):
            return _Judged(operation, answer)
        wrong = WRONG.get(verdict, "")
        return _Judged(operation, msgspec.structs.replace(answer, wrong=wrong), lags)

    def _may_lag(self, read: Operation) -> bool:
        if read.stage is not TrialStage.FAULT:
            return False
        disrupted_at = self._history.disrupted_at
        if read.origin is Origin.TEST and disrupted_at is not None and disrupted_at <= read.began:
            return True
        return not self._has_changed_messages

    def _describe_known_damage(self, read: Operation) -> str:
        if read.result in self._history.rotten_digests:
            return ROTTEN
        if read.differences and self._changes.issuperset(read.differences):
            return WRONG[ReadVerdict.WRONG]
        return ""


def _with_objects(log: Iterable[Operation]) -> list[tuple[Operation, _Object]]:
    """Pair each S3 request of a trial with the writes to the same object, to judge its reply.

    After a write whose value is unknown, such as a probe's, the earlier writes are forgotten.
    """
    buckets: dict[tuple[Origin, str], dict[str, _Object]] = defaultdict(dict)
    pairs = []
    for operation in log:
        if operation.origin is Origin.WORKLOAD or not operation.bucket:
            continue
        is_probe = operation.origin is Origin.PROBE
        objects = buckets[Origin.TEST if is_probe else operation.origin, operation.bucket]
        request = operation.request
        stored = _Object()
        if request == Delete(""):
            objects.clear()
        elif request == Put(operation.key) or (is_probe and not isinstance(request, Get)):
            objects.pop(operation.key, None)
        elif not is_probe:
            stored = objects.setdefault(operation.key, stored)
            stored.add(operation)
        if not is_probe:
            pairs.append((operation, stored))
    return pairs


def _as_answer(operation: Operation, *, is_other_store: bool) -> Answer:
    """Summarize the reply to an S3 request as an `Answer`, without verifying the data in it.

    An error reply with no other explanation counts as the server's detection of the fault.
    """
    http = operation.http
    reply = Reply(operation.is_ok, http.status, http.code, noticed_by=http.noticed_by)
    if operation.origin is Origin.TEST:
        is_unserved = reply.status >= 500
        is_expected = reply.status == 404 or operation.stage is not TrialStage.FAULT
    else:
        is_unserved = reply.code in UNPROCESSED_CODES
        is_expected = is_other_store
    is_explained = is_unserved or is_expected or reply.is_bad_checksum  # that is a notice already
    return Answer(
        request=f"{type(operation.request).__name__.upper()} {operation.path}",
        noticed_by=reply.noticed_by if is_explained else reply.refusal,
        lost=reply.is_lost or is_unserved,
        link=operation.link,
        at=operation.ended,
        error=reply.error if is_unserved or reply.is_cut_short else "",
    )


def _is_damage(answer: Answer) -> bool:
    return bool(answer.wrong or answer.noticed_by)


def _worst_of(reads: Sequence[_Judged]) -> _Judged:
    return max(reads, key=lambda read: (_is_damage(read.answer), not read.lags, read.answer.lost))


def _without_overtaken(readings: Sequence[_Judged]) -> list[_Judged]:
    """Filter out the stale reads of S3 objects that were later repeated and answered.

    The repeated read must be in the same phase of the trial, and over the same link.
    """
    kept = []
    answered = set()
    for judged in reversed(readings):
        stage = judged.operation.stage
        place = (stage, judged.answer.link, judged.answer.request)
        if not (judged.lags and place in answered):
            kept.append(judged)
        if stage in READ_BACK_STAGES and not judged.answer.lost:
            answered.add(place)
    return kept[::-1]


def all_answers(history: TrialHistory) -> list[ClientAnswer]:
    """Return all replies to clients in a trial: those to the user's traffic, and from S3."""
    answers = [*history.answers, *ObjectFindings(history).answers]
    return sorted(answers, key=lambda judged: judged.answer.at or 0.0)
