"""From a history to its record: one outcome, its reason, and every time since the run's start."""

import pytest

from straybit import BitFlip
from straybit.chaos.checkers.record import judge_history
from straybit.chaos.history.file import append_histories, read_histories
from straybit.chaos.history.operations import TrialStage
from straybit.chaos.history.records import Doubt, RecoveryStart
from straybit.chaos.trial.trial import Trial
from straybit.journal.records import TrialPhases
from straybit.target import Answer, Exit, Notice

from ..conftest import receipt_of
from ..histories import (
    REVERTED,
    driven,
    flip_history,
    flip_period,
    probe,
    reading,
    recovery_after,
    reread,
)
from ..trial.test_own_system import FLIP, Shop, after_the_flip

WRONG = Answer(request="GET /k", wrong="was another", link="client:a", at=13.0)
REJECTED = Answer(request="GET /k", noticed_by="client:etag", at=13.0)
WRONG_BUT_REJECTED = Answer(request="GET /k", wrong="was 7", noticed_by="client:etag", at=13.0)
LOST = Answer(request="GET /k", lost=True, at=13.0)
NOTICED = Notice(by="gossip-crc", service="b", at=12.2)
OUT_OF_MEMORY = Exit(13.0, "b", -9, "killed for memory")
NO_EFFECT = "no check detected the flip, and nothing differs"
REFUSAL = "detected by gossip-crc, and no wrong value was accepted"
STAGED = RecoveryStart(began=REVERTED, ended=REVERTED, budget="staged")

CASES = [
    ({}, ("MASKED", "ignored", NO_EFFECT)),
    (
        {"reads": {}},
        ("MASKED", "ignored", f"{NO_EFFECT}; acknowledged by b, but possibly not read"),
    ),
    (
        {"faults": [flip_period(receipt_of(delivered=None))], "reads": {}},
        ("INVALID", "ignored", "a flip was sent, but its receiver never acknowledged it"),
    ),
    ({"doubts": [Doubt("not steady")]}, ("INVALID", "ignored", "not steady")),
    ({"exits": (OUT_OF_MEMORY,)}, ("INVALID", "ignored", "b: killed for memory")),
    (
        {"doubts": [Doubt("not steady")], "exits": (OUT_OF_MEMORY,)},
        ("INVALID", "ignored", "b: killed for memory"),
    ),
    ({"states": [reading(wrong="b")]}, ("SILENT", "adopted", "b holds price = 5")),
    ({"states": [reading(wrong="bc")]}, ("SPREAD", "adopted", "c holds price = 5")),
    ({"states": [reading(missing="b")]}, ("SILENT", "adopted", "b has lost a line: price 4")),
    (
        {"states": [reading(wrong="c", stage=TrialStage.AFTERSHOCK)], "had_aftershock": True},
        ("LATENT", "ignored", "c holds price = 5"),
    ),
    (
        {"states": [reading(wrong="b")], "notices": [NOTICED]},
        ("NOTICED", "adopted", "b holds price = 5"),
    ),
    (
        {"answers": driven(WRONG, Answer(request="GET /l"))},
        ("SILENT", "adopted", "GET /k was another"),
    ),
    ({"answers": reread(WRONG)}, ("SILENT", "stored", "GET /k was another")),
    (
        {"answers": driven(WRONG_BUT_REJECTED)},
        ("DETECTED", "refused", "detected by client:etag, and no wrong value was accepted"),
    ),
    ({"answers": reread(REJECTED)}, ("NOTICED", "stored", "GET /k is rejected by client:etag")),
    (
        {"answers": driven(Answer(request="GET /k", hung=True, at=13.0))},
        ("HANG", "ignored", "GET /k waited for an answer until it was killed"),
    ),
    ({"answers": driven(LOST)}, ("DEGRADED", "ignored", "GET /k got no answer")),
    ({"answers": driven(LOST), "notices": [NOTICED]}, ("DETECTED", "refused", REFUSAL)),
    ({"exits": (Exit(13.0, "b", 1), Exit(13.0, "c", 1))}, ("CRASH", "crashed", "b, c exited")),
    ({"exits": (Exit(13.0, "c", 1),)}, ("CRASH", "ignored", "c exited")),
    ({"states": [reading(silent=("b", "c"))]}, ("HANG", "hung", "b, c stopped responding")),
    ({"states": [reading(silent=("c",))]}, ("HANG", "ignored", "c stopped responding")),
    (
        {"probes": recovery_after(5.1)},
        ("DEGRADED", "ignored", "recovered after 5.10 s, expected within 5 s"),
    ),
    ({"probes": recovery_after(5.0)}, ("MASKED", "ignored", NO_EFFECT)),
    ({"probes": recovery_after(9.0), "recovery": STAGED}, ("MASKED", "ignored", NO_EFFECT)),
    ({"probes": [probe(10, 11, *"wxyz")]}, ("DEGRADED", "ignored", "did not recover: w; x; y")),
    ({"away": ("c is paused",)}, ("MASKED", "ignored", NO_EFFECT)),
    ({"notices": [NOTICED]}, ("DETECTED", "refused", REFUSAL)),
]


def record(**changed):
    return judge_history(flip_history(**changed))


@pytest.mark.parametrize(("changed", "ends"), CASES)
def test_an_outcome_where_the_damage_ended_and_why(changed, ends):
    """Each fact alone decides; the reason is the worst of them."""
    found = record(**changed)
    assert (found.outcome, found.local, found.why) == ends


def test_stored_histories_give_the_same_records(tmp_path):
    """The file loses nothing that a checker reads."""
    path = tmp_path / "histories.ndjson"
    histories = [flip_history(**changed) for changed, _ in CASES]
    for history in histories:
        append_histories(path, [history])
    assert list(map(judge_history, read_histories(path))) == list(map(judge_history, histories))


def test_whatever_a_system_reports_can_be_stored(cluster, tmp_path):
    """It may use None for an empty field, a number as a key, and text that is not Unicode."""
    shop = Shop(cluster)
    shop.reread = lambda: [Answer(request="GET /k", wrong=None, noticed_by=None, lost=0)]
    shop.state = after_the_flip(shop, {"gossip-2": {7: "a"}}, {"gossip-2": {7: "\udce1"}})
    trial = Trial(shop, FLIP, raises=False)
    trial.play()
    path = tmp_path / "histories.ndjson"
    append_histories(path, [trial.history])
    assert [judge_history(history).outcome for history in read_histories(path)] == ["SILENT"]


@pytest.mark.parametrize(
    ("line", "error"),
    [('{"schema": 5}', "format 5; upgrade"), ('{"schema": 1, "bud', "line 1 of .* not a history")],
)
def test_another_file_is_not_judged(tmp_path, line, error):
    """A newer format and a torn line each have their own message."""
    path = tmp_path / "histories.ndjson"
    path.write_text(line)
    with pytest.raises(ValueError, match=error):
        list(read_histories(path))


def test_times_count_from_the_run_and_phases_from_the_flip():
    """A trial was felt when its last message was read, and noticed when the first was."""
    found = record(
        faults=[flip_period(receipt_of(), receipt_of(1))],
        reads={0: 12.5, 1: 12.6},
        notices=[NOTICED, Notice(by="value-bounds", service="b", at=12.7)],
        answers=driven(REJECTED),
    )
    assert found.at_s == 2.0
    assert found.phases == TrialPhases(felt_s=0.6, detected_s=0.2, reverted_s=2.0, recovered_s=0.5)
    assert [(r.sent, r.delivered, r.felt) for r in found.receipts] == [
        (2.0, 2.1, 2.5),
        (2.0, 2.1, 2.6),
    ]
    assert [d.at_s for d in found.detections] == [2.2, 2.7, 3.0]
    assert found.detected_by == ("client:etag", "gossip-crc", "value-bounds")
    assert record(states=[reading(wrong="c", at=13.0)]).believed_s == {"c": 3.0}


def test_times_count_from_the_first_flip_that_was_sent():
    """Flips that were not sent or not read do not hide the times of the others."""
    receipts = [receipt_of(seq, sent=sent) for seq, sent in enumerate((None, 12.4, 12.0))]
    found = record(faults=[flip_period(*receipts)], reads={1: 12.5})
    assert (found.at_s, found.phases.felt_s) == (2.0, 0.5)


def test_what_never_happened_has_no_time():
    """A phase has no time if the flip was not sent, not shown to be read, or not reverted."""
    unsent = record(faults=[flip_period()], reads={})
    assert (unsent.at_s, unsent.phases) == (None, TrialPhases())
    assert record(reads={}, reverted=None).phases == TrialPhases(recovered_s=0.5)


def test_whom_the_damage_reached():
    """Damage reaches the servers that hold it and the links that served it,
    excluding the flipped reply itself.
    """
    flipped = Answer(request="GET /flipped", wrong="was another", link="a:b")
    found = record(
        faults=[flip_period(receipt_of(identity="GET /flipped"))],
        states=[reading(wrong="c")],
        answers=driven(flipped) + reread(WRONG),
    )
    assert (found.reached, found.blast_radius) == (("c", "client:a"), 2)
    assert (found.depth, record().depth) == (1, 0)
    lost = record(answers=reread(LOST, Answer(request="GET /l")))
    assert (lost.requests, lost.requests_lost) == (2, 1)


def test_a_crash_quotes_the_first_service_that_logged_anything():
    """The last line of a crashed service often says why it crashed."""
    exits = (
        Exit(12.1, "a", 1),
        Exit(12.2, "b", 1, words="bad frame"),
        Exit(12.3, "c", 1, words="b is gone"),
    )
    assert record(exits=exits).why == 'a, b, c exited; the last log line of b: "bad frame"'


def test_only_a_trial_without_any_change_is_a_control(cluster):
    """One real flip makes it a fault."""
    control = BitFlip("gossip-1:gossip-2", message="state", field="version", bit=62, control=True)
    assert judge_history(Trial(Shop(cluster), control).history).kind == "control"
    assert judge_history(Trial(Shop(cluster), control, FLIP).history).kind == "fault"
