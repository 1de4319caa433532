"""From what was seen of a trial to its record:
one outcome, its reason, and every time since the run's start.
"""

from types import SimpleNamespace

import pytest
from straybit.trial.answers import ClientAnswers
from straybit.trial.spread import Spread

from straybit import BitFlip
from straybit.journal.records import Detection, TrialPhases
from straybit.target import Answer
from straybit.trial.budgets import budgets_with
from straybit.trial.record import TrialState, make_record

from .conftest import receipt_of

FLIP = BitFlip("a:b", message="state", field="version", bit=62)
CONTROL = BitFlip("a:b", message="state", field="version", bit=62, control=True)
WRONG = Answer(request="GET /k", wrong="was another", link="client:a")
NOTICED = Detection(by="gossip-crc", service="b", at_s=12.2)


def record(*flips, believes=(), detections=(), state=None, **seen):
    """The record of a trial in which a sends b a changed message and all goes well,
    but for what a test changes.
    """
    spread = Spread({"a": {}, "b": {}, "c": {}}, ["b"])
    spread.look({name: {"price": 5} if name in believes else {} for name in "abc"}, at=13.0)
    answers = ClientAnswers(system=None)
    answers.driven = seen.get("answers", [])
    answers.reread = seen.get("reread", ())
    delivery = SimpleNamespace(
        receipts=seen.get("receipts", (receipt_of(),)),
        read_at=seen.get("felt", {0: 12.5}),
        is_complete=seen.get("delivered", True),
        unconfirmed_receivers=lambda: seen.get("unread", ()),
    )
    collector = SimpleNamespace(
        spread=spread,
        answers=answers,
        delivery=delivery,
        lost_requests=seen.get("lost", ()),
        hung_requests=seen.get("hung", ()),
        detections=lambda: detections,
        crashed=lambda: seen.get("crashed", ()),
        host_problems=lambda: seen.get("host_problems", ()),
        unattributed=lambda: (),
        describe_last_log_line=lambda: "",
    )
    defaults = {"budgets": budgets_with(), "start": 10.0, "reverted": 14.0, "recovered_s": 0.5}
    return make_record("t1", flips or (FLIP,), TrialState(**defaults | (state or {})), collector)


@pytest.mark.parametrize(
    ("changed", "ends"),
    [
        ({}, ("MASKED", "ignored", "no check detected the flip, and nothing differs")),
        (
            {"unread": ("b",)},
            (
                "MASKED",
                "ignored",
                "no check detected the flip, and nothing differs; acknowledged by b, but possibly not read",
            ),
        ),
        ({"delivered": False}, ("INVALID", "ignored", "the flip was not delivered")),
        ({"state": {"doubt": "not steady"}}, ("INVALID", "ignored", "not steady")),
        ({"host_problems": ("b: killed",)}, ("INVALID", "ignored", "b: killed")),
        (
            {"state": {"doubt": "not steady"}, "host_problems": ("b: killed for memory",)},
            ("INVALID", "ignored", "b: killed for memory"),
        ),
        ({"believes": "b"}, ("SILENT", "adopted", "b holds price = 5")),
        ({"believes": "bc"}, ("SPREAD", "adopted", "c holds price = 5")),
        ({"believes": "c", "state": {"latent": True}}, ("LATENT", "ignored", "c holds price = 5")),
        ({"believes": "b", "detections": (NOTICED,)}, ("NOTICED", "adopted", "b holds price = 5")),
        (
            {"answers": [WRONG, Answer(request="GET /l")]},
            ("SILENT", "adopted", "GET /k was another"),
        ),
        (
            {"reread": (WRONG,), "state": {"stored": True}},
            ("SILENT", "stored", "GET /k was another"),
        ),
        (
            {"answers": [Answer(request="GET /k", wrong="was another", noticed_by="client:etag")]},
            ("MASKED", "ignored", "no check detected the flip, and nothing differs"),
        ),
        (
            {
                "state": {"stored": True, "problems": ("GET /k is rejected by client:etag",)},
                "detections": (NOTICED,),
            },
            ("NOTICED", "stored", "GET /k is rejected by client:etag"),
        ),
        (
            {"hung": (WRONG,)},
            ("HANG", "ignored", "GET /k waited for an answer until it was killed"),
        ),
        ({"lost": (WRONG,)}, ("DEGRADED", "ignored", "GET /k got no answer")),
        (
            {"lost": (WRONG,), "detections": (NOTICED,)},
            ("DETECTED", "refused", "detected by gossip-crc, and no wrong value was accepted"),
        ),
        ({"crashed": ("b", "c")}, ("CRASH", "crashed", "b, c exited")),
        ({"crashed": ("c",)}, ("CRASH", "ignored", "c exited")),
        ({"state": {"hung": ("b", "c")}}, ("HANG", "hung", "b, c stopped responding")),
        ({"state": {"hung": ("c",)}}, ("HANG", "ignored", "c stopped responding")),
        (
            {"state": {"recovered_s": 5.1}},
            ("DEGRADED", "ignored", "recovered after 5.10 s, over the budget of 5 s"),
        ),
        (
            {"state": {"recovered_s": 5.0}},
            ("MASKED", "ignored", "no check detected the flip, and nothing differs"),
        ),
        (
            {"state": {"recovered_s": 9.0, "recovery_budget": "staged"}},
            ("MASKED", "ignored", "no check detected the flip, and nothing differs"),
        ),
        (
            {"state": {"recovered_s": None, "problems": ("w", "x", "y", "z")}},
            ("DEGRADED", "ignored", "did not recover: w; x; y"),
        ),
        (
            {"state": {"recovered_s": None, "away": ("c is paused",)}},
            ("MASKED", "ignored", "no check detected the flip, and nothing differs"),
        ),
        (
            {"detections": (NOTICED,)},
            ("DETECTED", "refused", "detected by gossip-crc, and no wrong value was accepted"),
        ),
    ],
)
def test_an_outcome_where_the_damage_ended_and_why(changed, ends):
    """Each fact alone decides; the reason is the worst of them."""
    found = record(**changed)
    assert (found.outcome, found.local, found.why) == ends


def test_times_count_from_the_run_and_phases_from_the_flip():
    """A trial was felt when its last message was read, and noticed when the first was."""
    later = Detection(by="value-bounds", service="b", at_s=12.7)
    unknown = Detection(by="client:etag", service="client")
    found = record(
        receipts=(receipt_of(), receipt_of(1)),
        felt={0: 12.5, 1: 12.6},
        detections=(NOTICED, later, unknown),
    )
    assert found.at_s == 2.0
    assert found.phases == TrialPhases(felt_s=0.6, detected_s=0.2, reverted_s=2.0, recovered_s=0.5)
    assert [(r.sent, r.delivered, r.felt) for r in found.receipts] == [
        (2.0, 2.1, 2.5),
        (2.0, 2.1, 2.6),
    ]
    assert [d.at_s for d in found.detections] == [2.2, 2.7, None]
    assert found.detected_by == ("client:etag", "gossip-crc", "value-bounds")
    assert record(believes="c").believed_s == {"c": 3.0}


def test_times_count_from_the_first_flip_that_was_sent():
    """Flips that were not sent or not read do not hide the times of the others."""
    receipts = [receipt_of(seq, sent=sent) for seq, sent in enumerate((None, 12.4, 12.0))]
    found = record(receipts=receipts, felt={1: 12.5})
    assert (found.at_s, found.phases.felt_s) == (2.0, 0.5)


def test_what_never_happened_has_no_time():
    """A phase has no time if the flip was not sent, not shown to be read, or not reverted."""
    unsent = record(receipts=(), felt={})
    assert (unsent.at_s, unsent.phases) == (None, TrialPhases())
    assert record(felt={}, state={"reverted": None}).phases == TrialPhases(recovered_s=0.5)


def test_whom_the_damage_reached():
    """Damage reaches the servers that hold it and the links that served it,
    excluding the flipped reply itself.
    """
    flipped = Answer(request="GET /flipped", wrong="was another", link="a:b")
    found = record(
        receipts=(receipt_of(identity="GET /flipped"),),
        believes="c",
        answers=[flipped],
        reread=(WRONG,),
    )
    assert (found.reached, found.blast_radius) == (("c", "client:a"), 2)
    assert (found.depth, record().depth) == (1, 0)
    lost = record(reread=(Answer(request="GET /k", lost=True), Answer(request="GET /l")))
    assert (lost.requests, lost.requests_lost) == (2, 1)


def test_only_a_trial_without_any_change_is_a_control():
    """One real flip makes it a fault."""
    assert (record(CONTROL).kind, record(CONTROL, FLIP).kind) == ("control", "fault")
