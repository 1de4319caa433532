"""What the oracle calls wrong."""

import msgspec
import pytest

from straybit.targets.reference.beliefs import (
    Announcement,
    Entry,
    Oracle,
    WrongValue,
    is_permanent,
    wrong_values,
)

TRUTH = Announcement(address=10, status=1, generation=100, heartbeats=7)
ENTRY = Entry(address=10, status=1, load=3, generation=100, version=7)


def wrong(**changes):
    """What is wrong in a's view of b when b's entry there has these values."""
    views = {"a": {"b": msgspec.structs.replace(ENTRY, **changes)}}
    return wrong_values(views, {"b": TRUTH})


def test_only_a_version_that_everybody_holds_is_permanent():
    """Any other damage may still spread, or be overwritten."""
    services = ["a", "b"]
    versions = [WrongValue(holder, "b", "version", 99) for holder in services]
    statuses = [WrongValue(holder, "b", "status", 9) for holder in services]
    spreading = WrongValue("b", "a", "version", 99)
    assert is_permanent(versions, services)
    for values in ([], versions[:1], statuses, [*versions, *statuses], [*versions, spreading]):
        assert not is_permanent(values, services)


def test_what_the_owner_said_is_right():
    """A view is correct if it holds what the owner announced, or an older version."""
    assert wrong() == ()
    assert wrong(version=0) == ()


def test_load_is_not_compared():
    """Load is not compared, because it changes all the time."""
    assert wrong(load=65535) == ()


@pytest.mark.parametrize(
    ("field", "value"),
    [("address", 11), ("status", 3), ("generation", 101), ("generation", 99), ("version", 8)],
)
def test_a_value_never_originated_is_wrong(field, value):
    """Each compared field is wrong as soon as its owner never announced the value.

    A version when it is ahead.
    """
    assert wrong(**{field: value}) == (WrongValue("a", "b", field, value),)


def test_an_owner_that_repeats_a_foreign_value_is_wrong_too():
    """What an owner adopted about itself by merging stays wrong in its own view."""
    views = {"b": {"b": msgspec.structs.replace(ENTRY, address=11)}}
    assert wrong_values(views, {"b": TRUTH}) == (WrongValue("b", "b", "address", 11),)


def test_a_member_that_nobody_started_is_wrong():
    """An unknown member, as created by a flipped owner name,
    is a wrong value and hides no other.
    """
    views = {"a": {"ghost": ENTRY, "b": msgspec.structs.replace(ENTRY, version=8)}}
    assert wrong_values(views, {"b": TRUTH}) == (
        WrongValue("a", "b", "version", 8),
        WrongValue("a", "ghost", "owner", 0),
    )


@pytest.mark.parametrize(
    ("wrong", "text"),
    [
        (
            WrongValue("a", "b", "address", 0x0A010009),
            "a holds b.address = 10.1.0.9, which b never announced",
        ),
        (WrongValue("a", "b", "version", 9), "a holds b.version = 9, which b never announced"),
        (WrongValue("a", "ghost", "owner", 0), "a holds member ghost = one that does not exist"),
    ],
)
def test_a_wrong_value_in_words(wrong, text):
    """A wrong value is formatted readably, with addresses in their usual notation."""
    assert str(wrong) == text


def test_what_an_owner_said_earlier_is_outdated_and_not_wrong():
    """A status applies to its own generation only,
    so an earlier one is outdated rather than wrong.
    """
    oracle = Oracle(0.5)
    for said in (
        Announcement(10, 1, 100, 7),
        Announcement(10, 254, 100, 8),
        Announcement(10, 1, 101, 9),
    ):
        oracle.hear("b", said, at=1.0)
    for generation, status, fields in (
        (100, 1, []),
        (100, 254, []),
        (101, 1, []),
        (101, 254, ["status"]),
    ):
        views = {"a": {"b": Entry(10, status, 0, generation, 9)}}
        assert [each.field for each in wrong_values(views, oracle.said)] == fields
        outdated = wrong_values(views, oracle.said, outdated=True)
        assert bool(outdated) is ((generation, status) != (101, 1))


def test_an_owner_that_fell_silent_may_have_counted_on():
    """A silent owner is allowed one more heartbeat for each interval since it last answered,
    and no more.
    """
    oracle = Oracle(0.5)
    oracle.hear("b", Announcement(10, 1, 100, 7), at=1.0)
    assert oracle.allowing({"b"}, at=2.1)["b"].heartbeats == 7
    assert oracle.allowing((), at=1.0)["b"].heartbeats == 8
    assert oracle.allowing((), at=2.1)["b"].heartbeats == 10
