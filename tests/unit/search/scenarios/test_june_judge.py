"""Judging June: from the observations of clients, proxy and logs to trials,
expectations and comparison.
"""

import hashlib

import msgspec
import pytest

from straybit.backends.observers import Observation
from straybit.chaos.trial.budgets import budgets_with
from straybit.chaos.workload.s3_clients import MODES, Reply
from straybit.journal.records import Alarm, Detection, TrialKind, TrialPhases
from straybit.journal.result import fold
from straybit.outcome import Outcome
from straybit.search.ledger_client import Stored
from straybit.search.scenarios.june_2008.judge import (
    JuneObservations,
    comparison,
    expectations,
    false_alarms,
    modes,
    trials,
)
from straybit.search.scenarios.june_2008.plan import june_plan
from straybit.targets.reference.receivers import request_read_at
from straybit_faults.receipt import Receipt
from straybit_faults.wire import Direction
from straybit_nodes.topology import Topology

PLAN = june_plan(Topology(), 5)
STARTED = 1000.0
NODE = "storage-2"


def receipt(write, **changed):
    """The proxy's receipt for one damaged request, sent two seconds after the run's start."""
    facts = {
        "seq": 1,
        "toxic": "june",
        "proxy": f"{PLAN.balancer}:{NODE}",
        "link": f"{PLAN.balancer}:{NODE}",
        "direction": Direction.UP,
        "connection": 0,
        "message": "request",
        "ordinal": 0,
        "identity": write.identity,
        "field": "body",
        "field_bit": 0,
        "field_bits": (0,),
        "offset": 0,
        "byte_bit": 0,
        "before": 1,
        "after": 3,
        "bytes": ((0, 1, 3),),
        "control": write.verdict == "control",
        "flip": f"1/{PLAN.balancer}:{NODE}/up/request/0/body/0",
        "sent": STARTED + 2.0,
        "delivered": STARTED + 2.001,
    }
    return Receipt(**{**facts, **changed})


def line(kind, write, t=2.01, source="", **fields):
    """A line of a log that names the request."""
    method, target = write.identity.split(" ")
    return Observation(STARTED + t, source, kind, {"method": method, "target": target, **fields})


def refused(write, **changed):
    """The log line of a storage node that refuses the request, with the defence's name."""
    return line(
        "refused",
        write,
        source=NODE,
        defence="content-checksum",
        why="not what was promised",
        algorithm="md5",
        **changed,
    )


def request(write, t=2.02):
    """The balancer's line about the request."""
    return line("request", write, t, source=PLAN.balancer, coordinator=NODE)


def seen(defended, **changed):
    """The observations of a June that goes as expected, undefended or defended."""
    caught = {w.key for w in PLAN.damaged if defended and MODES[w.mode].checksum}
    damaged = {w.key for w in PLAN.damaged} - caught
    replies, scan, lines = {}, [], []
    for w in PLAN.writes:
        body = b"damaged" if w.key in damaged else b"as sent"
        etag = hashlib.md5(body, usedforsecurity=False).hexdigest()
        put = Reply(False, 400, "BadDigest") if w.key in caught else Reply(True, etag=etag)
        replies[w.key] = put
        got = (
            Reply(False, 404, "NoSuchKey") if w.key in caught else Reply(True, etag=etag, body=body)
        )
        scan.append(Stored(w.key, "wrong" if w.key in damaged else "right", got))
        lines += [refused(w)] if w.key in caught else []
        lines.append(request(w))
    facts = JuneObservations(
        plan=PLAN,
        replies=replies,
        scan=scan,
        receipts=[receipt(w) for w in (*PLAN.damaged, *PLAN.controls)],
        lines=lines,
        alarms=[Alarm(name="bad-digest-alarm", culprit=PLAN.balancer, at_s=2.5)]
        if defended
        else [],
        started=STARTED,
        armed_s=1.5,
        reverted_s=6.0,
        recovered_s=0.1,
        budgets=budgets_with(),
    )
    return msgspec.structs.replace(facts, **changed)


def unread(facts, key):
    """The same observations, but that key could not be read afterwards."""
    scan = [
        Stored(s.key, "error", Reply(False, 0, "gone")) if s.key == key else s for s in facts.scan
    ]
    return msgspec.structs.replace(facts, scan=scan)


def missed(facts):
    """The expectations that were not met."""
    return [e.text for e in expectations(facts, trials(facts)) if not e.met]


def untold(facts):
    """Return the steps that did not happen."""
    return [row[0] for row in comparison(facts, trials(facts)).rows if row[-1] != "yes"]


COVERED = next(w for w in PLAN.damaged if MODES[w.mode].checksum)
BARE = next(w for w in PLAN.damaged if not MODES[w.mode].checksum)
NOTICED = Stored(BARE.key, "wrong", Reply(True, body=b"damaged", noticed_by="client:etag"))
"""A read under the fault, whose client noticed the damage."""


def test_defended_june_meets_every_expectation():
    """Trials are DETECTED with a checksum, SILENT as expected without, MASKED for controls.

    The run passes.
    """
    judged = trials(seen(defended=True))
    assert {t.outcome == t.expected for t in judged} == {True}
    assert {t.outcome for t in judged} == {Outcome.DETECTED, Outcome.SILENT, Outcome.MASKED}
    assert missed(seen(defended=True)) == []
    assert list(false_alarms(seen(defended=True))) == []


def test_undefended_june_goes_as_published():
    """Every fault is SILENT, every row of the comparison is true,
    and the expectations of defences are not met.
    """
    facts = seen(defended=False)
    assert {t.outcome for t in trials(facts) if t.kind is TrialKind.FAULT} == {Outcome.SILENT}
    assert untold(facts) == []
    assert len(missed(facts)) == 3


@pytest.mark.parametrize(
    ("change", "point"),
    [
        (lambda f: {"lines": [*f.lines, refused(BARE)]}, "is stored and acknowledged"),
        (lambda f: {"lines": [*f.lines, refused(PLAN.writes[0])]}, "nobody notices"),
        (
            lambda f: {"alarms": [Alarm(name="bad-digest-alarm", culprit="lb-1", at_s=3.0)]},
            "nobody notices",
        ),
        (
            lambda f: {"replies": {**f.replies, BARE.key: Reply(True, etag="other")}},
            "ETag",
        ),
        (lambda f: {"reads": [NOTICED]}, "nobody notices"),
        (lambda f: {"scan": unread(f, BARE.key).scan}, "is stored and acknowledged"),
        (
            lambda f: {"scan": [*f.scan, Stored("another", "wrong", Reply(True, body=b"x"))]},
            "reading everything back",
        ),
        (
            lambda f: {
                "plan": msgspec.structs.replace(
                    PLAN, writes=tuple(w for w in PLAN.writes if w == BARE)
                )
            },
            "20 at least",
        ),
    ],
)
def test_each_point_of_the_story_can_fail(change, point):
    """A June that goes differently does not match the published one."""
    facts = seen(defended=False)
    assert any(point in row for row in untold(msgspec.structs.replace(facts, **change(facts))))


def test_a_june_in_which_nothing_was_seen_is_not_the_published_one():
    """Without a scan no row of the comparison is true,
    and twenty damaged objects are enough for all rows.
    """
    assert len(untold(seen(defended=False, scan=[]))) == 4
    some = msgspec.structs.replace(PLAN, writes=PLAN.damaged[:20])
    scan = [s for s in seen(defended=False).scan if s.key in {w.key for w in some.writes}]
    assert untold(seen(defended=False, plan=some, scan=scan)) == []


@pytest.mark.parametrize(
    ("recovered_s", "detail"),
    [(5.0, None), (5.1, "after 5.1 s"), (None, "never")],
    ids=["in time", "late", "never"],
)
def test_june_must_be_steady_within_its_budget(recovered_s, detail):
    """The cluster must be steady within 5 s of removing the balancer.

    If it never is, its trials are DEGRADED.
    """
    facts = seen(defended=True, recovered_s=recovered_s)
    judged = trials(facts)
    late = [e.detail for e in expectations(facts, judged) if "steady" in e.text and not e.met]
    assert late == ([] if detail is None else [detail])
    assert {t.phases.recovered_s for t in judged} == {recovered_s}
    assert (Outcome.DEGRADED in {t.outcome for t in judged}) is (recovered_s is None)


def test_a_trial_tells_what_was_seen_of_its_request():
    """If a request was sent twice, all times count from the first one."""
    again = receipt(COVERED, sent=STARTED + 3.0)
    never = receipt(COVERED, sent=None, delivered=None)
    facts = seen(defended=True, receipts=[again, receipt(COVERED), never])
    (trial,) = [t for t in trials(facts) if t.id == COVERED.key]
    assert trial.at_s == 2.0
    assert trial.phases == TrialPhases(
        felt_s=0.01, detected_s=0.01, reverted_s=4.0, recovered_s=0.1
    )
    why = "not what was promised"
    assert trial.detections == (
        Detection(by="content-checksum", service=NODE, at_s=2.01, detail=why, algorithm="md5"),
    )


def test_where_the_damage_ended_up():
    """A write is refused with a checksum and stored without.

    A control is ignored; an unread key is unknown.
    """
    judged = trials(unread(seen(defended=True), PLAN.damaged[-1].key))
    why = {t.id: t.why for t in judged}
    assert (why[BARE.key], why[PLAN.controls[0].key]) == (
        "answered 200; the scan found it wrong",
        "answered 200; the scan found it intact",
    )
    local = {t.id: t.local for t in judged}
    assert local[PLAN.damaged[-1].key] == "unknown"
    assert (local[COVERED.key], local[BARE.key], local[PLAN.controls[0].key]) == (
        "refused",
        "stored",
        "ignored",
    )


def test_a_client_that_notices_what_was_stored_is_told():
    """The damage is still there: the trial is NOTICED and stored, and no other trial changes."""
    facts = seen(defended=False, reads=[NOTICED])
    judged = trials(facts)
    assert [t.id for t in judged if t.outcome is Outcome.NOTICED] == [BARE.key]
    assert sum(row[5] for row in modes(facts, judged).rows) == len(PLAN.damaged)


def test_a_june_without_a_covered_write_proves_no_defence():
    """If no damaged write had a checksum, there was nothing to refuse,
    and the expectation is not met.
    """
    writes = tuple(w for w in PLAN.writes if w.verdict != "hit" or not MODES[w.mode].checksum)
    facts = seen(defended=True, plan=msgspec.structs.replace(PLAN, writes=writes))
    told = {e.text: e for e in expectations(facts, trials(facts))}
    covered = told["every damaged write with a checksum is rejected, and none of it is stored"]
    assert (covered.met, covered.detail) == (False, "0 of 0")
    one = msgspec.structs.replace(PLAN, writes=(COVERED, *writes))
    assert not any(
        "write with a checksum" in text for text in missed(seen(defended=True, plan=one))
    )


def test_unread_key_is_neither_right_nor_lost():
    """A key that could not be read makes its trial INVALID, does not count as intact,
    and is reported.
    """
    facts = unread(seen(defended=True), COVERED.key)
    (trial,) = [t for t in trials(facts) if t.id == COVERED.key]
    assert trial.outcome is Outcome.INVALID
    assert "could not read" in trial.why
    told = {e.text: e for e in expectations(facts, trials(facts))}
    assert not told["every key that was written could be read"].met
    assert (
        told["every key that was written could be read"].detail
        == f"1 of {len(PLAN.writes)} could not"
    )
    assert not told["every damaged write with a checksum is rejected, and none of it is stored"].met
    other = next(w.key for w in PLAN.writes if w.verdict == "pass")
    assert missed(unread(seen(defended=True), other)) == [
        "every key that was written could be read"
    ]


@pytest.mark.parametrize("status", [0, 500], ids=["timeout", "refused"])
def test_a_slow_host_leaves_no_verdict(status):
    """Timeouts during a stall prove nothing:
    trials are INVALID for that reason, and there are no expectations.
    """
    excuse = "other programs took 60% of the processors"
    facts = seen(defended=True, excuse=excuse, replay="straybit run june-2008")
    assert not facts.may_be_host_fault  # every request was answered all the same
    first = next(iter(facts.replies))
    lost = msgspec.structs.replace(facts.replies[first], status=status)
    unanswered = {**facts.replies, first: lost}
    facts = msgspec.structs.replace(facts, replies=unanswered)
    judged = trials(facts)
    assert {t.outcome for t in judged} == {Outcome.INVALID}
    assert {(t.why, t.host, t.replay) for t in judged} == {(excuse, True, "straybit run june-2008")}
    assert list(expectations(facts, judged)) == []
    assert fold([*judged, *expectations(facts, judged)]).verdict == "no-verdict"


@pytest.mark.parametrize(
    ("alarm", "why"), [(("lb-9", 2.5), "lb-9"), ((PLAN.balancer, 1.4), "before the fault began")]
)
def test_false_alarms_are_told(alarm, why):
    """An alarm about a good balancer, or before the fault, is a false alarm and fails the run."""
    facts = seen(
        defended=True, alarms=[Alarm(name="bad-digest-alarm", culprit=alarm[0], at_s=alarm[1])]
    )
    (false,) = false_alarms(facts)
    assert list(false_alarms(seen(defended=True, armed_s=2.5))) == []
    assert why in false.detail
    assert fold([*trials(facts), *expectations(facts, trials(facts)), false]).verdict == "not-met"


def test_blind_monitor_decides_nothing():
    """If the alarm's monitor may have missed something, a missing alarm is not a failure."""
    assert missed(seen(defended=True, alarms=[])) == [
        f"bad-digest-alarm names {PLAN.balancer} and no other"
    ]
    assert missed(seen(defended=True, alarms=[], monitor_errors=["ValueError: torn"])) == []


def test_receipts_are_felt_when_a_log_says_so():
    """A flip is felt only through its receiver's refusal,
    or through the balancer's line that names it.
    """
    sent = receipt(COVERED)
    assert request_read_at(sent, [refused(COVERED), request(COVERED)]) == STARTED + 2.01
    assert request_read_at(sent, [request(COVERED)]) == STARTED + 2.02
    assert request_read_at(sent, [request(COVERED, t=1.9)]) is None
    assert request_read_at(sent, [request(BARE), refused(BARE)]) is None
    elsewhere = receipt(COVERED, proxy=f"{PLAN.balancer}:storage-3")
    assert request_read_at(elsewhere, [refused(COVERED), request(COVERED)]) is None
    assert request_read_at(receipt(COVERED, sent=None), [request(COVERED)]) is None


def test_trials_carry_when_they_were_felt():
    """Every receipt has a `felt` time, and the phase counts from when the flip was sent."""
    for trial in trials(seen(defended=True)):
        (told,) = trial.receipts
        assert told.sent <= told.felt
        assert trial.phases.felt_s == pytest.approx(told.felt - told.sent)
    unfelt = [t for t in trials(seen(defended=False, lines=[])) if t.phases.felt_s is not None]
    assert unfelt == []


def test_undelivered_flip_is_invalid():
    """A request that never reached a storage node proves nothing."""
    facts = seen(defended=False, receipts=[receipt(w, delivered=None) for w in PLAN.damaged])
    assert {(t.outcome, t.why) for t in trials(facts)} == {
        (Outcome.INVALID, "the request did not reach a storage node")
    }


def test_table_of_modes_adds_up():
    """The table has each mode's writes, and how many were damaged, refused and stored."""
    facts = seen(defended=True)
    rows = modes(facts, trials(facts)).rows
    assert [row[0] for row in rows] == list(MODES)
    assert sum(row[2] for row in rows) == len(PLAN.writes)
    assert sum(row[3] for row in rows) == len(PLAN.damaged)
    assert all(row[4 if row[1] != "-" else 5] == row[3] >= 2 for row in rows)
