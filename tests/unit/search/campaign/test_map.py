"""The map: the summary of a campaign's trials, as text, drawing and JSON."""

import re
import xml.etree.ElementTree as ET
from random import Random

import msgspec
import pytest
from campaign_samples import FIELDS, MESSAGE, PLAN, SETUP, one, played, replace

from straybit.journal.records import TrialKind
from straybit.outcome import Outcome
from straybit.search.campaign.map import BitCell, Map, draw_map
from straybit.search.campaign.map_page import map_html, write_map
from straybit.search.campaign.map_words import headline, map_text, ranges
from straybit.search.campaign.space import Margin, census, sample

CAMPAIGNS = 150
ENDS = {"gossip-1.version": "SPREAD", "type": "DETECTED", ("gossip-1.version", 0): "MASKED"}


@pytest.fixture
def found():
    return draw_map(PLAN, played(PLAN, ENDS), backend="sim")


def drawn(found):
    """The drawing of the message on the map's page."""
    return re.search(r'<svg class="map".*?</svg>', map_html(found), re.DOTALL)[0]


def test_the_count_of_dangerous_bits_leads(found):
    """A census has an exact count and no interval."""
    assert (found.dangerous.count, found.dangerous.exact) == (63, True)
    assert headline(found).startswith("gossip-1:gossip-2/up/state/0: 63 of 128 bits are dangerous")
    assert found.complete


def test_what_never_happened_has_a_bound(found):
    """0 of 128 is at most 2.84%, not 0%."""
    assert found.intervals["HANG"] == (0.0, pytest.approx(0.0284, abs=1e-4))
    assert "hung              0, at most 2.84%" in map_text(found)


def test_a_cell_says_what_its_trial_saw():
    """Every bit of the page and of map.json comes from the record of its own trial."""
    seen = {
        "sticky": True,
        "survives_restart": True,
        "depth": 2,
        "blast_radius": 3,
        "half_life": 4,
        "by_luck": True,
    }
    trials = played(PLAN, {"type": "DETECTED"}, requests=6, requests_lost=2, **seen)
    found = draw_map(PLAN, trials, backend="sim")
    row = next(row for row in found.fields if row.name == "type")
    cell = row.cells[3]
    assert (cell.bit, cell.outcome, cell.by, cell.by_luck) == (3, "DETECTED", ("gossip-crc",), True)
    assert (cell.sticky, cell.survives_restart, cell.depth, cell.reached, cell.half_life) == (
        True,
        True,
        2,
        3,
        4,
    )
    assert (cell.legs, cell.lost) == (6, 2)
    assert cell.trial == next(t.id for t in trials if t.flips[0].endswith("/type/3"))
    assert (row.tried, row.sticky, row.takes_requests, row.uncaught, row.dangerous) == (
        8,
        8,
        8,
        8,
        0,
    )
    assert row.outcomes == {"DETECTED": 8}
    assert next(row.name for row in found.fields if row.bare == "version") == "gossip-1.version"
    assert found.intervals.keys() == found.outcomes.keys() == set(Outcome) - {Outcome.INVALID}
    assert (found.backend, found.nodes, found.seed, found.length, found.bits) == (
        "sim",
        3,
        3,
        16,
        128,
    )


def test_controls_and_invalid_trials_are_in_no_rate():
    """An INVALID flip is left out of the rates; a control with a detection is a false alarm."""
    trials = played(PLAN, {**ENDS, "gossip-1.load": "INVALID"})
    loud = next(n for n, trial in enumerate(trials) if trial.kind is TrialKind.CONTROL)
    trials[loud] = msgspec.structs.replace(
        trials[loud], outcome="DETECTED", detected_by=("gossip-crc",)
    )
    found = draw_map(PLAN, trials, backend="sim")
    assert (found.invalid, found.tried, found.controls) == (8, 120, 13)
    assert sum(found.outcomes.values()) == 120
    assert (found.detected.control_detected, found.detected.control_quiet) == (1, 12)
    assert "1 false alarms in 13" in map_text(found)


def test_injected_and_detected_make_a_two_by_two(found):
    """The eight bits of `type` were noticed, the others not."""
    two = found.detected
    assert (two.fault_detected, two.fault_missed, two.control_detected, two.control_quiet) == (
        8,
        120,
        0,
        13,
    )


def test_fields_stand_danger_first_with_every_bit(found):
    """The dangerous field is the first row, its highest bit the first letter."""
    lines = map_text(found).splitlines()
    at = next(n for n, line in enumerate(lines) if line.startswith("field"))
    assert lines[at + 1].split()[:3] == ["gossip-1.version", "payload", "63/64"]
    assert lines[at + 1].endswith(
        "SSSSSSSS SSSSSSSS SSSSSSSS SSSSSSSS SSSSSSSS SSSSSSSS SSSSSSSS SSSSSSS."
    )


def test_bits_that_ended_alike_are_one_stretch(found):
    """The text says `63..1 spread; 0 harmless` instead of 64 lines."""
    row = next(row for row in found.fields if row.name == "gossip-1.version")
    assert ranges(row.cells) == "63..1 spread; 0 harmless"


def test_a_sample_weighs_each_field_with_its_bits():
    """Where all of `version` is dangerous, the estimate is near its 64 bits,
    and within the interval.
    """
    plan = sample(MESSAGE, SETUP, Margin(), size=20)
    found = draw_map(plan, played(plan, {"gossip-1.version": "SPREAD"}), backend="sim")
    assert not found.dangerous.exact
    assert found.dangerous.count == pytest.approx(64, abs=0.1)
    assert 30 < found.dangerous.low < 64 < found.dangerous.high < 100


def test_a_field_with_more_than_its_share_does_not_count_double():
    """One draw of one bit in a field of 8 stands for 8 bits, not for a fifth of the sample."""
    plan = sample(MESSAGE, SETUP, Margin(), size=10)
    only = {"type": "SILENT"}
    found = draw_map(plan, played(plan, only), backend="sim")
    assert found.dangerous.count == pytest.approx(8, abs=0.1)


@pytest.fixture(scope="module")
def orders():
    """The flips of a census, in the order of each of many seeds."""
    return [census(MESSAGE, replace(SETUP, seed=seed)).flips for seed in range(CAMPAIGNS)]


@pytest.mark.parametrize("dangerous", [2, 12, 44])
def test_the_interval_of_a_campaign_that_ended_early_holds_the_truth(orders, dangerous):
    """Whether time or the first SPREAD ends it,
    the interval covers the true count in 95 of 100 campaigns.
    """
    ends = {("gossip-1.version", bit): "SPREAD" for bit in range(dangerous)}
    rng = Random(dangerous)
    held = {"time": 0, "first": 0, "third": 0}
    faults = {
        trial.flips[0]: trial for trial in played(PLAN, ends) if trial.kind is TrialKind.FAULT
    }
    control = one(PLAN.trials()[0], ends)
    for order in orders:
        trials = [faults.get(flip, control) for flip in order]
        spread = [n for n, trial in enumerate(trials, 1) if trial.outcome == "SPREAD"]
        stops = {
            "time": rng.randrange(1, len(trials)),
            "first": spread[0],
            "third": spread[min(2, dangerous - 1)],
        }
        for how, count in stops.items():
            found = draw_map(PLAN, trials[:count], backend="sim").dangerous
            held[how] += found.low <= dangerous <= found.high
            assert found.low <= found.count <= found.high
    assert min(held.values()) >= 0.93 * CAMPAIGNS, held


def test_what_was_seen_bounds_the_interval():
    """If nine of ten bits were tried,
    the tenth cannot lower the count or raise it by more than one.
    """
    trials = [t for t in played(PLAN, {"gossip-1.version": "SPREAD"}) if t.kind is TrialKind.FAULT][
        :-13
    ]
    seen = sum(trial.outcome == "SPREAD" for trial in trials)
    found = draw_map(PLAN, trials, backend="sim").dangerous
    assert (found.low, found.high) == (seen, seen + 13)
    assert not found.exact


def test_the_drawing_has_a_cell_for_every_bit_to_scale(found):
    """There are 128 cells, each in its field's frame and without overlaps;
    guard fields are highlighted.
    """
    tree = ET.fromstring(
        drawn(found).replace('class="map"', 'class="map" xmlns="http://www.w3.org/2000/svg"')
    )
    cells = [e for e in tree.iter() if "cell" in e.get("class", "").split()]
    places = {(e.get("x"), e.get("y")) for e in cells}
    assert len(cells) == len(places) == 128
    assert len([e for e in tree.iter() if e.get("class") == "frame guard"]) == 2
    assert len([e for e in cells if "o-spread" in e.get("class")]) == 63


def test_a_numbers_bit_0_is_in_its_last_byte():
    """The layout follows the wire:
    the masked bit 0 of `version` lies in byte 14, row 0 from below.
    """
    drawing = drawn(draw_map(PLAN, played(PLAN, ENDS), backend="sim"))
    place = r'</title><rect class="[^"]*" x="([0-9]+)" y="([0-9]+)"'
    cell = re.search(r"<title>gossip-1\.version bit 0: harmless[^<]*" + place, drawing)
    other = re.search(r"<title>gossip-1\.version bit 63: [^<]*" + place, drawing)
    assert int(cell[1]) - int(other[1]) == 7 * 24
    assert int(cell[2]) - int(other[2]) == 7 * 11


def test_the_page_is_one_file_that_says_the_count_first(found):
    """The page has no script or URL, has the count as its heading, and says what was not tested."""
    page = map_html(found)
    assert "<h1>63 of 128 bits are dangerous</h1>" in page
    assert "What was not tested" in page
    assert not re.search(r"<script|https?://|@import|url\(", page)
    assert page == map_html(found)


def test_a_map_written_is_a_map_read(found, tmp_path):
    """map.json contains the whole map."""
    write_map(found, tmp_path)
    written = (tmp_path / "map.json").read_bytes()
    assert msgspec.json.decode(written, type=Map) == found
    assert msgspec.json.decode(written)["schema"] == 1


def test_a_cell_leaves_out_what_did_not_happen():
    """A map of 100,000 bits stays small, and older maps can be read."""
    nothing = {
        "by": (),
        "by_luck": False,
        "sticky": False,
        "survives_restart": False,
        "depth": 0,
        "reached": 0,
    }
    cell = BitCell(
        bit=3, outcome=Outcome.MASKED, trial="t", half_life=None, legs=0, lost=0, **nothing
    )
    assert msgspec.json.encode(cell) == b'{"bit":3,"outcome":"MASKED","trial":"t"}'


def test_a_flip_by_offset_has_no_place_on_the_map():
    """It names no field. No campaign plans one."""
    trial = next(trial for trial in played(PLAN, ENDS) if trial.kind is TrialKind.FAULT)
    with pytest.raises(TypeError, match="1/a:b/up/at/0/1/2 names no field"):
        draw_map(PLAN, [replace(trial, flips=("1/a:b/up/at/0/1/2",))], backend="sim")


def test_without_a_valid_trial_every_bit_may_be_dangerous():
    """With no trials, or only INVALID ones, nothing is known."""
    for trials in ([], played(PLAN, dict.fromkeys(FIELDS, "INVALID"))):
        dangerous = draw_map(PLAN, trials, backend="sim").dangerous
        assert (dangerous.count, dangerous.low, dangerous.high, dangerous.exact) == (
            0,
            0,
            128,
            False,
        )


def test_only_the_last_trial_may_have_ended_a_campaign():
    """The last trial is not in the estimate; the dangerous bit before it is."""
    trials = [one(spec, {}) for spec in PLAN.trials()[:20]]
    trials[-2:] = [replace(trial, outcome=Outcome.SPREAD) for trial in trials[-2:]]
    assert draw_map(PLAN, trials, backend="sim").dangerous.count == round(128 / 17, 1)


def test_what_a_check_refuses_is_caught():
    """A detection by luck does not count as caught, and neither does a bit without any effect."""
    found = draw_map(
        PLAN,
        played(PLAN, {"type": "DETECTED"}, requests_lost=1),
        backend="sim",
        defended="all defences",
    )
    rows = {row.name: row for row in found.fields}
    assert (rows["type"].uncaught, rows["length"].uncaught, rows["type"].takes_requests) == (
        0,
        32,
        8,
    )
    assert found.defended == "all defences"
    quiet = draw_map(PLAN, played(PLAN, {}), backend="sim")
    assert {row.takes_requests for row in quiet.fields} == {0}


def test_the_map_of_some_fields_has_only_these():
    """Every trial counts towards a complete map, including INVALID ones."""
    plan = census(MESSAGE, SETUP, fields=("length", "type"))
    trials = played(plan, {("type", 1): "INVALID"})
    control = next(number for number, trial in enumerate(trials) if trial.kind is TrialKind.CONTROL)
    trials[control] = replace(trials[control], outcome=Outcome.INVALID)
    found = draw_map(plan, trials, backend="sim")
    assert [row.name for row in found.fields] == ["type", "length"]
    assert (found.invalid, found.controls, found.controls_invalid, found.complete) == (
        1,
        3,
        1,
        True,
    )


def test_the_text_of_a_map_is_written(found, tmp_path):
    """This is the text that `straybit campaign` prints."""
    write_map(found, tmp_path)
    assert (tmp_path / "map.txt").read_text() == map_text(found)


def test_a_map_of_half_a_campaign_says_so():
    """Bits that were not tried yet are blank, and the headline says that the map is incomplete."""
    trials = [one(spec, ENDS) for spec in PLAN.trials()[:20]]
    found = draw_map(PLAN, trials, backend="sim")
    assert not found.complete
    assert "18 of 128 bits tried so far" in headline(found)
    assert drawn(found).count("untried") == 110
