"""Comparing two maps: regressions come first, and only bits that both maps tried count."""

import msgspec
import pytest
from campaign_samples import AIMED, MESSAGE, PLAN, SETUP, field, played, replace

from straybit.search.campaign.diff import FieldChange, MapError, compare, newly_dangerous, read_map
from straybit.search.campaign.map import draw_map
from straybit.search.campaign.map_page import write_map
from straybit.search.campaign.space import Margin, census, sample
from straybit.search.campaign.spec import MessageSelector


def drawn(ends, plan=PLAN):
    return draw_map(plan, played(plan, ends), backend="sim")


def test_what_got_worse_is_told_by_field():
    """The result is +64 dangerous bits in `version`, regardless of the field's owner."""
    found = compare(drawn({}), drawn({"gossip-1.version": "SPREAD"}))
    assert [str(change) for change in found.changes] == ["+64 dangerous bits in `version`"]
    assert found.worse
    assert found.changes[0].bits[0] == "+gossip-1.version/0"


def test_what_got_better_is_no_reason_to_fail():
    """In the other direction, nothing gets worse."""
    found = compare(
        drawn({"gossip-1.version": "SPREAD"}), drawn({("gossip-1.version", 3): "SPREAD"})
    )
    assert [str(change) for change in found.changes] == ["-63 dangerous bits in `version`"]
    assert not found.worse


def test_worse_and_better_in_one_field_are_both_told():
    """A bit that became safe does not hide one that became dangerous."""
    found = compare(drawn({("type", 1): "CRASH"}), drawn({("type", 2): "HANG"}))
    assert str(found.changes[0]) == "+1 and -1 dangerous bits in `type`"
    assert str(FieldChange("type", 2, 1, ())) == "+2 and -1 dangerous bits in `type`"
    assert str(FieldChange("type", 0, 1, ())) == "-1 dangerous bit in `type`"
    assert found.worse


def test_each_field_has_its_own_bits():
    """One bit that got worse is enough to fail."""
    old, new = (
        {("type", 1): "CRASH", ("length", 0): "HANG"},
        {("type", 2): "HANG", ("gossip-1.load", 5): "SILENT"},
    )
    found = compare(drawn(old), drawn(new))
    assert {change.field: (change.more, change.less, change.bits) for change in found.changes} == {
        "type": (1, 1, ("+type/2", "-type/1")),
        "length": (0, 1, ("-length/0",)),
        "load": (1, 0, ("+gossip-1.load/5",)),
    }
    assert found.worse


def test_another_kind_of_danger_is_no_change():
    """A bit that went from SILENT to SPREAD was already dangerous."""
    assert compare(drawn({"type": "SILENT"}), drawn({"type": "SPREAD"})).changes == ()


def test_bits_that_one_map_did_not_try_prove_nothing():
    """In a comparison with a sample, only the sample's bits count."""
    plan = sample(MESSAGE, SETUP, Margin(), size=20)
    found = compare(drawn({}, plan), drawn({"gossip-1.version": "SPREAD"}))
    assert found.changes[0].more == plan.drawn["gossip-1.version"]
    assert found.partial == (
        "old is partial: it tried 20 of 128 bits, and only those that both tried are compared",
    )
    assert compare(drawn({}), drawn({})).partial == ()


def test_a_field_that_is_new_counts_in_full():
    """All dangerous bits of a new field count."""
    grown = replace(MESSAGE, length=17, fields=(*MESSAGE.fields, field("gossip-1.mood", 16, 1)))
    found = compare(drawn({}), drawn({"gossip-1.mood": "SPREAD"}, census(grown, SETUP)))
    assert str(found.changes[0]) == "+8 dangerous bits in `mood`"


def test_maps_of_different_kinds_are_not_compared():
    """The map of a digest message cannot be compared with that of a state message."""
    other = replace(MESSAGE, aimed=MessageSelector.parse("gossip-1:gossip-2/digest"))
    with pytest.raises(MapError, match="different kinds of message"):
        compare(drawn({}), drawn({}, census(other, SETUP)))
    assert AIMED.kind == "state"


def test_without_a_baseline_every_dangerous_bit_is_new():
    """With a baseline, only the bits that are not dangerous in it are new."""
    new = drawn({"type": "SILENT"})
    assert len(newly_dangerous(None, new)) == 8
    assert newly_dangerous(drawn({("type", 0): "HANG"}), new) == {
        ("type", bit) for bit in range(1, 8)
    }


def test_a_baseline_says_nothing_of_bits_that_it_did_not_try():
    """They may have been dangerous before, so they do not count as new."""
    early = draw_map(PLAN, played(PLAN, {"type": "SILENT"})[:40], backend="sim")
    assert newly_dangerous(early, drawn({"type": "SILENT"})) == frozenset()


def test_a_map_is_read_from_its_folder_or_refused_in_a_line(tmp_path):
    """A map that is missing, truncated or of another schema is reported in one line."""
    with pytest.raises(MapError, match="cannot be read"):
        read_map(tmp_path)
    write_map(drawn({}), tmp_path)
    assert read_map(tmp_path) == read_map(tmp_path / "map.json") == drawn({})
    whole = (tmp_path / "map.json").read_bytes()
    (tmp_path / "map.json").write_bytes(whole[:100])
    with pytest.raises(MapError, match="is not a map"):
        read_map(tmp_path)
    (tmp_path / "map.json").write_bytes(
        msgspec.json.encode({**msgspec.json.decode(whole), "schema": 7})
    )
    with pytest.raises(MapError, match="schema 7, and this straybit reads 1"):
        read_map(tmp_path)
