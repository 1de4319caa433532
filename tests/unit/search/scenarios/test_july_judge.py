"""July's expectations and its comparison with 2008, row by row."""

import msgspec
import pytest

from straybit.chaos.workload.s3_clients import Reply
from straybit.journal.records import Trial, TrialPhases
from straybit.outcome import Outcome
from straybit.search.ledger_client import Stored
from straybit.search.scenarios.july_2008.judge import comparison, expectations

FLIPS = tuple(f"1/gossip-1:gossip-2/up/state/0/gossip-3.address/{n}" for n in range(6))
HELD = Trial(
    id="july",
    outcome=Outcome.DETECTED,
    flips=FLIPS,
    detected_by=("gossip-crc",),
    phases=TrialPhases(recovered_s=5.0),
    budgets={"detected": 2.0, "recovered": 5.0, "staged": 15.0},
)
RIGHT = Stored("key", "right", Reply(True))
NOTICED = (0.1,) * 5 + (2.0,)


def missed(trial=HELD, noticed=NOTICED, found=(RIGHT,), overall_success=1.0, final_success=1.0):
    """First words of the expectations that are not met."""
    judged = expectations(
        trial, noticed, found, overall_success=overall_success, final_success=final_success
    )
    return [e.text.split(",")[0] for e in judged if not e.met]


def test_a_cluster_that_holds_meets_everything():
    """Six refusals, the last just in time.

    No wrong value, failed request or lost object; steady in time.
    """
    assert missed() == []


@pytest.mark.parametrize(
    ("changes", "text"),
    [
        ({"noticed": (0.1,) * 5 + (None,)}, "a defence detects every flip in time"),
        ({"noticed": (0.1,) * 5 + (2.5,)}, "a defence detects every flip in time"),
        ({"noticed": (None,)}, "a defence detects every flip in time"),
        (
            {"trial": msgspec.structs.replace(HELD, by_luck=True)},
            "a defence detects every flip in time",
        ),
        (
            {"trial": msgspec.structs.replace(HELD, outcome=Outcome.SPREAD)},
            "no server accepts a wrong value",
        ),
        (
            {"trial": msgspec.structs.replace(HELD, outcome=Outcome.INVALID)},
            "no server accepts a wrong value",
        ),
        (
            {"trial": msgspec.structs.replace(HELD, outcome=Outcome.NOTICED)},
            "no server accepts a wrong value",
        ),
        ({"overall_success": 0.999}, "every request succeeds in each region"),
        (
            {"trial": msgspec.structs.replace(HELD, phases=TrialPhases())},
            "the cluster is steady again within budget",
        ),
        (
            {"trial": msgspec.structs.replace(HELD, phases=TrialPhases(recovered_s=5.1))},
            "the cluster is steady again within budget",
        ),
        ({"final_success": 0.9}, "every request succeeds at the end"),
        (
            {"found": (RIGHT, Stored("k", "lost", Reply(False, 404)))},
            "no acknowledged object is lost",
        ),
        ({"found": (RIGHT, Stored("k", "wrong", Reply(True)))}, "no acknowledged object is lost"),
        (
            {"found": (RIGHT, Stored("k", "error", Reply(False, 503)))},
            "no acknowledged object is lost",
        ),
        ({"found": ()}, "no acknowledged object is lost"),
    ],
)
def test_each_expectation_can_fail(changes, text):
    """Each failure affects only its own expectation."""
    assert missed(**changes) == [text]


def test_who_noticed_is_said_if_anybody_did():
    """The detail also says how many flips were detected."""
    nobody = msgspec.structs.replace(HELD, detected_by=())
    told = [
        expectations(trial, NOTICED, (), overall_success=1, final_success=1)[0].detail
        for trial in (HELD, nobody)
    ]
    assert told == ["6 of 6 detected by gossip-crc", "6 of 6 detected"]


def test_lost_objects_are_counted_apart_from_unreadable_ones():
    """An object with wrong bytes counts as lost; one that could not be read may still be intact."""
    found = [
        Stored("k", verdict, Reply(True))
        for verdict in ("right", "right", "wrong", "lost", "error")
    ]
    assert (
        expectations(HELD, NOTICED, found, overall_success=1, final_success=1)[-1].detail
        == "2 of 5 lost, 1 could not be read"
    )


def test_a_staged_restore_has_its_own_budget():
    """If wrong state had to be cleared, the staged restore's budget applies to the recovery."""
    slow = msgspec.structs.replace(HELD, sticky=True, phases=TrialPhases(recovered_s=9.0))
    assert missed(slow) == []


def rows(**changes):
    """Return the numbers of the comparison's rows that did not come true."""
    spread = msgspec.structs.replace(HELD, outcome=Outcome.SPREAD, sticky=True)
    given = {
        "trial": spread,
        "found": (RIGHT,),
        "down": True,
        "down_again": True,
        "restored": True,
        **changes,
    }
    table = comparison(given.pop("trial"), given.pop("found"), **given)
    return [number for number, row in enumerate(table.rows) if row[-1] != "yes"]


def test_the_story_as_published():
    """Each of the six rows can fail."""
    assert rows() == []
    assert rows(trial=HELD) == [0, 1]
    assert rows(down=False) == [2]
    assert rows(down_again=False) == [3]
    assert rows(restored=False) == [4]
    assert rows(found=()) == [5]
