"""Which trial stands for a flip that was played more than once."""

import pytest

from straybit.journal.records import Trial, TrialKind
from straybit.outcome import Outcome
from straybit.systems.findings import describe_fields, settle, tabulate_fields

FLIP = "1/any:any/up/vote/0/peer/1"


def played(outcomes):
    """Trials of one flip."""
    return [
        Trial(id="t1", outcome=Outcome(name), kind=TrialKind.FAULT, flips=(FLIP,), why=name.lower())
        for name in outcomes.split()
    ]


@pytest.mark.parametrize(
    "outcomes",
    [
        "SILENT",
        "HANG HANG",
        "HANG CRASH",
        "HANG MASKED",
        "INVALID HANG INVALID HANG",
        "INVALID INVALID INVALID",
        "HANG INVALID INVALID INVALID",
    ],
)
def test_a_flip_is_played_until_it_is_settled(outcomes):
    """One hang is not enough, and the last trial decides."""
    trials = played(outcomes)
    assert [settle(trials[:count]) for count in range(1, len(trials))] == [None] * (len(trials) - 1)
    assert settle(trials).outcome is trials[-1].outcome


def test_a_hang_that_does_not_happen_again_is_no_harm_but_is_reported():
    """The record keeps its reason."""
    record = settle(played("HANG MASKED"))
    assert record.unattributed == ("one trial of this flip ended HANG, and the next did not: hang",)
    first, *_, last = describe_fields("shop", tabulate_fields([*played("MASKED"), record]))
    assert first == "shop: one flipped bit did harm in 0 of 1 field."
    assert last == "Fields with a hang that did not happen again: vote/peer."
