"""`follow` compares the output of `state` commands as rows."""

import json
from types import SimpleNamespace

import pytest

from straybit.apps.follow.evidence.states import compare_states


def changes_after(*outputs):
    """Compare the last output with the others, which are those of baseline runs."""
    *baseline, last = (SimpleNamespace(states={"db": output}) for output in outputs)
    memory = SimpleNamespace(
        baseline=SimpleNamespace(observations=baseline, is_reset=False),
        states=baseline[-1].states,
        clean=baseline[-1],
        known_amounts=set(),
    )
    return compare_states(memory, last.states, "apple")


@pytest.mark.parametrize(("stock", "unusual"), [(91, []), (87, ["db"])])
def test_an_additive_column_must_move_as_usual(stock, unusual):
    """No word is missing, but the stock fell by 7 instead of 3."""
    outputs = (f"stock|{number}" for number in (100, 97, 94, stock))
    assert changes_after(*outputs).unusual == unusual


def test_rows_in_one_line_of_json_are_counted():
    """Such a state never gains a line."""
    outputs = (json.dumps([{"id": id_} for id_ in range(count)]) for count in (1, 2, 3, 5))
    changes = changes_after(*outputs)
    assert changes.grown == changes.overgrown == ["db"]


def test_a_time_is_no_constant():
    """All baseline runs may fall into one second."""
    lines = [f"{id_}|apple|09:00:0{second}\n" for id_, second in enumerate((1, 1, 1, 2))]
    assert not changes_after(*("".join(lines[:count]) for count in range(1, 5))).unusual
