"""Which edits of one value count as kept."""

import pytest

from straybit.targets.compose.writes.edits import EditHistory


def play(steps):
    """`a>b` sends b while the page shows a, and `a>b?` gets no acknowledgement."""
    history = EditHistory()
    for step in steps.split():
        shown, _, key = step.partition(">")
        history.send(key.rstrip("?"), shown=shown)
        if not key.endswith("?"):
            history.acknowledge(key)
    return history


@pytest.mark.parametrize(
    ("steps", "shown", "kept"),
    [
        (">a a>b b>c", "c", "abc"),
        (">a a>b b>c", "abc", "abc"),
        (">a a>b b>c?", "c", "ab"),
        (">a a>b b>c?", "b", "ab"),
        (">a a>b? a>c", "b", "ac"),
        (">a a>b >c?", "b", "ab"),
    ],
    ids=["last", "history", "later", "refused", "overtaken", "out of reach"],
)
def test_the_last_acknowledged_edit_or_a_later_one_keeps_all(steps, shown, kept):
    """A request that got no answer may take effect at any time."""
    assert play(steps).find_kept(shown) == set(kept)


@pytest.mark.parametrize(
    ("steps", "shown", "kept"),
    [
        (">a a>b b>c", "a", "a"),
        (">a a>b b>c?", "", ""),
        (">a a>b b>c a>d", "d", "ad"),
        (">a a>b >c c>d", "d", "cd"),
        (">a a>b >c?", "c", ""),
        (">a a>b? b>c", "b", "a"),
        (">a", "z", ""),
    ],
    ids=["older", "empty", "hidden", "hidden empty", "hidden by refused", "seen before", "foreign"],
)
def test_an_older_or_empty_value_is_a_loss_that_no_later_edit_hides(steps, shown, kept):
    """The workload goes on editing after a fault."""
    assert play(steps).find_kept(shown) == set(kept)
