"""A census must find planted holes, each in an otherwise sound node."""

import pytest
import weak_nodes as weak

from straybit.journal.records import TrialKind
from straybit.outcome import Outcome
from straybit.search.campaign.map import draw_map
from straybit.search.campaign.reference.player import play_steps
from straybit.search.campaign.reference.record import record_message
from straybit.search.campaign.space import census
from straybit.search.campaign.spec import MessageSelector, Setup, TrialSpec
from straybit.targets.reference.stepped.on_cores import CoreMembers
from straybit_faults.flip import Flip

pytestmark = pytest.mark.proof

AIMED = MessageSelector.parse("gossip-1:gossip-2/state")
EVERY = 4
"""Every fourth bit of wide payload fields is tried, and every bit of guard fields."""
VALUES = frozenset({"owner", "address", "status", "generation", "version"})
"""Fields of an entry, without its load, which does not matter,
and its digest, which is not a value.
"""


def surveyed(parts, *defences, repair=False, fields=()):
    """The map of a state message between nodes with these `parts` planted, and its trials."""
    setup = Setup(defences=defences, rounds=1)
    with weak.planted(**parts):
        message = record_message(AIMED, setup)
        plan = census(message, setup, repair=repair, fields=fields)
        guards = {
            field.name
            for field in message.fields
            if field.guard and not field.name.endswith(".digest")
        }
        specs = [spec for spec in plan.trials() if _worth(spec, guards)]
        trials = [play_steps(CoreMembers(defences=defences), spec) for spec in specs]
    return draw_map(plan, trials, backend="sim"), trials


def _worth(spec, guards):
    aim = Flip.parse(spec.flips[0]).aim
    return aim.field in guards or aim.bits[0] % EVERY == 0


def holes(found):
    """Return the bare names of the fields in which a check did not catch some bit."""
    return {row.bare for row in found.fields if row.uncaught}


def hurt(found):
    """Return the bare names of the fields in which some bit was accepted or stored,
    noticed or not.
    """
    return {row.bare for row in found.fields if row.dangerous or "NOTICED" in row.outcomes}


def quiet_controls(found):
    return found.controls > 5 and found.detected.control_detected == 0


FRAMES = [
    pytest.param({}, set(), id="sound"),
    pytest.param({"framer": weak.OwnFramer}, set(), id="sound, by a framer of its own"),
    pytest.param(
        {"framer": weak.TypeForgotten, "encode": weak.encode_without_type},
        {"type"},
        id="type left out",
    ),
    pytest.param({"framer": weak.LengthTrusted}, {"length"}, id="length trusted"),
    pytest.param({"framer": weak.FlagBelieved}, {"flags"}, id="flag believed"),
]


@pytest.mark.parametrize(("parts", "named"), FRAMES)
def test_a_hole_in_the_checksum_is_found_and_its_field_named(parts, named):
    """`gossip-crc` catches every bit, except those of the field with the hole."""
    found, _ = surveyed(parts, "gossip-crc")
    assert holes(found) == named
    assert quiet_controls(found)


def test_a_flag_that_switches_the_check_off_is_one_bit():
    """The hole is only bit 0, not the whole field, and the map shows that."""
    found, _ = surveyed({"framer": weak.FlagBelieved}, "gossip-crc", fields=("flags",))
    (row,) = found.fields
    assert [cell.bit for cell in row.cells if not cell.caught] == [0]


ENTRIES = ("gossip-3.owner", "gossip-3.address", "gossip-3.status", "gossip-3.load", "gossip-3.generation",
           "gossip-3.version", "gossip-3.digest")  # fmt: skip
CORES = [
    pytest.param({}, set(), id="sound"),
    pytest.param({"core": weak.OwnCore}, set(), id="sound, by a core of its own"),
    pytest.param({"core": weak.VersionByMax}, {"version"}, id="version by max"),
    pytest.param({"core": weak.DigestTooLate}, VALUES, id="digest too late"),
    pytest.param({"core": weak.SecondTry}, VALUES, id="second try"),
]


@pytest.mark.parametrize(("parts", "named"), CORES)
def test_a_hole_behind_the_checksum_is_found_and_its_field_named(parts, named):
    """Repaired flips pass the checksum.

    `entry-digest` stops every bit of an entry except those of the hole.
    """
    found, _ = surveyed(parts, "entry-digest", "gossip-crc", repair=True, fields=ENTRIES)
    assert hurt(found) == named
    assert quiet_controls(found)


def test_a_version_without_bound_spreads_by_its_high_bits():
    """The map shows the hole at a glance: dangerous from the highest bit down, and sticky."""
    found, _ = surveyed(
        {"core": weak.VersionByMax}, "entry-digest", "gossip-crc", repair=True, fields=("version",)
    )
    worst = [cell for row in found.fields for cell in row.cells if cell.bit == 60]
    assert {(cell.outcome, cell.sticky) for cell in worst} == {(Outcome.SPREAD, True)}


def test_damage_that_waits_on_a_disk_is_latent():
    """The damage appears only when a node restarts.

    The aftershock reveals it, and only in that field.
    """
    found, trials = surveyed(
        {"core": weak.WrittenUnread}, "entry-digest", "gossip-crc", repair=True, fields=ENTRIES
    )
    latent = {row.bare for row in found.fields if "LATENT" in row.outcomes}
    assert latent == VALUES
    assert found.outcomes["SPREAD"] == found.outcomes["SILENT"] == 0
    assert all(
        trial.outcome is Outcome.MASKED for trial in trials if trial.kind is TrialKind.CONTROL
    )
    setup = Setup(defences=("entry-digest", "gossip-crc"), rounds=1, aftershock=False)
    spec = TrialSpec(
        id="t1", flips=next(t for t in trials if t.outcome is Outcome.LATENT).flips, setup=setup
    )
    with weak.planted(core=weak.WrittenUnread):
        again = play_steps(CoreMembers(defences=setup.defences), spec)
    assert again.outcome is Outcome.MASKED
