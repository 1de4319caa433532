"""Judge a run of June 2008: from observations to trials, expectations and comparison. Pure."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Sequence

import msgspec

from straybit.journal import records
from straybit.journal.records import Detection, Local, TrialKind
from straybit.outcome import Evidence, Outcome
from straybit.scenarios.june_2008.plan import PlannedWrite
from straybit.scenarios.june_2008.seen import Seen
from straybit.scenarios.scenario import COMPARISON
from straybit.targets.reference.felt import identity, request_felt
from straybit.trial.record import Course, trial_record
from straybit.workload.checked_client import Stored
from straybit.workload.s3_clients import MODES, Reply
from straybit_faults.receipt import Receipt

THE_RUN = "the run"
"""Used in place of a trial id if a false alarm names a balancer, since such an alarm belongs to no trial."""
PUBLISHED = 20
"""Minimum number of damaged objects for a run that repeats June 2008."""
BAD = frozenset({"wrong", "lost"})
"""Verdicts of a read that was answered, but not with what had been acknowledged."""


def trials(seen: Seen) -> tuple[records.Trial, ...]:
    """Return a record for each damaged request and for each control."""
    found = {stored.key: stored for stored in seen.scan}
    return tuple(
        _trial(seen, write, tuple(_receipts(seen, write)), tuple(_noticed(seen, write)), found.get(write.key))
        for write in (*seen.plan.damaged, *seen.plan.controls)
    )


def expectations(seen: Seen, judged: Sequence[records.Trial]) -> Iterator[records.Expectation]:
    """Yield what the scenario expects of any cluster; nothing if a slow host may have caused the result."""
    if seen.spoiled:
        return
    yield _all_refused([t for t in judged if t.expected is Outcome.DETECTED])
    yield _scan_finds(seen, {t.id for t in judged if t.expected is Outcome.SILENT})
    unread = [s.key for s in seen.scan if s.verdict == "error"]
    yield _expect(
        "every key that was written could be read", not unread, f"{len(unread)} of {len(seen.scan)} could not"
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
    """Yield alarms that name a balancer that damaged nothing, or that came before anything was armed."""
    for alarm in seen.alarms:
        detail = f"named {alarm.culprit} at {alarm.at_s:g} s"
        if alarm.culprit != seen.plan.balancer:
            yield records.FalseAlarm(
                trial=THE_RUN, name=alarm.name, detail=f"{detail}; {seen.plan.balancer} is the faulty one"
            )
        elif alarm.at_s < seen.armed_s:
            yield records.FalseAlarm(trial=THE_RUN, name=alarm.name, detail=f"{detail}, before anything was armed")


def modes(seen: Seen, judged: Sequence[records.Trial]) -> records.Table:
    """Return the table of client modes, which shows how well each of them is protected."""
    rows = []
    for mode in MODES.values():
        mine = [t.outcome for t in judged if t.kind is TrialKind.FAULT and t.id.startswith(f"{mode.name}/")]
        sent = sum(write.mode == mode.name for write in seen.plan.writes)
        stored = mine.count(Outcome.SILENT) + mine.count(Outcome.NOTICED)
        rows.append((mode.name, mode.checksum or "-", sent, len(mine), mine.count(Outcome.DETECTED), stored))
    columns = ("client", "checksum", "writes", "damaged", "rejected", "stored damaged")
    return records.Table(name="clients of 2008 and of today", columns=columns, rows=tuple(rows))


def comparison(seen: Seen, judged: Sequence[records.Trial]) -> records.Table:
    """Return what must happen in an undefended cluster for it to have failed as in 2008."""
    faults = [t for t in judged if t.kind is TrialKind.FAULT]
    silent = {t.id for t in faults if t.outcome is Outcome.SILENT}
    found = {s.key: s for s in seen.scan}
    matching = {
        key for key in silent if seen.answered[key].reply.etag == found[key].reply.etag == _md5(found[key].reply.body)
    }
    refusals = [line for line in seen.lines if line.kind == "refused"]
    noticed = refusals or seen.alarms or any(t.detected_by for t in judged)
    every = len(silent) == len(faults) >= PUBLISHED
    rows = (
        (f"every damaged object, {PUBLISHED} at least, is stored and acknowledged (SILENT)", every),
        ("each has an ETag that matches the damaged bytes", bool(silent) and matching == silent),
        ("nobody notices: nothing is rejected, and no alarm is raised", bool(seen.scan) and not noticed),
        ("reading everything back finds them, and no others", bool(silent) and _bad(seen) == silent),
    )
    cells = tuple((text, "yes" if came else "no") for text, came in rows)
    return records.Table(name=COMPARISON, columns=("in June 2008", "in this run"), rows=cells)


def _all_refused(covered: Sequence[records.Trial]) -> records.Expectation:
    """Expect that `content-checksum` refused every damaged write with a checksum.

    Such a trial is DETECTED only if a later read shows that nothing of it was stored.
    """
    refused = [t for t in covered if t.outcome is Outcome.DETECTED and "content-checksum" in t.detected_by]
    return _expect(
        "every damaged write with a checksum is rejected, and none of it is stored",
        len(refused) == len(covered) > 0,
        f"{len(refused)} of {len(covered)}",
    )


def _scan_finds(seen: Seen, bare: set[str]) -> records.Expectation:
    wrong = _bad(seen)
    return _expect(
        "the scan afterwards finds every damaged write without a checksum, and no others",
        wrong == bare,
        f"{len(wrong & bare)} of {len(bare)} found, {len(wrong - bare)} others",
    )


def _bad(seen: Seen) -> set[str]:
    return {stored.key for stored in seen.scan if stored.verdict in BAD}


def _trial(
    seen: Seen, write: PlannedWrite, receipts: Sequence[Receipt], noticed: Sequence[Detection], stored: Stored | None
) -> records.Trial:
    """Return the record of one request. It proves nothing unless the object could be read afterwards."""
    by_client = {s.reply.noticed_by for s in (*seen.reads, *seen.scan) if s.key == write.key and s.reply.noticed_by}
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
        Course(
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
        why=_why(evidence, seen, seen.answered[write.key].reply, stored),
        flips=tuple(receipt.flip for receipt in receipts),
        local=_local(evidence, noticed),
    )


def _receipts(seen: Seen, write: PlannedWrite) -> Iterator[Receipt]:
    """Yield the request's receipts with their `felt` times."""
    for receipt in seen.receipts:
        if receipt.identity == write.identity:
            yield msgspec.structs.replace(receipt, felt=request_felt(receipt, seen.lines))


def _noticed(seen: Seen, write: PlannedWrite) -> Iterator[Detection]:
    for line in seen.lines:
        if line.kind == "refused" and identity(line) == write.identity:
            yield Detection(by=line.fields["defence"], service=line.source, at_s=line.t, detail=line.fields["why"])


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


def _md5(body: bytes) -> str:
    return hashlib.md5(body, usedforsecurity=False).hexdigest()
