"""Which trial stands for a flip that was played more than once."""

from types import SimpleNamespace

import pytest

from straybit.engine.experiment.loop import settle
from straybit.engine.experiment.model import Probe
from straybit.engine.experiment.trials import confirm_hangs
from straybit.journal.records import Trial, TrialKind
from straybit.outcome import Outcome
from straybit.search.systems.findings import describe_fields, tabulate_fields

FLIP = "1/any:any/up/vote/0/peer/1"


def played(outcomes):
    """Trials of one flip."""
    return [
        Trial(id="t1", outcome=Outcome(name), kind=TrialKind.FAULT, flips=(FLIP,), why=name.lower())
        for name in outcomes.split()
    ]


def judge(trials):
    """Return the result of a flip whose trials are taken from this list."""
    driver = SimpleNamespace(run=lambda _: trials.pop(0))
    return settle(driver, confirm_hangs, Probe("shop", None))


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
        "INVALID HANG INVALID INVALID",
    ],
)
def test_a_flip_is_played_until_it_is_settled(outcomes):
    """One hang is not enough, the third INVALID trial is the last, and the last trial decides."""
    trials = played(outcomes)
    last = trials[-1]
    assert judge(trials).outcome is last.outcome
    assert trials == []


def test_a_hang_that_does_not_happen_again_is_no_harm_but_is_reported():
    """The record keeps its reason."""
    record = judge(played("HANG MASKED"))
    assert record.unattributed == ("one trial of this flip hung, and the next did not: hang",)
    first, *_, last = describe_fields("shop", tabulate_fields([*played("MASKED"), record]))
    assert first == "shop: one flipped bit did harm in 0 of 1 field."
    assert last == "Fields with a hang that did not happen again: vote/peer."
