"""The baseline run: a plan whose first trial is not steady without its fault proves nothing."""

import msgspec
import pytest
from campaign_samples import MESSAGE, PLAN, one

from straybit.backends import BackendError
from straybit.search.campaign.conduct import play_baseline_runs
from straybit.search.campaign.space import census
from straybit.search.campaign.spec import Setup
from straybit_faults.flip import Flip
from straybit_faults.receipt import Receipt

RECEIPT = Receipt(flip=PLAN.flips[0], link="gossip-1:gossip-2", direction="up", crc=MESSAGE.crc)


class Lanes:
    """Plays controls that end MASKED, with `changes` applied to the first and the second."""

    def __init__(self, *changes):
        self.changes = changes or ({}, {})
        self.specs = []

    def run(self, _, specs):
        for spec, change in zip(specs, self.changes, strict=True):
            self.specs.append(spec)
            trial = one(spec, {}, receipts=(RECEIPT,), why="all quiet", requests=6)
            yield (msgspec.structs.replace(trial, **change),)


def test_it_is_the_plans_first_flip_as_a_control_twice():
    """The baseline run has the same message and setup, and changes no bit."""
    lanes = Lanes()
    play_baseline_runs(PLAN, lanes, "sim")
    assert [spec.id for spec in lanes.specs] == ["baseline-1", "baseline-2"]
    for spec in lanes.specs:
        assert (spec.flips, spec.setup) == (PLAN.flips[:1], PLAN.setup)
        assert Flip.parse(*spec.flips).control


def test_the_messages_of_a_target_may_vary():
    """For example, a target's messages may contain the time."""
    other = (msgspec.structs.replace(RECEIPT, crc="deadbeef"),)
    plan = census(MESSAGE, Setup(target="shop:Shop"))
    play_baseline_runs(plan, Lanes({"receipts": other}, {}), "process")


@pytest.mark.parametrize(
    ("change", "says"),
    [
        ({"outcome": "DETECTED"}, 'without a fault its outcome was "detected", all quiet'),
        ({"outcome": "INVALID"}, 'without a fault its outcome was "no verdict"'),
        ({"requests_lost": 1}, "without a fault it lost 1 request legs"),
        (
            {"receipts": (msgspec.structs.replace(RECEIPT, crc="deadbeef"),)},
            r"another message \(deadbeef\) than was",
        ),
    ],
)
def test_what_is_not_steady_ends_the_campaign(change, says):
    """Either of the two runs can fail this check, on any backend."""
    change = {
        name: type(getattr(one(PLAN.trials()[0], {}), name))(value)
        for name, value in change.items()
    }
    for changes in ((change, {}), ({}, change)):
        with pytest.raises(BackendError, match=says):
            play_baseline_runs(PLAN, Lanes(*changes), "process")


def test_two_runs_of_one_seed_are_the_same_in_the_simulator_alone():
    """Two runs must be identical in virtual time, but not with real processes."""
    changes = ({}, {"reached": ("gossip-3",)})
    play_baseline_runs(PLAN, Lanes(*changes), "process")
    with pytest.raises(BackendError, match="two baseline runs with the same seed differ"):
        play_baseline_runs(PLAN, Lanes(*changes), "sim")
