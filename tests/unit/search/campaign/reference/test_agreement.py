"""Which flips agreement is tried on."""

from collections import Counter

import pytest

from straybit.chaos.faults.flips import check_flip
from straybit.journal.records import Trial
from straybit.outcome import Outcome
from straybit.search.campaign.reference.agreement import MIX, SERVED_MIX, agreement, choose_trials
from straybit.search.campaign.reference.player import SERVED, is_served
from straybit.search.campaign.spec import Setup, TrialSpec
from straybit_nodes.defences import GROUPS


def test_half_are_in_requests_and_half_undefended():
    """With storage, half of the flips are in requests, half are undefended,
    and all are valid and evenly spread.
    """
    specs = choose_trials(200, nodes=4, seed=1, served=True)
    assert {spec.setup.nodes for spec in specs} == {4}
    assert len({spec.id for spec in specs}) == len(specs) == 200
    served = [spec for spec in specs if is_served(spec)]
    assert len(served) == 100
    assert sum(not spec.setup.defences for spec in specs) == 100
    for spec in served:
        for flip in spec.parsed():
            check_flip(flip, SERVED)
    places = Counter((spec.flips[0].rpartition("/")[0], spec.setup.defences) for spec in served)
    assert len(places) == len(SERVED_MIX) == 14
    assert max(places.values()) - min(places.values()) <= 1


def test_without_storage_all_are_gossip():
    """Without storage all flips are in gossip, and none is a control, which would always agree."""
    specs = choose_trials(50, nodes=3, seed=1)
    assert not any(map(is_served, specs))
    assert not any(flip.control for spec in specs for flip in spec.parsed())


def test_flips_that_face_checksums_are_mostly_repaired():
    """Most defended flips are repaired, since checksums would detect all of them;
    undefended flips never are.
    """
    repaired = {name: [] for name in ("none", "2008", "all")}
    for spec in choose_trials(20, nodes=3, seed=1):
        name = next(name for name in repaired if GROUPS[name] == set(spec.setup.defences))
        repaired[name].append(spec.flips[0].endswith("/repair"))
    assert [set(found) for found in repaired.values()] == [{False}, {False, True}, {True}]
    assert repaired["2008"].count(True) > repaired["2008"].count(False)


def test_an_unknown_link_is_not_served():
    """A flip on an unknown link does not count as served.

    The stage reports it when it is played.
    """
    (spec, *_) = choose_trials(50, nodes=3, seed=1)
    assert not is_served(type(spec)(id="x", flips=("1/lb-9:storage-1/up/request/0/body/1",)))


def test_seeds_draw_other_bits():
    """The same seed draws the same bits, and another seed draws different ones."""
    assert choose_trials(40, nodes=3, seed=1, served=True) == choose_trials(
        40, nodes=3, seed=1, served=True
    )
    other = choose_trials(40, nodes=3, seed=2, served=True)
    assert choose_trials(40, nodes=3, seed=1, served=True) != other
    assert {spec.setup.seed for spec in other} == {2}


def test_too_few_are_refused():
    """A sample that leaves a group out says so; one flip for each group is enough."""
    assert len(choose_trials(len(MIX), nodes=3, seed=1)) >= len(MIX)
    with pytest.raises(ValueError, match="cannot cover"):
        choose_trials(10, nodes=3, seed=1, served=True)


def test_the_groups_are_all_there_is():
    """The shares of the groups add up to 1, and fields of requests are whole bytes."""
    assert sum(group.share for group in MIX) == pytest.approx(1)
    assert all(bits % 8 == 0 for _, bits, _ in SERVED_MIX)


SETUPS = (Setup(nodes=3, seed=4), Setup(nodes=3, seed=4, defences=("gossip-crc",)))
ENDS = {
    "a-0": ("SPREAD", "SPREAD"),
    "a-1": ("SPREAD", "SILENT"),
    "a-2": ("MASKED", "MASKED"),
    "a-3": ("INVALID", "MASKED"),
    "a-4": ("DETECTED", "DETECTED"),
}


def compared(**ends):
    """Trials that ended so on the simulator and on processes.

    All but the last one without defences.
    """
    specs = [TrialSpec(id=id_, flips=(f"flip {id_}",), setup=SETUPS[id_ == "a-4"]) for id_ in ends]
    played = {
        backend: {id_: Trial(id=id_, outcome=Outcome(end[at])) for id_, end in ends.items()}
        for at, backend in enumerate(("sim", "process"))
    }
    return agreement(specs, played), played


def test_flips_that_end_alike_are_counted_by_outcome():
    """INVALID trials are left out of the rates, and each disagreement comes with both records."""
    found, played = compared(**ENDS)
    assert (found.backends, found.nodes, found.seed) == (("sim", "process"), 3, 4)
    assert (found.overall.name, found.overall.flips, found.overall.same, found.share) == (
        "overall",
        4,
        3,
        0.75,
    )
    assert found.overall.low < 0.75 < found.overall.high
    assert [(row.name, row.flips, row.same) for row in found.rows] == [
        ("SPREAD", 2, 1),
        ("DETECTED", 1, 1),
        ("MASKED", 1, 1),
    ]
    assert (found.undefended, found.invalid, found.lopsided) == (3, 1, "")
    assert [(each.flip, each.defences) for each in found.differing] == [
        ("flip a-1", ()),
        ("flip a-3", ()),
    ]
    assert found.differing[0].trials == {
        backend: trials["a-1"] for backend, trials in played.items()
    }


def test_flips_that_all_end_alike_prove_little():
    """A result is lopsided if over 60% of flips have one outcome,
    and agreement is 0 if no flip counts.
    """
    five = {f"a-{n}": ("MASKED", "MASKED") for n in range(3)} | {
        f"a-{n}": ("SPREAD", "SPREAD") for n in (3, 4)
    }
    assert compared(**five)[0].lopsided == ""
    assert (
        compared(**five, b=("MASKED", "MASKED"))[0].lopsided
        == '4 of 6 flips had the outcome "harmless"'
    )
    assert compared(a=("INVALID", "MASKED"))[0].share == 0.0
