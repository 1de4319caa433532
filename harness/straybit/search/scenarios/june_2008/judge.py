"""Judge a run of the June 2008 scenario, and compare it with the incident."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

import msgspec

from straybit.backends.observers import Observation
from straybit.chaos.checkers.record import trial_record
from straybit.chaos.workload.s3_clients import MODES, Reply
from straybit.journal import records
from straybit.journal.records import Detection, Local, TrialKind
from straybit.outcome import Evidence, Outcome
from straybit.search.ledger import digest
from straybit.search.ledger_client import Stored
from straybit.search.scenarios.june_2008.plan import JunePlan, PlannedWrite
from straybit.search.scenarios.scenario import comparison_table
from straybit.targets.reference.receivers import algorithm_of, identity, request_read_at
from straybit_faults.receipt import Receipt

WHOLE_RUN_ID = "the run"
"""Placeholder trial id for false alarms about a balancer, which are not tied to one trial."""
MIN_DAMAGED_OBJECTS = 20
"""Minimum number of damaged objects for a run to count as reproducing the incident."""
DAMAGED_VERDICTS = frozenset({"wrong", "lost"})
"""Verdicts of reads whose reply differs from the acknowledged write."""


class JuneObservations(msgspec.Struct, kw_only=True):
    """The data collected during a run of the June 2008 scenario.

    - `plan` says what is injected.
    - `replies` has the reply to each write, by key.
    - `reads` were made during the fault, and `scan` after it.
    - `receipts` come from the proxy.
    - `lines` has the `refused` and `request` events from the nodes' logs.
    - `started` is the start time of the run. It uses the monotonic clock, as do receipts and lines.
    - The balancer was faulty from `armed_s` to `reverted_s`, in seconds since `started`.
    - `recovered_s` is the time from reverting the fault to recovery, in seconds.
    - `monitor_errors` has the alarm monitor's errors. If there are any, alarms may be missing.
    - `excuse` describes a host problem that may have caused a timeout, or is empty.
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
    monitor_errors: Sequence[str] = ()
    excuse: str = ""

    @property
    def may_be_host_fault(self) -> bool:
        """Whether the host was slow and a write got no response or a server error.

        A slow host alone does not invalidate the run.
        """
        return bool(self.excuse) and any(
            reply.status == 0 or reply.status >= 500 for reply in self.replies.values()
        )


def trials(observed: JuneObservations) -> tuple[records.Trial, ...]:
    """Return a record for each damaged request and for each control."""
    scanned = {stored.key: stored for stored in observed.scan}
    writes = (*observed.plan.damaged, *observed.plan.controls)
    return tuple(_judge_write(observed, write, scanned.get(write.key)) for write in writes)


def expectations(
    observed: JuneObservations, judged: Sequence[records.Trial]
) -> Iterator[records.Expectation]:
    """Yield the expectations that apply regardless of the cluster's defences.

    Yield nothing if a slow host may have caused the result.
    """
    if observed.may_be_host_fault:
        return
    yield _expect_rejections(judged)
    yield _expect_scan_finds_damage(observed, judged)

    unreadable = sum(stored.verdict == "error" for stored in observed.scan)
    yield _expect(
        "every key that was written could be read",
        not unreadable,
        f"{unreadable} of {len(observed.scan)} could not",
    )
    if not observed.monitor_errors:
        culprits = sorted({alarm.culprit for alarm in observed.alarms})
        yield _expect(
            f"bad-digest-alarm names {observed.plan.balancer} and no other",
            culprits == [observed.plan.balancer],
            f"named {', '.join(culprits) or 'nobody'}",
        )
    yield _expect_recovery(observed)


def _expect_rejections(judged: Sequence[records.Trial]) -> records.Expectation:
    with_checksum = [trial for trial in judged if trial.expected is Outcome.DETECTED]
    # Such a trial is DETECTED only if a later read shows that nothing was stored.
    rejected = [
        trial
        for trial in with_checksum
        if trial.outcome is Outcome.DETECTED and "content-checksum" in trial.detected_by
    ]
    return _expect(
        "every damaged write with a checksum is rejected, and none of it is stored",
        bool(with_checksum) and len(rejected) == len(with_checksum),
        f"{len(rejected)} of {len(with_checksum)}",
    )


def _expect_scan_finds_damage(
    observed: JuneObservations, judged: Sequence[records.Trial]
) -> records.Expectation:
    unprotected = {trial.id for trial in judged if trial.expected is Outcome.SILENT}
    damaged = _damaged_keys(observed)
    return _expect(
        "the scan afterwards finds every damaged write without a checksum, and no others",
        damaged == unprotected,
        f"{len(damaged & unprotected)} of {len(unprotected)} found, "
        f"{len(damaged - unprotected)} others",
    )


def _expect_recovery(observed: JuneObservations) -> records.Expectation:
    text = "the cluster is steady within budget once the balancer is removed"
    if observed.recovered_s is None:
        return _expect(text, False, "never")
    within_budget = observed.recovered_s <= observed.budgets["recovered"]
    return _expect(text, within_budget, f"after {observed.recovered_s:.1f} s")


def false_alarms(observed: JuneObservations) -> Iterator[records.FalseAlarm]:
    """Yield the alarms that name a healthy balancer, or that came before the fault."""
    for alarm in observed.alarms:
        detail = f"named {alarm.culprit} at {alarm.at_s:g} s"
        if alarm.culprit != observed.plan.balancer:
            faulty = f"{observed.plan.balancer} is the faulty one"
            yield records.FalseAlarm(
                trial=WHOLE_RUN_ID, name=alarm.name, detail=f"{detail}; {faulty}"
            )
        elif alarm.at_s < observed.armed_s:
            yield records.FalseAlarm(
                trial=WHOLE_RUN_ID, name=alarm.name, detail=f"{detail}, before the fault began"
            )


def modes(observed: JuneObservations, judged: Sequence[records.Trial]) -> records.Table:
    """Return a table that shows how well each client mode is protected."""
    rows = []
    for mode in MODES.values():
        outcomes = [
            trial.outcome
            for trial in judged
            if trial.kind is TrialKind.FAULT and trial.id.startswith(f"{mode.name}/")
        ]
        writes = sum(write.mode == mode.name for write in observed.plan.writes)
        rejected = outcomes.count(Outcome.DETECTED)
        stored = outcomes.count(Outcome.SILENT) + outcomes.count(Outcome.NOTICED)
        rows.append((mode.name, mode.checksum or "-", writes, len(outcomes), rejected, stored))
    columns = ("client", "checksum", "writes", "damaged", "rejected", "stored damaged")
    return records.Table(name="clients of 2008 and of today", columns=columns, rows=tuple(rows))


def comparison(observed: JuneObservations, judged: Sequence[records.Trial]) -> records.Table:
    """Return a table of the symptoms of the incident, and whether this run reproduced each."""
    faults = [trial for trial in judged if trial.kind is TrialKind.FAULT]
    silent = {trial.id for trial in faults if trial.outcome is Outcome.SILENT}
    reads = {stored.key: stored.reply for stored in observed.scan}
    with_matching_etag = {
        key
        for key in silent
        if observed.replies[key].etag == reads[key].etag == digest(reads[key].body).md5
    }
    refusals = [line for line in observed.lines if line.kind == "refused"]
    noticed = refusals or observed.alarms or any(trial.detected_by for trial in judged)
    all_silent = len(silent) == len(faults) and len(faults) >= MIN_DAMAGED_OBJECTS
    rows = (
        (
            f"every damaged object, {MIN_DAMAGED_OBJECTS} at least, is stored and acknowledged",
            all_silent,
        ),
        (
            "each has an ETag that matches the damaged bytes",
            bool(silent) and with_matching_etag == silent,
        ),
        (
            "nobody notices: nothing is rejected, and no alarm is raised",
            bool(observed.scan) and not noticed,
        ),
        (
            "reading everything back finds them, and no others",
            bool(silent) and _damaged_keys(observed) == silent,
        ),
    )
    return comparison_table("June 2008", rows)


def _damaged_keys(observed: JuneObservations) -> set[str]:
    return {stored.key for stored in observed.scan if stored.verdict in DAMAGED_VERDICTS}


def _judge_write(
    observed: JuneObservations, write: PlannedWrite, stored: Stored | None
) -> records.Trial:
    """Return the record of one request.

    The trial is INVALID unless the object could be read afterwards.
    """
    receipts = [
        msgspec.structs.replace(receipt, felt=request_read_at(receipt, observed.lines))
        for receipt in observed.receipts
        if receipt.identity == write.identity
    ]
    detections = [
        _detection(line)
        for line in observed.lines
        if line.kind == "refused" and identity(line) == write.identity
    ]
    detected_by = {detection.by for detection in detections}
    for read in (*observed.reads, *observed.scan):
        if read.key == write.key and read.reply.noticed_by:
            detected_by.add(read.reply.noticed_by)

    evidence = Evidence(
        delivered=any(receipt.delivered is not None for receipt in receipts),
        host_ok=stored is not None and stored.verdict != "error" and not observed.may_be_host_fault,
        adopted=stored is not None and stored.verdict in DAMAGED_VERDICTS,
        detected_by=tuple(sorted(detected_by)),
        recovered=observed.recovered_s is not None,
    )
    return trial_record(
        evidence,
        receipts,
        detections=detections,
        id=write.key,
        budgets=dict(observed.budgets),
        start=observed.started,
        title=f"PUT {write.key}, {MODES[write.mode].checksum or 'no checksum'}",
        replay=observed.replay,
        host=observed.may_be_host_fault,
        reverted=observed.started + observed.reverted_s,
        recovered_s=None if observed.recovered_s is None else round(observed.recovered_s, 6),
        kind=TrialKind.CONTROL if write.verdict == "control" else TrialKind.FAULT,
        expected=_expected_outcome(write),
        why=_explain(evidence, observed, observed.replies[write.key], stored),
        flips=tuple(receipt.flip for receipt in receipts),
        local=_local_effect(evidence, detections),
    )


def _expected_outcome(write: PlannedWrite) -> Outcome:
    if write.verdict == "control":
        return Outcome.MASKED
    if MODES[write.mode].checksum:
        return Outcome.DETECTED
    return Outcome.SILENT


def _detection(refusal: Observation) -> Detection:
    return Detection(
        by=refusal.fields["defence"],
        service=refusal.source,
        at_s=refusal.t,
        detail=refusal.fields["why"],
        algorithm=algorithm_of(refusal),
    )


def _local_effect(evidence: Evidence, detections: Sequence[Detection]) -> Local:
    """Return how the receiving node handled the write."""
    if not evidence.host_ok:
        return Local.UNKNOWN
    if evidence.adopted:
        return Local.STORED
    if detections:
        return Local.REFUSED
    return Local.IGNORED


def _explain(
    evidence: Evidence, observed: JuneObservations, reply: Reply, stored: Stored | None
) -> str:
    if observed.may_be_host_fault:
        return observed.excuse
    if not evidence.delivered:
        return "the request did not reach a storage node"
    answer = f"answered {reply.status} {reply.code}".strip()
    if stored is None or stored.verdict == "error":
        return f"{answer}; the scan could not read it"
    if stored.verdict == "right":
        return f"{answer}; the scan found it intact"
    return f"{answer}; the scan found it {stored.verdict}"


def _expect(text: str, met: bool, detail: str) -> records.Expectation:
    return records.Expectation(text=text, met=met, detail=detail)
