"""The rows in the output of a `state` command."""

import pytest

from straybit.engine.state.readers.command import changes_in_output


def changes(before, after):
    rows = changes_in_output("db", before, after)
    return [(row.table, row.key, row.before, row.after) for row in rows]


@pytest.mark.parametrize("separator", ["|", " | ", "\t", ",", "  "])
def test_a_number_that_changes_is_an_update(separator):
    """The label is the table, and the cells that stay are the key."""
    before, after = (separator.join(["account", "ann", sum]) for sum in ("5000000000", "-1.50"))
    assert changes(before, after) == [
        ("account", "account|ann", {"2": "ann", "3": "5000000000"}, {"2": "ann", "3": "-1.50"})
    ]


def test_rows_of_numbers_are_paired_by_their_first_cells():
    """Two accounts that swap their balances keep their ids."""
    assert changes("1|10\n2|20", "2|10\n1|20") == [
        ("", "1", {"1": "1", "2": "10"}, {"1": "1", "2": "20"}),
        ("", "2", {"1": "2", "2": "20"}, {"1": "2", "2": "10"}),
    ]


def test_bare_numbers_are_paired_by_their_order():
    """A counter that reaches the former value of another one is not mistaken for it."""
    assert changes("5\n6", "6\n7") == [
        ("", "#1", {"1": "5"}, {"1": "6"}),
        ("", "#2", {"1": "6"}, {"1": "7"}),
    ]


def test_other_lines_are_added_and_removed():
    """Copies count, order does not, and a digit in a word is no number."""
    assert changes("a1\nb\nc", "c\nb\nb\na2") == [
        ("", "", {"1": "a1"}, None),
        ("", "", None, {"1": "b"}),
        ("", "", None, {"1": "a2"}),
    ]


@pytest.mark.parametrize(
    ("before", "after", "table", "cells"),
    [
        ("", '{"sum": 9.90}', "", {"sum": "9.90"}),
        ('{"sum": 9.90}', '{"sum": 9.90}\n{"sum": 9.90}', "", {"sum": "9.90"}),
        ('[{"sum": 9.90}]', '[\n{"sum": 9.90},\n{"sum": 9.90}\n]', "", {"sum": "9.90"}),
        ('{"orders": []}', '{"orders": [{"sum": 9.90}]}', "orders", {"sum": "9.90"}),
        ('{"orders": {}}', '{"orders": {"7": {"a": true}}}', "orders", {"#": "7", "a": "true"}),
        ("", 'orders {"a": "b|c", "d": 1}', "orders", {"2.a": "b|c", "2.d": "1"}),
    ],
)
def test_json_has_named_columns(before, after, table, cells):
    """One more object is one more row, however the objects are wrapped."""
    assert changes(before, after) == [(table, "", None, cells)]
