"""Budgets as text."""

import pytest

from straybit.chaos.trial.budgets import BUDGETS, budgets_with, format_budgets, parse_budget


@pytest.mark.parametrize(
    ("text", "value"),
    [("recovered=5s", 5.0), ("detected=800ms", 0.8), ("staged=20", 20.0), ("detected=0.5s", 0.5)],
)
def test_a_budget_has_a_name_and_seconds(text, value):
    """A budget is in seconds by default, and may be given in milliseconds."""
    assert parse_budget(text) == (text.split("=")[0], value)


@pytest.mark.parametrize(
    "text", ["", "recovered", "recovered=", "recovered=-1", "recovered=5d", "lunch=5s", "=5"]
)
def test_anything_else_is_refused(text):
    """A budget that cannot be read is an error that shows the form."""
    with pytest.raises(ValueError, match="as recovered=5s"):
        parse_budget(text)


@pytest.mark.parametrize("text", ["recovered=0", "detected=0ms", "staged=0.0s"])
def test_no_time_at_all_is_refused(text):
    """A budget of zero is refused, since the run could only fail."""
    with pytest.raises(ValueError, match="must be more than 0"):
        parse_budget(text)


def test_those_not_named_keep_their_defaults():
    """One budget can be set and the others stay."""
    assert budgets_with() == {"detected": 2.0, "recovered": 5.0, "staged": 15.0}
    assert budgets_with(["recovered=1s"]) == {**BUDGETS, "recovered": 1.0}
    assert budgets_with({"detected": 3.0}) == {**BUDGETS, "detected": 3.0}
    with pytest.raises(
        ValueError, match="unknown budget lunch; choose from detected, recovered, staged"
    ):
        budgets_with({"lunch": 1.0})


@pytest.mark.parametrize("seconds", [0.00005, 0.5, 1234.567, 1e6])
def test_a_budget_in_a_command_is_read_back_unchanged(seconds):
    """It has no exponent and is not rounded. Defaults are left out."""
    assert [*map(parse_budget, format_budgets({**BUDGETS, "staged": seconds}))] == [
        ("staged", seconds)
    ]


def test_a_duration_without_a_name_sets_all_budgets():
    """A later budget with a name overrides it."""
    assert budgets_with(["10ms", "staged=1s"]) == {"detected": 0.01, "recovered": 0.01, "staged": 1}
