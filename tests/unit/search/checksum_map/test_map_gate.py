"""The exit code of a map, and its baseline."""

import pytest

from straybit.journal.result import exit_code, fold
from straybit.search.checksum_map.gate import conclude, read_baseline, update_baseline
from straybit.search.checksum_map.verdicts import PlaceRow, PlaceVerdict

HOLE, UNKNOWN, UNTRIED, SAFE = PlaceVerdict


def rows(verdicts, **more):
    empty = {"roles": (), "medium": "", "where": "", "what": "", "why": ""}
    return [PlaceRow(name=name, verdict=one, **empty, **more) for name, one in verdicts.items()]


@pytest.mark.parametrize(
    ("baseline", "now", "code"),
    [
        ({}, {"a": SAFE, "b": UNKNOWN}, 0),
        ({}, {"a": HOLE}, 1),
        ({}, {"a": UNTRIED}, 2),
        ({"a": HOLE}, {"a": HOLE}, 0),
        ({"a": HOLE}, {"a": HOLE, "b": HOLE}, 1),
        ({"a": UNKNOWN}, {"a": HOLE}, 1),
        ({"a": SAFE}, {"a": UNKNOWN}, 1),
        ({"a": SAFE, "b": SAFE}, {"a": SAFE}, 0),
        ({"a": SAFE}, {"b": UNKNOWN}, 2),
    ],
)
def test_a_new_hole_or_a_lost_checksum_fails(baseline, now, code):
    """A run that has tried too little has no verdict."""
    assert exit_code(fold(conclude(rows(now), baseline)).verdict) == code


def test_an_open_row_rules_out_an_all_clear():
    """Its flips did harm, or were cut short."""
    assert exit_code(fold(conclude(rows({"a": UNKNOWN}, is_open=True), {})).verdict) == 2


def test_a_baseline_keeps_what_a_run_did_not_see(tmp_path):
    """It gains new places and new checksums, and also opens after Windows has saved it."""
    path = tmp_path / "new" / "baseline.json"
    old = {"unseen": SAFE, "untried": SAFE, "quiet": HOLE, "fixed": HOLE}
    update_baseline(
        path, old, rows({"untried": UNTRIED, "quiet": UNKNOWN, "fixed": SAFE, "new": SAFE})
    )
    path.write_text(path.read_text(), encoding="utf-16")
    assert read_baseline(path) == old | {"fixed": SAFE, "new": SAFE}


def test_another_file_is_no_baseline(tmp_path):
    """It is refused, so that it is not overwritten."""
    path = tmp_path / "result.json"
    path.write_text('{"schema": 1}')
    with pytest.raises(ValueError, match="is not a baseline"):
        read_baseline(path)
