"""What a server may hold after a series of writes."""

from unittest.mock import Mock

import pytest

from straybit.search.systems.history import History, StoredValue, compare_stamps

WRITES = [("a", "1"), ("b", "1"), ("b", "2"), ("a", None), ("c", "1")]
HISTORY = History()
for write in WRITES:
    BEFORE_LAST = HISTORY.ledger.mark()
    HISTORY.record(*write, Mock())


def held(**values):
    return {key: StoredValue(value) for key, value in values.items() if value is not None}


@pytest.mark.parametrize("applied", range(len(WRITES) + 1))
def test_a_server_that_is_late_is_not_wrong(applied):
    contents = held(**dict(WRITES[:applied]))
    assert HISTORY.compare(contents) == {}
    assert (HISTORY.position(contents) > BEFORE_LAST) == (applied == len(WRITES))


@pytest.mark.parametrize(
    ("contents", "wrong"),
    [
        (held(b="3", c="1"), {"b": "3 instead of 2"}),
        (held(b="1", c="1"), {"b": "1 instead of 2"}),
        (held(c="1"), {"b": "nothing instead of 2"}),
        (held(a="1", b="2", c="1"), {"a": "1 instead of nothing"}),
        (held(e="\x1b"), {"e": "'\\x1b' instead of nothing"}),
    ],
    ids=["changed", "lost update", "lost write", "lost delete", "invented"],
)
def test_a_server_that_skipped_or_changed_a_write_is_wrong(contents, wrong):
    assert HISTORY.compare(contents) == wrong


@pytest.mark.parametrize(("value", "is_wrong"), [(None, False), ("1", False), ("9", True)])
def test_a_write_without_an_answer_may_or_may_not_be_there(value, is_wrong):
    history = History()
    with pytest.raises(TimeoutError):
        history.record("a", "1", Mock(side_effect=TimeoutError))
    history.record("b", "1", Mock())
    assert bool(history.compare(held(a=value, b="1"))) == is_wrong


def test_only_the_server_whose_stamp_differs_from_most_is_wrong():
    usual, odd = {"a": StoredValue("1", "revision 2")}, {"a": StoredValue("1", "revision 3")}
    assert compare_stamps(odd, [odd, usual, usual]) == {
        "a": "1 with revision 3 instead of revision 2"
    }
    assert (
        compare_stamps(usual, [odd, usual, usual]) == compare_stamps(usual, [odd, usual, {}]) == {}
    )
