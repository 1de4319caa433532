"""What `state` prints may have ids and times."""

import pytest

from straybit.chaos.errors import TargetError
from straybit.engine.state.lines import BaselineLines

ROW = "{}|{}|3|2026-12-{} 09:00:{}+00\n"


@pytest.mark.parametrize(
    ("text", "is_usual"),
    [
        (ROW.format(10, "19.99", 26, "07.25"), True),
        (ROW.format(10, "99.99", 25, "01"), False),
        (ROW.format(10, "19.99", 25, "01").replace("|3|", "|7|"), False),
        (ROW.format(10, "19.99", 25, "01") * 2, False),
        ("", False),
    ],
)
def test_everything_but_ids_and_times_is_compared(text, is_usual):
    """A time is left out even if both runs were in the same second."""
    usual = BaselineLines(
        ROW.format(8, "19.99", 25, "01"), ROW.format(9, "19.99", 25, "01"), is_reset=True
    )
    assert (usual.count(text) == usual.lines) is is_usual


def test_lines_in_another_order_are_not_taken_for_ids():
    """Lines that only change their order are not mistaken for ids,
    so both amounts are still compared.
    """
    usual = BaselineLines("1999\n2450", "2450\n1999", is_reset=True)
    assert usual.count("2450\n9999") != usual.lines


def test_a_line_end_that_became_another_character_is_seen():
    """One flipped bit turns a line feed into a vertical tab,
    at which Python splits lines as well.
    """
    usual = BaselineLines("a\nb\r\n", "a\nb\r\n", is_reset=True)
    assert usual.count("a\x0bb\r\n") != usual.lines == {"a": 1, "b": 1}


@pytest.mark.parametrize(
    ("before", "after", "is_reset"),
    [
        ("1999", "3998", False),
        ("19.99", "39.98", True),
        ("7|a", "8|b", True),
        ("7", "7\n8", True),
        ("1999", "3998", True),
    ],
)
def test_other_differences_are_refused(before, after, is_reset):
    """Other differences are refused, and so is a line of which nothing would be compared."""
    with pytest.raises(TargetError, match="prints different output"):
        BaselineLines(before, after, is_reset=is_reset)


def test_amounts_are_compared_in_rows_with_random_ids_and_order():
    """Rows are paired by their cells, so an amount does not look like an id."""

    def rows(*cells):
        return "".join(f"order|{digit * 32}|{cents}\n" for digit, cents in cells)

    before, after = rows(("a", 1999), ("b", 2450)), rows(("c", 2450), ("d", 1999))
    usual = BaselineLines(before, after, is_reset=True)
    assert usual.count(rows(("e", 1999), ("f", 2450))) == usual.lines
    assert usual.count(rows(("e", 9999), ("f", 2450))) != usual.lines


def test_many_lines_with_times_are_learned():
    """Trying every pattern on every line would take hours, far beyond the limit of a test."""
    text = "".join(f"object {number} 09:00:01\n" for number in range(10_000))
    usual = BaselineLines(text, text, is_reset=True)
    later = text.replace(":01", ":02").replace("object 7 ", "object 70000 ")
    assert usual.lines - usual.count(later) == {"object 7 *": 1}
