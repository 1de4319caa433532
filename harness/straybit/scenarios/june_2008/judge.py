"""Judge a run of June 2008: from observations to trials, expectations and comparison. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

import msgspec

from straybit.backends.observers import Observation
from straybit.journal import records
from straybit.journal.records import Detection, Local, TrialKind
from straybit.outcome import Evidence, Outcome
from straybit.scenarios.june_2008.plan import JunePlan, PlannedWrite
from straybit.scenarios.scenario import comparison_table
from straybit.targets.reference.receivers import algorithm_of, identity, request_felt
from straybit.trial.record import TrialState, trial_record
from straybit.workload.checked_client import Stored
from straybit.workload.ledger import digest
from straybit.workload.s3_clients import MODES, Reply
from straybit_faults.receipt import Receipt

THE_RUN = "the run"
"""Used in place of a trial id if a false alarm names a balancer,
since such an alarm belongs to no trial.
"""
PUBLISHED = 20
"""Minimum number of damaged objects for a run that repeats June 2008."""
BAD = frozenset({"wrong", "lost"})
"""Verdicts of a read that was answered, but not with what had been acknowledged."""


class Seen(msgspec.Struct, kw_only=True):
    """What has been observed during a run of June 2008, which fills it in.

    `plan` says what is injected.
    `replies` are those to the writes, by key.
    Clients made `reads` during the fault and `scan` after it.
    `receipts` come from the proxy, `lines` (`refused` and `request`) from the services.
    Their times are on the monotonic clock, on which the run began at `started`.
    The balancer was faulty from `armed_s` to `reverted_s` after that;
    `recovered_s` counts from the revert.
    `excuse` says why the machine may have caused a timeout; it is empty if it cannot have.
    `blind` has the reasons why the alarm's monitor may have missed something.
    """

    plan: JunePlan
    started: float
    budgets: Mapping[str, float]
    replay: str = ""
    replies: dict[str, Reply] = {}
    reads: list[Stored] = []
    scan: Sequence[Stored] = ()
    receipts: Sequence[Receipt] = ()
    lines: Sequence[Observation] = ()
    alarms: Sequence[records.Alarm] = ()
    armed_s: float = 0.0
    reverted_s: float = 0.0
    recovered_s: float | None = None
    blind: Sequence[str] = ()
    excuse: str = ""

    @property
    def spoiled(self) -> bool:
        """Whether the machine was slow and a request got no answer.

        Otherwise a slow machine is harmless.
        """
        return bool(self.excuse) and any(
            reply.status == 0 or reply.status >= 500 for reply in self.replies.values()
        )


def trials(seen: Seen) -> tuple[records.Trial, ...]:
    """Return a record for each damaged request and for each control."""
    found = {stored.key: stored for stored in seen.scan}
    return tuple(
        _trial(seen, write, found.get(write.key))
        for write in (*seen.plan.damaged, *seen.plan.controls)
    )


def expectations(seen: Seen, judged: Sequence[records.Trial]) -> Iterator[records.Expectation]:
    """Yield what the scenario expects of any cluster.

    Nothing if a slow host may have caused the result.
    """
    if seen.spoiled:
        return
    covered = [t for t in judged if t.expected is Outcome.DETECTED]
    # such a trial is DETECTED only if a later read shows that nothing of it was stored
    refused = [
        t for t in covered if t.outcome is Outcome.DETECTED and "content-checksum" in t.detected_by
    ]
    yield _expect(
        "every damaged write with a checksum is rejected, and none of it is stored",
        len(refused) == len(covered) > 0,
        f"{len(refused)} of {len(covered)}",
    )
    bare, wrong = {t.id for t in judged if t.expected is Outcome.SILENT}, _bad(seen)
    yield _expect(
        "the scan afterwards finds every damaged write without a checksum, and no others",
        wrong == bare,
        f"{len(wrong & bare)} of {len(bare)} found, {len(wrong - bare)} others",
    )
    unread = sum(s.verdict == "error" for s in seen.scan)
    yield _expect(
        "every key that was written could be read",
        not unread,
        f"{unread} of {len(seen.scan)} could not",
    )
    if not seen.blind:
        named = sorted({alarm.culprit for alarm in seen.alarms})
        yield _expect(
            f"bad-digest-alarm names {seen.plan.balancer} and no other",
            named == [seen.plan.balancer],
            f"named {', '.join(named) or 'nobody'}",
        )
    took = "never" if seen.recovered_s is None else f"after {seen.recovered_s:.1f} s"
    in_time = seen.recovered_s is not None and seen.recovered_s <= seen.budgets["recovered"]
    yield _expect("the cluster is steady within budget once the balancer is removed", in_time, took)


def false_alarms(seen: Seen) -> Iterator[records.FalseAlarm]:
    """Yield alarms that name a balancer that damaged nothing,
    or that came before anything was armed.
    """
    for alarm in seen.alarms:
        detail = f"named {alarm.culprit} at {alarm.at_s:g} s"
        if alarm.culprit != seen.plan.balancer:
            faulty = f"{seen.plan.balancer} is the faulty one"
            yield records.FalseAlarm(trial=THE_RUN, name=alarm.name, detail=f"{detail}; {faulty}")
        elif alarm.at_s < seen.armed_s:
            yield records.FalseAlarm(
                trial=THE_RUN, name=alarm.name, detail=f"{detail}, before anything was armed"
            )


def modes(seen: Seen, judged: Sequence[records.Trial]) -> records.Table:
    """Return the table of client modes, which shows how well each of them is protected."""
    rows = []
    for mode in MODES.values():
        mine = [
            t.outcome
            for t in judged
            if t.kind is TrialKind.FAULT and t.id.startswith(f"{mode.name}/")
        ]
        sent = sum(write.mode == mode.name for write in seen.plan.writes)
        stored = mine.count(Outcome.SILENT) + mine.count(Outcome.NOTICED)
        rows.append(
            (mode.name, mode.checksum or "-", sent, len(mine), mine.count(Outcome.DETECTED), stored)
        )
    columns = ("client", "checksum", "writes", "damaged", "rejected", "stored damaged")
    return records.Table(name="clients of 2008 and of today", columns=columns, rows=tuple(rows))


def comparison(seen: Seen, judged: Sequence[records.Trial]) -> records.Table:
    """Return what must happen in an undefended cluster for it to have failed as in 2008."""
    faults = [t for t in judged if t.kind is TrialKind.FAULT]
    silent = {t.id for t in faults if t.outcome is Outcome.SILENT}
    read = {s.key: s.reply for s in seen.scan}
    matching = {
        key
        for key in silent
        if seen.replies[key].etag == read[key].etag == digest(read[key].body).md5
    }
    refusals = [line for line in seen.lines if line.kind == "refused"]
    noticed = refusals or seen.alarms or any(t.detected_by for t in judged)
    every = len(silent) == len(faults) >= PUBLISHED
    rows = (
        (f"every damaged object, {PUBLISHED} at least, is stored and acknowledged (SILENT)", every),
        ("each has an ETag that matches the damaged bytes", bool(silent) and matching == silent),
        (
            "nobody notices: nothing is rejected, and no alarm is raised",
            bool(seen.scan) and not noticed,
        ),
        (
            "reading everything back finds them, and no others",
            bool(silent) and _bad(seen) == silent,
        ),
    )
    return comparison_table("June 2008", rows)


def _bad(seen: Seen) -> set[str]:
    return {stored.key for stored in seen.scan if stored.verdict in BAD}


def _trial(seen: Seen, write: PlannedWrite, stored: Stored | None) -> records.Trial:
    """Return the record of one request.

    It proves nothing unless the object could be read afterwards.
    """
    own = [receipt for receipt in seen.receipts if receipt.identity == write.identity]
    receipts = [
        msgspec.structs.replace(receipt, felt=request_felt(receipt, seen.lines)) for receipt in own
    ]
    refusals = [
        line for line in seen.lines if line.kind == "refused" and identity(line) == write.identity
    ]
    noticed = [_detection(line) for line in refusals]
    by_client = {
        s.reply.noticed_by
        for s in (*seen.reads, *seen.scan)
        if s.key == write.key and s.reply.noticed_by
    }
    evidence = Evidence(
        delivered=any(r.delivered is not None for r in receipts),
        host_ok=stored is not None and stored.verdict != "error" and not seen.spoiled,
        adopted=stored is not None and stored.verdict in BAD,
        detected_by=tuple(sorted({d.by for d in noticed} | by_client)),
        recovered=seen.recovered_s is not None,
    )
    control, checksum = write.verdict == "control", MODES[write.mode].checksum
    return trial_record(
        write.key,
        evidence,
        TrialState(
            budgets=seen.budgets,
            start=seen.started,
            title=f"PUT {write.key}, {checksum or 'no checksum'}",
            replay=seen.replay,
            host=seen.spoiled,
            reverted=seen.started + seen.reverted_s,
            recovered_s=None if seen.recovered_s is None else round(seen.recovered_s, 6),
        ),
        receipts,
        noticed,
        kind=TrialKind.CONTROL if control else TrialKind.FAULT,
        expected=Outcome.MASKED if control else Outcome.DETECTED if checksum else Outcome.SILENT,
        why=_why(evidence, seen, seen.replies[write.key], stored),
        flips=tuple(receipt.flip for receipt in receipts),
        local=_local(evidence, noticed),
    )


def _detection(refusal: Observation) -> Detection:
    return Detection(
        by=refusal.fields["defence"],
        service=refusal.source,
        at_s=refusal.t,
        detail=refusal.fields["why"],
        algorithm=algorithm_of(refusal),
    )


def _local(evidence: Evidence, noticed: Sequence[Detection]) -> Local:
    if not evidence.host_ok:
        return Local.UNKNOWN
    return Local.STORED if evidence.adopted else Local.REFUSED if noticed else Local.IGNORED


def _why(evidence: Evidence, seen: Seen, reply: Reply, stored: Stored | None) -> str:
    if seen.spoiled:
        return seen.excuse
    if not evidence.delivered:
        return "the request did not reach a storage node"
    answer = f"answered {reply.status} {reply.code}".strip()
    if stored is None or stored.verdict == "error":
        return f"{answer}; the scan could not read it"
    return f"{answer}; the scan read {'it right' if stored.verdict == 'right' else stored.verdict}"


def _expect(text: str, met: bool, detail: str) -> records.Expectation:
    return records.Expectation(text=text, met=met, detail=detail)
