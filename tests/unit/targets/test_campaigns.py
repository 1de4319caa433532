"""Which flip caused the damage, if several went through the same user-defined system."""

import pytest

from straybit.campaign.spec import TrialSpec
from straybit.journal.records import Trial, TrialKind
from straybit.outcome import Outcome
from straybit.targets.campaigns import PlayedTrial, attributed


def played(*ends):
    """Trials that were played one after the other, each for 3 s; a name in capitals is a fault, any other a control."""
    return [
        PlayedTrial(
            TrialSpec(id=str(n), flips=()),
            record(str(n), end.upper(), "fault" if end.isupper() else "control"),
            3.0 * n,
        )
        for n, end in enumerate(ends)
    ]


def record(name, end, kind="fault"):
    return Trial(id=name, outcome=Outcome(end), kind=TrialKind(kind), why="it was seen")


def attribute(trials, **alone):
    """Attribute the last effect; `alone` has the outcome of each trial on a new system, MASKED if not named."""
    repeated = []

    def play_alone(spec, watch_s):
        repeated.append((spec.id, watch_s))
        return record(spec.id, alone.get(f"t{spec.id}", "MASKED"))

    found = attributed(trials, 3.0 * len(trials), play_alone)
    return [(one.id, one.outcome) for one in found], repeated, found


@pytest.mark.parametrize(
    "ends", [("MASKED", "MASKED"), ("MASKED", "INVALID"), ("masked", "CRASH"), ("DETECTED", "DETECTED"), ("CRASH",)]
)
def test_what_is_not_in_doubt_is_not_repeated(ends):
    """Nothing is repeated if there was no effect, or no other possible cause."""
    assert attribute(played(*ends)) == ([], [], ())


@pytest.mark.parametrize("alone", ["CRASH", "SILENT"])
def test_an_effect_that_a_flip_has_alone_is_its_own(alone):
    """An effect is attributed to a flip that is at least as bad on a new system."""
    found, repeated, _ = attribute(played("MASKED", "CRASH"), t1=alone)
    assert (found, repeated) == ([("1", alone)], [("1", 0.0)])


def test_an_effect_that_could_not_be_repeated_stays_with_a_doubt():
    """It was seen, so it counts, and the record says that its cause is not certain."""
    found, _, (last,) = attribute(played("MASKED", "CRASH"), t1="INVALID")
    assert found == [("1", "CRASH")]
    assert last.unattributed[0].startswith("an earlier flip may be the cause")


def test_a_flip_that_was_detected_can_be_to_blame():
    """A service logs a bad message, and crashes during a later trial. A flip that is only detected again is cleared."""
    found, _, _ = attribute(played("DETECTED", "DETECTED", "CRASH"), t0="CRASH", t1="DETECTED")
    assert found == [("0", "CRASH"), ("2", "MASKED")]


def test_the_last_flip_that_does_the_damage_alone_is_to_blame():
    """Suspects, excluding controls, are replayed newest first, each up to the time when the damage was seen."""
    found, repeated, _ = attribute(played("MASKED", "MASKED", "masked", "MASKED", "CRASH"), t0="CRASH", t1="HANG")
    assert found == [("1", "HANG"), ("4", "MASKED")]
    assert repeated == [("4", 0.0), ("3", 6.0), ("1", 12.0)]


def test_damage_that_no_flip_does_alone_is_written_down():
    """The flip that was blamed first is harmless, and its record says what happened."""
    found, _, (last,) = attribute(played("MASKED", "DETECTED"), t0="INVALID")
    assert found == [("1", "MASKED")]
    assert last.unattributed == ("DETECTED (it was seen), but only on a system that other trials had used",)
