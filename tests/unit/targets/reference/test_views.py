"""Disagreements between a view and the originated values, as text."""

import pytest

from straybit.targets.reference.beliefs import Announcement, Entry, disagreements

TRUTH = {"gossip-1": Announcement(1, 1, 7, 4), "gossip-2": Announcement(2, 1, 7, 4)}
GOOD = {"gossip-1": Entry(1, 1, 0, 7, 4), "gossip-2": Entry(2, 1, 9, 7, 2)}


def view(**entries):
    return {**GOOD, **{k.replace("_", "-"): v for k, v in entries.items()}}


def test_a_correct_view_has_no_disagreements():
    """Load and older versions do not count as disagreements."""
    assert disagreements("gossip-1", view(), TRUTH) == ()


@pytest.mark.parametrize(
    ("entry", "said"),
    [
        (Entry(3, 1, 0, 7, 1), "gossip-1's view has gossip-2.address = 3"),
        (Entry(2, 9, 0, 7, 1), "gossip-1's view has gossip-2.status = 9"),
        (Entry(2, 1, 0, 8, 1), "gossip-1's view has gossip-2.generation = 8"),
    ],
)
def test_value_nobody_originated_is_named(entry, said):
    """A wrong address, status or generation is named with holder, owner and value."""
    (line,) = disagreements("gossip-1", view(gossip_2=entry), TRUTH)
    assert line.startswith(said)


def test_missing_and_strange_members_are_named():
    """A missing member and an unknown member are both disagreements."""
    stranger = {"gossip-1": GOOD["gossip-1"], "gossip-x": GOOD["gossip-2"]}
    lines = disagreements("gossip-1", stranger, TRUTH)
    assert "gossip-1's view lacks gossip-2" in lines
    assert any("gossip-x" in line for line in lines)


def test_a_version_from_the_future_is_named():
    """A version beyond its owner's heartbeats is a disagreement like any other."""
    assert len(disagreements("gossip-1", view(gossip_2=Entry(2, 1, 0, 7, 5)), TRUTH)) == 1


def test_what_an_owner_no_longer_says_is_named():
    """A view is compared with the owner's current values,
    so earlier ones are reported as outdated.
    """
    returned = {**TRUTH, "gossip-2": Announcement(2, 1, 8, 4, frozenset({(7, 1), (7, 254)}))}
    (line,) = disagreements("gossip-1", view(), returned)
    assert "gossip-2.generation = 7" in line
