"""What explains a loss, and how much of it."""

import math

import pytest

from straybit.chaos.history.survey import Dataset
from straybit.stores.own_data.buckets import add_up
from straybit.stores.own_data.comparison import Comparison
from straybit.stores.own_data.contents import Contents, Edits, Item
from straybit.stores.own_data.explanation import Explainer, count_during_trial
from straybit.stores.own_data.habits import Habits
from straybit.stores.own_data.reading import Reading

TABLE = Dataset("table", "orders")
SAMPLE_SIZE = 100


def reading(keys, at=0.0, *, changed=()):
    """A table of more than `SAMPLE_SIZE` rows has buckets."""
    values = {key: f"{key} {key in changed}" for key in sorted(keys)}
    items = {key: Item(values[key]) for key in list(values)[:SAMPLE_SIZE]}
    pairs = ((str(key).encode(), value.encode()) for key, value in values.items())
    is_sample = len(values) > SAMPLE_SIZE
    buckets = add_up(pairs, count=1024, timeout_s=math.inf) if is_sample else None
    contents = Contents(items=items, size=len(values), is_sample=is_sample, buckets=buckets)
    return Reading(at, parts={"a": {"": contents}})


def explain(before, *later, at_rest=(), counted=None):
    """The readings are a second apart, but the trial takes 30 s."""
    habits = Habits()
    for keys in at_rest:
        habits.add(reading(keys, -1.0), reading(before))
    comparison, explainer = Comparison(TABLE, reading(before)), Explainer(habits, 0.0)
    for at, keys in enumerate(later, 30):
        explainer.add(now := reading(keys, at))
        change = comparison.add(now, restarted="a")
    return explainer.explain(change, requested=Edits(), counted=counted)


def test_a_count_explains_only_as_many_rows():
    """One deletion does not excuse the loss of ten."""
    assert explain(range(50), range(49), counted=Edits(removed=1)).is_counted
    assert not explain(range(50), range(40), counted=Edits(removed=1)).is_counted
    assert not explain(range(50), range(49), counted=Edits(updated=9)).is_counted


def test_a_queue_may_run_empty_but_a_table_that_only_turns_over_may_not():
    """Both lose a row each second without a fault."""
    assert explain(range(1, 50), [], at_rest=[range(50)]).is_routine
    assert explain(range(1, 50), range(20, 60), at_rest=[range(49)]).is_explained
    assert not explain(range(1, 50), [], at_rest=[range(49)]).is_explained


def test_a_slow_turnover_does_not_explain_a_large_loss():
    """The trial may lose ten times what the rate predicts."""
    assert not explain(range(1, 5000), range(1, 4000), at_rest=[range(4999)]).is_explained


def test_a_loss_that_goes_on_after_the_recovery_is_a_habit():
    """A single late step may still be the fault's."""
    assert explain(range(50), range(5, 50), range(6, 50), range(7, 50)).is_explained
    assert not explain(range(50), range(5, 50), range(9, 50), range(9, 50)).is_explained


@pytest.mark.parametrize(("restarted", "removed"), [("", 2), ("a", 12)])
def test_the_counts_from_before_a_trial_matter_only_after_a_restart(restarted, removed):
    """The restart has taken the counts of the trial's first seconds."""
    before, after = {"a": Edits(removed=5)}, {"a": Edits(removed=7)}
    assert count_during_trial(before, after, restarted=restarted).removed == removed


OLD = range(0, 20_000, 2)


@pytest.mark.parametrize(
    ("keys", "changed", "differences"),
    [
        pytest.param(OLD, (), (False, False), id="the same"),
        pytest.param([*OLD, *range(1, 200, 2)], (), (False, False), id="pushed out of the sample"),
        pytest.param([*OLD[:-100], *range(1, 400, 2)], (), (True, False), id="hidden by new rows"),
        pytest.param([*OLD[:-1], 1], (), (True, False), id="one for another"),
        pytest.param(OLD, (19_998,), (False, True), id="one value"),
    ],
)
def test_a_large_table_is_compared_whole(keys, changed, differences):
    """No difference shows in the count, or in the first rows."""
    change = Comparison(TABLE, reading(OLD)).add(reading(keys, changed=changed), restarted="a")
    assert (bool(change.lost), bool(change.changed)) == differences
    assert (change.compared, change.is_sample) == (len(OLD), False)


def test_a_table_that_has_doubled_counts_as_sampled():
    """The new rows could hide a loss in almost any bucket."""
    assert Comparison(TABLE, reading(OLD)).add(reading(range(20_000)), restarted="a").is_sample


def test_a_restore_owes_the_buckets_that_were_at_rest():
    """The row that has changed around the backup may have either value."""
    comparison = Comparison(TABLE, reading(OLD))
    comparison.keep_resting(reading(OLD, changed=[9000]))
    assert not comparison.add(reading(OLD, changed=[9000]), restarted="a").has_loss
    assert comparison.add(reading(OLD, changed=[9002]), restarted="a").changed == 1
