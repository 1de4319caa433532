"""The notes about ids in a failure."""

from straybit.chaos.workload.values import make_key, value_of
from straybit.report.ids import explain_ids


def test_an_id_is_explained_once_where_it_first_appears():
    """Other lines stay as they are."""
    key = make_key(7, 1)
    lines = ["1/2 are up", f"lost {value_of(key).decode()}", key, "flip: 3/a:b/up/toxic/bitflip"]
    first, second, about_data, third, fourth, about_flips = explain_ids(lines)
    assert [first, second, third, fourth] == lines
    assert "a value that straybit wrote" in about_data
    assert "CALLER:CALLEE" in about_flips
